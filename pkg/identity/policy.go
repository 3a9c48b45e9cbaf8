package identity

import (
	"fmt"
	"slices"
	"strings"
)

// Policy maps full gRPC method names, such as "/etcdserverpb.KV/Range", to the roles that may call them. An entry such
// as "/etcdserverpb.KV/*" covers the service's methods that have no entry of their own. Methods without a matching
// entry are denied.
type Policy map[string][]Role

// Allowed returns the roles that may call a method; ok is false if no entry
// covers it.
func (p Policy) Allowed(fullMethod string) (roles []Role, ok bool) {
	if roles, ok = p[fullMethod]; ok {
		return roles, true
	}
	i := strings.LastIndexByte(fullMethod, '/')
	roles, ok = p[fullMethod[:i+1]+"*"]
	return roles, ok
}

// Validate returns an error if an entry can never match, or names an unknown role.
func (p Policy) Validate() error {
	for m, roles := range p {
		if parts := strings.Split(m, "/"); len(parts) != 3 || parts[0] != "" || parts[1] == "" || parts[2] == "" {
			return fmt.Errorf("identity: policy entry %q is not of the form /package.Service/Method", m)
		}
		for _, r := range roles {
			if r != RoleUser && !slices.Contains(Roles(), r) {
				return fmt.Errorf("identity: policy entry %q names the unknown role %q", m, r)
			}
		}
	}
	return nil
}
