// Package auth implements etcd's access control: users have roles, and roles have permissions on key ranges. It does no
// I/O. Its state is built from records of the history, and its changes are returned as such records. See DESIGN.md.
package auth

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/authpb"

	"github.com/netsy-io/netsy/pkg/record"
)

// Root is the user, and the role, that may do everything.
const Root = "root"

const (
	usersPrefix = record.AuthPrefix + "users/"
	rolesPrefix = record.AuthPrefix + "roles/"
)

// State holds all users and roles at one revision. Its creator may Apply records to it. After that it is read-only, and
// safe for concurrent use.
type State struct {
	head     head
	users    map[string]*authpb.User // values are replaced, never modified
	roles    map[string]*authpb.Role
	quotas   map[string]Quota           // by role
	expiries map[string]int64           // of tokens, in Unix seconds, by id
	rows     map[string]record.KeyState // revisions and version of each auth record, by key

	merged *sync.Map // []Range by grantee; shared with clones until a user or a role changes
}

// head is the value of record.AuthKey.
type head struct {
	Enabled   bool   `json:"enabled"`
	Revision  uint64 `json:"revision"`             // etcd's auth_revision, which counts changes
	EnabledAt uint64 `json:"enabled_at,omitempty"` // the auth_revision since which tokens count
	Secret    []byte `json:"secret,omitempty"`     // only in old histories; see secret.go
}

// New returns an empty State.
func New() *State {
	return &State{
		head: head{Revision: 1}, users: map[string]*authpb.User{}, roles: map[string]*authpb.Role{},
		quotas: map[string]Quota{}, expiries: map[string]int64{}, rows: map[string]record.KeyState{}, merged: new(sync.Map),
	}
}

// Clone returns a copy that records can be applied to.
func (s *State) Clone() *State {
	return &State{
		head: s.head, users: maps.Clone(s.users), roles: maps.Clone(s.roles),
		quotas: maps.Clone(s.quotas), expiries: maps.Clone(s.expiries), rows: maps.Clone(s.rows), merged: s.merged,
	}
}

// Concerns reports whether key belongs to an auth record.
func Concerns(key []byte) bool {
	return string(key) == record.AuthKey || bytes.HasPrefix(key, []byte(record.AuthPrefix))
}

// Apply applies the next auth record of the history. It doesn't retain r.
func (s *State) Apply(r *record.Record) error {
	key := string(r.Key)
	if r.Deleted {
		delete(s.rows, key)
	} else {
		s.rows[key] = record.KeyState{CreateRevision: r.CreateRevision, ModRevision: r.Revision, Version: r.Version}
	}
	var err error
	switch {
	case key == record.AuthKey && !r.Deleted:
		h := head{}
		if err = json.Unmarshal(r.Value, &h); err == nil {
			s.head = h
		}
	case strings.HasPrefix(key, usersPrefix):
		s.merged = new(sync.Map)
		err = apply(s.users, key[len(usersPrefix):], r, decodeUser)
	case strings.HasPrefix(key, rolesPrefix):
		s.merged = new(sync.Map)
		err = apply(s.roles, key[len(rolesPrefix):], r, decodeRole)
	case strings.HasPrefix(key, tokensPrefix):
		err = s.applyExpiry(key[len(tokensPrefix):], r)
	case strings.HasPrefix(key, quotasPrefix) && r.Deleted:
		delete(s.quotas, key[len(quotasPrefix):])
	case strings.HasPrefix(key, quotasPrefix):
		q := Quota{}
		if err = json.Unmarshal(r.Value, &q); err == nil {
			s.quotas[key[len(quotasPrefix):]] = q
		}
	}
	if err != nil {
		return fmt.Errorf("auth: the value of %q of revision %d: %w", key, r.Revision, err)
	}
	return nil
}

func apply[T any](to map[string]T, name string, r *record.Record, decode func([]byte) (T, error)) error {
	if r.Deleted {
		delete(to, name)
		return nil
	}
	v, err := decode(r.Value)
	if err != nil {
		return err
	}
	to[name] = v
	return nil
}

// Recorded reports whether any auth record has ever been written.
func (s *State) Recorded() bool { return s.rows[record.AuthKey].Version > 0 }

// Enabled reports whether Auth is on.
func (s *State) Enabled() bool { return s.head.Enabled }

// Revision returns etcd's auth_revision.
func (s *State) Revision() uint64 { return s.head.Revision }

// Count returns how many users and roles there are.
func (s *State) Count() (users, roles int) { return len(s.users), len(s.roles) }

// Users returns the names of all users, in order.
func (s *State) Users() []string { return sortedKeys(s.users) }

// Roles returns the names of all roles, in order.
func (s *State) Roles() []string { return sortedKeys(s.roles) }

func sortedKeys[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }

// User returns the named user, or nil. The result must not be modified.
func (s *State) User(name string) *authpb.User { return s.users[name] }

// Role returns a role, which must not be changed, or nil.
func (s *State) Role(name string) *authpb.Role { return s.roles[name] }
