package auth

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/record"
)

// Import converts etcd's users and roles to records at the given revision. The maps hold encoded authpb messages, keyed
// by name.
func Import(at record.Revision, enabled bool, revision uint64, users, roles map[string][]byte) ([]record.Record, error) {
	c := &change{State: New()}
	for name, b := range users {
		if _, err := decodeUser(b); err != nil {
			return nil, fmt.Errorf("user %q: %w", name, err)
		}
	}
	for name, b := range roles {
		if _, err := decodeRole(b); err != nil {
			return nil, fmt.Errorf("role %q: %w", name, err)
		}
	}
	for _, name := range sortedKeys(users) {
		c.put(usersPrefix+name, users[name])
	}
	for _, name := range sortedKeys(roles) {
		c.put(rolesPrefix+name, roles[name])
	}
	c.setHead(head{Enabled: enabled, Revision: revision})
	for i := range c.records {
		c.records[i].Revision, c.records[i].CreateRevision = at, at
	}
	return c.records, nil
}
