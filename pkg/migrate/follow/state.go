package follow

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/lease"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/record"
)

// ErrDiverged means that etcd contradicts the bucket.
var ErrDiverged = errors.New("etcd's history is not the bucket's")

func diverged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDiverged, fmt.Sprintf(format, args...))
}

// gapError means that the log can't be continued, and needs a snapshot above a revision.
type gapError struct {
	revision record.Revision
	cause    string
}

func (e *gapError) Error() string { return fmt.Sprintf("revision %d %s", e.revision, e.cause) }

// state is the end of a history, without values. It turns etcd's events into records, and does no
// I/O. Its errors name no key, because they are stored unencrypted.
type state struct {
	revision record.Revision
	keys     map[string]keyEntry
	changed  map[string]bool // the keys of the last revision
	internal map[string]keyEntry
	users    *auth.State
	newUsers *userSet // for the next revision that has room; may be nil

	holders map[int64]int  // the number of keys of each lease that has any
	unused  map[int64]bool // the leases that have a record, but no key
}

type keyEntry struct {
	record.KeyState
	lease     int64
	valueHash uint64
}

func entryOf(r *record.Record) keyEntry {
	at := record.KeyState{CreateRevision: r.CreateRevision, ModRevision: r.Revision, Version: r.Version}
	return keyEntry{at, r.Lease, xxhash.Sum64(r.Value)}
}

func newState() *state {
	return &state{
		keys: map[string]keyEntry{}, internal: map[string]keyEntry{}, users: auth.New(),
		holders: map[int64]int{}, unused: map[int64]bool{},
	}
}

// load applies a record from the bucket.
func (s *state) load(r *record.Record) error {
	s.apply(r)
	if auth.Concerns(r.Key) {
		return s.users.Apply(r)
	}
	return nil
}

func (s *state) tableOf(key []byte) map[string]keyEntry {
	if record.IsReserved(key) {
		return s.internal
	}
	return s.keys
}

func (s *state) apply(r *record.Record) {
	if r.Revision != s.revision {
		s.revision, s.changed = r.Revision, map[string]bool{}
	}
	key, table := string(r.Key), s.tableOf(r.Key)
	s.changed[key] = true
	s.addLeaseKeys(table[key].lease, -1)
	s.addLeaseKeys(r.Lease, +1)
	if r.Deleted {
		delete(table, key)
	} else {
		table[key] = entryOf(r)
	}
	switch id, _, isLease := record.ParseLease(r); {
	case isLease && r.Deleted:
		delete(s.unused, id)
	case isLease:
		s.addLeaseKeys(id, 0)
	}
}

// addLeaseKeys changes the number of a lease's keys.
func (s *state) addLeaseKeys(id int64, delta int) {
	if id == 0 {
		return
	}
	s.holders[id] += delta
	if s.holders[id] > 0 {
		delete(s.unused, id)
		return
	}
	delete(s.holders, id)
	s.unused[id] = true
}

// lacksLease reports whether a key with this lease must be preceded by the lease's record.
func (s *state) lacksLease(id int64) bool { return id != 0 && s.holders[id] == 0 && !s.unused[id] }

// checkDescends checks one of etcd's keys, read at s.revision or later, against the state. The key must be newer than the state, be a later
// version of the state's key, or equal it.
func (s *state) checkDescends(kv record.KeyState, key, value []byte) error {
	was := s.keys[string(key)]
	switch {
	case kv.CreateRevision > s.revision:
		return nil
	case kv.ModRevision > s.revision && kv.CreateRevision == was.CreateRevision && kv.Version > was.Version:
		return nil
	case kv == was.KeyState && xxhash.Sum64(value) == was.valueHash:
		return nil
	}
	return diverged("a key that etcd wrote at revision %d doesn't fit the bucket's revision %d", kv.ModRevision, s.revision)
}

func stateOf(kv *mvccpb.KeyValue) record.KeyState {
	return record.KeyState{
		CreateRevision: record.Revision(kv.CreateRevision), ModRevision: record.Revision(kv.ModRevision), Version: kv.Version,
	}
}

// checkRepeats compares etcd's events of s.revision, with which a new watch begins, with the state. It accepts missing events, because
// a compaction may have removed some.
func (s *state) checkRepeats(events []*mvccpb.Event) error {
	for _, e := range events {
		_, exists := s.keys[string(e.Kv.Key)]
		switch {
		case record.IsReserved(e.Kv.Key): // a placeholder in an etcd that was restored from an export
		case !s.changed[string(e.Kv.Key)], exists != (e.Type == mvccpb.Event_PUT):
			return diverged("revision %d changes other keys", s.revision)
		case exists:
			if err := s.checkDescends(stateOf(e.Kv), e.Kv.Key, e.Kv.Value); err != nil {
				return err
			}
		}
	}
	return nil
}

