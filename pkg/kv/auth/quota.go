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

// Quota limits a tenant, which consists of a role's users and the keys that the role may write. 0 means unlimited.
type Quota struct {
	Bytes  int64 `json:"bytes,omitempty"`  // total size of the keys and their current values
	Writes int64 `json:"writes,omitempty"` // per second
}

// Quotas returns the names of the roles that have a quota, in order.
func (s *State) Quotas() []string { return sortedKeys(s.quotas) }

// Quota returns a role's quota.
func (s *State) Quota(role string) Quota { return s.quotas[role] }

// SetQuota returns the records that set a role's quota, like Change. The zero Quota removes it.
func (s *State) SetQuota(role string, q Quota) ([]record.Record, error) {
	switch {
	case q.Bytes < 0 || q.Writes < 0:
		return nil, status.Error(codes.InvalidArgument, "netsy: a quota can't be negative")
	case role == Root:
		return nil, status.Error(codes.InvalidArgument, "netsy: the role root has no quota: its users are unrestricted")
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

// Range is the key range [Key, End). An empty End means no upper bound.
type Range struct{ Key, End string }

// Contains reports whether a key is in the range.
func (r Range) Contains(key []byte) bool {
	return string(key) >= r.Key && (r.End == "" || string(key) < r.End)
}

// Written returns the keys that a role may write, as sorted, disjoint ranges. They must not be modified.
func (s *State) Written(role string) []Range { return s.granted(role, authpb.Permission_WRITE) }
