package auth

import (
	"encoding/json"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/record"
)

const quotasPrefix = record.AuthPrefix + "quotas/"

// Quota bounds what a tenant may take: the users of a role, and the keys that it may write. 0 stands for no bound.
type Quota struct {
	Bytes  int64 `json:"bytes,omitempty"`  // of the keys and their present values
	Writes int64 `json:"writes,omitempty"` // a second
}

// Quotas returns the names of the roles that have a quota, in order.
func (s *State) Quotas() []string { return sortedKeys(s.quotas) }

// Quota returns a role's.
func (s *State) Quota(role string) Quota { return s.quotas[role] }

// SetQuota returns what giving a role a quota changes, as Change does. The zero Quota takes it away.
func (s *State) SetQuota(role string, q Quota) ([]record.Record, error) {
	switch {
	case q.Bytes < 0 || q.Writes < 0:
		return nil, status.Error(codes.InvalidArgument, "netsy: a quota can't be negative")
	case role == Root:
		return nil, status.Error(codes.InvalidArgument, "netsy: the role root has no quota: whoever has it may do everything")
	case s.roles[role] == nil:
		return nil, rpctypes.ErrGRPCRoleNotFound
	case s.quotas[role] == q:
		return nil, nil
	}
	c := &change{State: s}
	if q == (Quota{}) {
		c.delete(quotasPrefix + role)
		return c.records, nil
	}
	value, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	c.put(quotasPrefix+role, value)
	return c.records, nil
}

// Bounded returns the caller's roles that have a quota.
func (a Access) Bounded() []string {
	if a.user == nil || a.isRoot() || len(a.state.quotas) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(a.user.Roles), func(role string) bool { return a.state.quotas[role] == Quota{} })
}

// Range is what a request's key and range_end select when there is a range_end. Without an End it is all from Key on.
type Range struct{ Key, End string }

// Contains reports whether a key is in the range.
func (r Range) Contains(key []byte) bool {
	return string(key) >= r.Key && (r.End == "" || string(key) < r.End)
}

// Written returns the keys that a role may write, as ranges in order that have no key in common.
func (s *State) Written(role string) []Range {
	var all []Range
	r := s.roles[role]
	if r == nil {
		return nil
	}
	for _, p := range r.KeyPermission { // in order of their keys
		if p.PermType == authpb.READ {
			continue
		}
		r := Range{string(p.Key), string(p.RangeEnd)}
		switch {
		case isOpen(p.RangeEnd):
			r.End = ""
		case r.End == "":
			r.End = r.Key + "\x00" // the key alone
		}
		if n := len(all); n > 0 && (all[n-1].End == "" || r.Key <= all[n-1].End) {
			if last := &all[n-1]; last.End != "" && (r.End == "" || r.End > last.End) {
				last.End = r.End
			}
			continue
		}
		all = append(all, r)
	}
	return all
}