// dropsAtOnce limits the records of unused leases that one revision removes.
const dropsAtOnce = 100

// leaseRecordSize is an upper bound for the record of a lease.
var leaseRecordSize = limit.PutSize(int64(len(record.LeaseKey(0))), 20)

// sizeOf returns an upper bound for the records of the next revision.
func (s *state) sizeOf(events []*mvccpb.Event) int64 {
	size := dropsAtOnce * leaseRecordSize
	for _, e := range events {
		size += limit.PutSize(int64(len(e.Kv.Key)), int64(len(e.Kv.Value)))
		if s.lacksLease(e.Kv.Lease) {
			size += leaseRecordSize
		}
	}
	return size
}

// checkStorable checks that nodes could load the next revision.
func (s *state) checkStorable(events []*mvccpb.Event) error {
	size, seen := s.sizeOf(events), map[string]bool{}
	for _, e := range events {
		switch {
		case record.IsReserved(e.Kv.Key):
			return &gapError{s.revision + 1, "changes a key under _netsy, which is reserved"}
		case seen[string(e.Kv.Key)]:
			return &gapError{s.revision + 1, "changes a key twice"}
		case size > limit.Revision, len(e.Kv.Value) > limit.MaxRequestBytes:
			return &gapError{s.revision + 1, "is too large"}
		}
		seen[string(e.Kv.Key)] = true
	}
	return nil
}

// continues reports whether an event of the given revision can follow its key's state.
func continues(was record.KeyState, e *mvccpb.Event, revision record.Revision) bool {
	if e.Type == mvccpb.Event_DELETE {
		return was.Version > 0
	}
	return stateOf(e.Kv) == afterPut(was, revision)
}

func afterPut(was record.KeyState, revision record.Revision) record.KeyState {
	if was.Version == 0 {
		was.CreateRevision = revision
	}
	return record.KeyState{CreateRevision: was.CreateRevision, ModRevision: revision, Version: was.Version + 1}
}

// advance applies the next revision, and returns its records. If it refuses that, the state is unchanged.
func (s *state) advance(entry *spoolEntry) ([]record.Record, error) {
	events := entry.Events
	if err := s.checkStorable(events); err != nil {
		return nil, err
	}
	c := s.begin(etcdsnap.Epoch, entry.At)
	if entry.Late {
		c.by = bucket.CatchUpID
	}
	for _, e := range events {
		if !continues(s.keys[string(e.Kv.Key)].KeyState, e, c.at.Revision) {
			return nil, diverged("revision %d doesn't continue the state of its key", c.at.Revision)
		}
	}
	for _, e := range events {
		if e.Type == mvccpb.Event_DELETE {
			c.delete(e.Kv.Key)
			continue
		}
		if id := e.Kv.Lease; s.lacksLease(id) {
			c.put(record.LeaseKey(id), leaseValue(entry.TTLs[id]), 0)
		}
		c.put(e.Kv.Key, e.Kv.Value, e.Kv.Lease)
	}
	full := len(c.records) + dropsAtOnce
	for id := range s.unused {
		if len(c.records) == full {
			break
		}
		c.delete(record.LeaseKey(id))
	}
	err := c.carryUsers()
	return c.records, err
}

func leaseValue(ttl int64) []byte { return strconv.AppendInt(nil, max(ttl, lease.MinTTL), 10) }

// change makes the records of one revision, and applies each to the state.
type change struct {
	state   *state
	at      record.Pos
	now     time.Time
	by      string
	records []record.Record
}

func (s *state) begin(epoch record.Epoch, now time.Time) *change {
	return &change{state: s, at: record.Pos{Epoch: epoch, Revision: s.revision + 1}, now: now, by: bucket.FollowerID}
}

func (c *change) put(key, value []byte, leaseID int64) {
	was := c.state.tableOf(key)[string(key)]
	is := afterPut(was.KeyState, c.at.Revision)
	c.add(record.Record{
		Key: key, Value: value, Lease: leaseID, Created: is.Version == 1,
		CreateRevision: is.CreateRevision, PrevRevision: was.ModRevision, Version: is.Version,
	})
}

func (c *change) delete(key []byte) {
	was := c.state.tableOf(key)[string(key)]
	c.add(record.Record{Key: key, Deleted: true, CreateRevision: was.CreateRevision, PrevRevision: was.ModRevision})
}

func (c *change) add(r record.Record) {
	r.Epoch, r.Revision, r.Sub = c.at.Epoch, c.at.Revision, int32(len(c.records))
	r.CreatedAt, r.LeaderID = c.now, c.by
	c.state.apply(&r)
	c.records = append(c.records, r)
}
