package follow

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

type authVersion struct {
	enabled  bool
	revision uint64
}

// userSet is etcd's users and roles. No watch shows them, and only a snapshot has the passwords.
type userSet struct {
	version authVersion
	values  map[string][]byte // by the keys of their records
}

// knownUsers is what copying and maintenance tell each other about users.
type knownUsers struct {
	inEtcd, inBucket authVersion // zero while unknown
	read             *userSet    // by the last comparison, or nil
}

func (k knownUsers) areOld() bool { return k.inEtcd != authVersion{} && k.inEtcd != k.inBucket }

// toStore returns the users that the next revision should carry, or nil.
func (k knownUsers) toStore() *userSet {
	if k.areOld() && k.read != nil && k.read.version == k.inEtcd {
		return k.read
	}
	return nil
}

func (k knownUsers) mustRead() bool { return k.areOld() && k.toStore() == nil }

func askAuthVersion(ctx context.Context, etcd *remote.Client) (authVersion, error) {
	status, err := pb.NewAuthClient(etcd).AuthStatus(ctx, &pb.AuthStatusRequest{})
	if err != nil {
		return authVersion{}, fmt.Errorf("reading the state of etcd's Auth: %w", err)
	}
	return authVersion{status.Enabled, status.AuthRevision}, nil
}

func authVersionOf(users *auth.State) authVersion {
	return authVersion{users.Enabled(), users.Revision()}
}

// readUsers returns the users in a snapshot, given their version just before it was taken.
func readUsers(ctx context.Context, file *etcdsnap.File, before authVersion) (*userSet, error) {
	values, parsed := map[string][]byte{}, auth.New()
	take := func(r *record.Record) error {
		if !auth.Concerns(r.Key) {
			return nil
		}
		values[string(r.Key)] = bytes.Clone(r.Value)
		return parsed.Apply(r)
	}
	// A file without users yields no record, not even of their version.
	none, err := auth.Import(1, false, before.revision, nil, nil)
	if err != nil {
		return nil, err
	}
	if err := take(&none[0]); err != nil {
		return nil, err
	}
	withoutKeys := etcdsnap.Plan{Start: 1}
	_, err = file.Convert(ctx, withoutKeys, etcdsnap.Options{Now: time.Now()}, take)
	return &userSet{authVersionOf(parsed), values}, err
}

// sizeOfUsers returns an upper bound for the records of setUsers.
func (s *state) sizeOfUsers(values map[string][]byte) (size int64) {
	for key := range s.internal {
		if auth.Concerns([]byte(key)) {
			size += limit.PutSize(int64(len(key)), 0)
		}
	}
	for key, value := range values {
		size += limit.PutSize(int64(len(key)), int64(len(value)))
	}
	return size
}

// carryUsers adds the records of changed users to the revision that c is making. In etcd, a change of users has no revision, and the
// follower can't add one, because its numbers must remain etcd's.
func (c *change) carryUsers() error {
	s, first := c.state, len(c.records)
	if s.newUsers == nil || recordsSize(c.records)+s.sizeOfUsers(s.newUsers.values) > limit.Revision {
		return nil
	}
	c.setUsers(s.newUsers.values)
	s.newUsers = nil
	for _, r := range c.records[first:] {
		if err := s.users.Apply(&r); err != nil {
			return err
		}
	}
	return nil
}

// setUsers replaces all users and roles.
func (c *change) setUsers(values map[string][]byte) {
	for _, key := range slices.Sorted(maps.Keys(c.state.internal)) {
		if _, stays := values[key]; !stays && auth.Concerns([]byte(key)) {
			c.delete([]byte(key))
		}
	}
	c.putChanged(values)
}

// putChanged writes those of Netsy's own keys that have another value, or none.
func (c *change) putChanged(values map[string][]byte) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if was, exists := c.state.internal[key]; !exists || was.valueHash != xxhash.Sum64(values[key]) {
			c.put([]byte(key), values[key], 0)
		}
	}
}
