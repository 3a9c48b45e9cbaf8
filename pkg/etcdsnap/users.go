package etcdsnap

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	bolt "go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

// users returns the records for etcd's users, roles and role quotas, if any, and counts them in s.
func (f *File) users(s *Summary) ([]record.Record, error) {
	facts, err := f.readMetadata()
	if err != nil {
		return nil, err
	}
	users, roles, quotas := map[string][]byte{}, map[string][]byte{}, map[string][]byte{}
	err = f.view(func(tx *bolt.Tx) error {
		for name, to := range map[string]map[string][]byte{string(bucketUsers): users, string(bucketRoles): roles, string(bucketQuotas): quotas} {
			b := tx.Bucket([]byte(name))
			if b == nil {
				continue
			}
			if err := b.ForEach(func(k, v []byte) error { to[string(k)] = append([]byte{}, v...); return nil }); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil || len(users)+len(roles) == 0 {
		return nil, err
	}
	s.Users, s.Roles = int64(len(users)), int64(len(roles))
	recs, err := auth.Import(s.Start, facts.authEnabled, facts.authRevision, users, roles)
	if err != nil {
		return nil, corrupt("", "%w", err)
	}
	limits, err := quotaRecords(recs, quotas, s.Start)
	s.Quotas = int64(len(limits))
	return append(recs, limits...), err
}

// quotaRecords returns the records for the role quotas, at the given revision. It skips quotas whose role isn't among
// the given user and role records, because the role may have been deleted while etcd was using the file.
func quotaRecords(users []record.Record, quotas map[string][]byte, at record.Revision) (recs []record.Record, _ error) {
	state := auth.New()
	for i := range users {
		if err := state.Apply(&users[i]); err != nil {
			return nil, corrupt("", "%w", err)
		}
	}
	for _, role := range slices.Sorted(maps.Keys(quotas)) {
		if state.Role(role) == nil {
			continue
		}
		if !utf8.ValidString(role) { // the name would end up in heartbeats and metrics
			return nil, corrupt("", "the role %q has a quota, but its name isn't UTF-8", role)
		}
		var q auth.Quota
		if err := json.Unmarshal(quotas[role], &q); err != nil {
			return nil, corrupt("", "the quota of role %q: %w", role, err)
		}
		set, err := state.SetQuota(role, q)
		if err != nil {
			return nil, corrupt("", "the quota of role %q: %w", role, err)
		}
		for _, r := range set {
			r.Revision, r.CreateRevision = at, at
			recs = append(recs, r)
		}
	}
	return recs, nil
}

// writeQuotas writes the role quotas, creating their bucket only if there are any.
func (e *export) writeQuotas() error {
	for _, role := range e.users.Quotas() {
		if _, err := e.db.tx.CreateBucketIfNotExists(bucketQuotas); err != nil {
			return fmt.Errorf("etcdsnap: bucket %q: %w", bucketQuotas, err)
		}
		b, err := json.Marshal(e.users.Quota(role))
		if err != nil {
			return err
		}
		if err := e.db.put(bucketQuotas, []byte(role), b); err != nil {
			return err
		}
		e.summary.Quotas++
	}
	return nil
}

// writeUsers writes users and roles in etcd's format, if any have ever existed.
func (e *export) writeUsers() error {
	on, revision := []byte{0}, binary.BigEndian.AppendUint64(nil, e.users.Revision())
	if e.users.Enabled() {
		on = []byte{1}
	}
	put := func(bucket []byte, name string, value []byte) error {
		if len(name) > bolt.MaxKeySize { // earlier versions accepted such names
			return unsupported("", "the user or role %.50q… has a name of %d bytes, and etcd's files hold at most %d: delete it", name, len(name), bolt.MaxKeySize)
		}
		return e.db.put(bucket, []byte(name), value)
	}
	for _, name := range e.users.Users() {
		e.summary.Users++
		b, err := auth.EncodeUser(e.users.User(name))
		if err != nil {
			return err
		}
		if err := put(bucketUsers, name, b); err != nil {
			return err
		}
	}
	for _, name := range e.users.Roles() {
		e.summary.Roles++
		b, err := proto.Marshal(e.users.Role(name))
		if err != nil {
			return err
		}
		if err := put(bucketRoles, name, b); err != nil {
			return err
		}
	}
	if !e.users.Recorded() {
		return nil
	}
	if err := e.db.put(bucketAuth, authEnabled, on); err != nil {
		return err
	}
	return e.db.put(bucketAuth, authRevision, revision)
}
