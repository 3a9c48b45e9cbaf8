package auth

import (
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/record"
)

// A role may have thousands of users and permissions, and each login changes the State.
func TestMergedRangesAreShared(t *testing.T) {
	set := func(s *State, key string, value proto.Message) {
		b, err := proto.Marshal(value)
		testutil.Must(t, err)
		testutil.Must(t, s.Apply(&record.Record{Key: []byte(key), Value: b, Version: 1}))
	}
	reads := func(key string) *authpb.Role {
		return &authpb.Role{KeyPermission: []*authpb.Permission{{PermType: authpb.Permission_READ, Key: []byte(key)}}}
	}
	ann, bob := &authpb.User{Name: []byte("ann"), Roles: []string{"a"}}, &authpb.User{Name: []byte("bob"), Roles: []string{"a"}}
	both := &authpb.User{Name: []byte("a"), Roles: []string{"a", "b"}}
	s := New()
	set(s, rolesPrefix+"a", reads("1"))
	set(s, rolesPrefix+"b", reads("2"))
	first := &s.permitted(ann, authpb.Permission_READ)[0]
	testutil.Equal(t, "the ranges of two roles", len(s.permitted(both, authpb.Permission_READ)), 2)

	later := s.Clone()
	testutil.Must(t, later.Apply(&record.Record{Key: []byte(tokensPrefix + "t"), Deleted: true}))
	testutil.Equal(t, "another user's ranges after a token's end", &later.permitted(bob, authpb.Permission_READ)[0], first)

	set(later, rolesPrefix+"a", reads("3"))
	testutil.Equal(t, "after a change of the role", later.permitted(bob, authpb.Permission_READ)[0].Key, "3")
	testutil.Equal(t, "in the earlier state", s.permitted(bob, authpb.Permission_READ)[0].Key, "1")

	later = s.Clone()
	fewer := &authpb.User{Name: both.Name, Roles: []string{"b", "gone"}}
	set(later, usersPrefix+"a", fewer)
	testutil.Equal(t, "after a change of the user", len(later.permitted(fewer, authpb.Permission_READ)), 1)
}
