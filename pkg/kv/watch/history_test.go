package watch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/record"
)

var errModelCompacted = errors.New("model: compacted")

// store is a reference History that keeps every revision.
type store struct {
	mu          sync.Mutex
	rev         record.Revision
	compact     record.Revision
	compactions map[record.Revision]bool // every compaction so far
	events      []*mvccpb.Event          // all, in order
	live        map[string]*mvccpb.KeyValue
	fail        error             // if set, returned by Events
	gate        func()            // called at the start of Events, if set
	calls       []record.Revision // the from argument of each call to Events
	outlined    int               // calls to ChangedKeys
	measured    int               // calls to EventBytes
	read        atomic.Int64      // events that Events has returned
}

func newStore() *store { return &store{live: map[string]*mvccpb.KeyValue{}} }

// write creates one revision from alternating keys and values. An empty value deletes the key.
func (s *store) write(kvs ...string) []*mvccpb.Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rev++
	var evs []*mvccpb.Event
	for i := 0; i < len(kvs); i += 2 {
		if ev := s.change(kvs[i], kvs[i+1]); ev != nil {
			evs = append(evs, ev)
		}
	}
	s.events = append(s.events, evs...)
	return evs
}

func (s *store) change(key, value string) *mvccpb.Event {
	prev := s.live[key]
	kv := &mvccpb.KeyValue{Key: []byte(key), ModRevision: int64(s.rev)}
	ev := &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: kv, PrevKv: prev}
	if value == "" {
		if prev == nil {
			return nil
		}
		delete(s.live, key)
		return ev
	}
	ev.Type, kv.Value, kv.CreateRevision, kv.Version = mvccpb.Event_PUT, []byte(value), int64(s.rev), 1
	if prev != nil {
		kv.CreateRevision, kv.Version = prev.CreateRevision, prev.Version+1
	}
	s.live[key] = kv
	return ev
}

func (s *store) CompactRevision() record.Revision {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.compact
}

func (s *store) setCompact(rev record.Revision) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.compact = rev
	if s.compactions == nil {
		s.compactions = map[record.Revision]bool{}
	}
	s.compactions[rev] = true
}

// forget compacts the history at rev.
func (s *store) forget(rev record.Revision) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.compact = max(s.compact, rev)
	for len(s.events) > 0 && s.events[0].Kv.ModRevision < int64(s.compact) {
		s.events = s.events[1:]
	}
}

func (s *store) Events(ctx context.Context, from, to record.Revision, key, end []byte,
	fn func(record.Revision, []*mvccpb.Event) error,
) error {
	s.mu.Lock()
	s.calls = append(s.calls, from)
	gate := s.gate
	s.mu.Unlock()
	if gate != nil {
		gate()
	}
	s.mu.Lock()
	fail, compact, all := s.fail, s.compact, slices.Clone(s.events)
	s.mu.Unlock()
	switch {
	case fail != nil:
		return fail
	case from < compact:
		return fmt.Errorf("from %d: %w", from, errModelCompacted)
	case ctx.Err() != nil:
		return ctx.Err()
	}
	sp, _ := parseSpan(key, end)
	for len(all) > 0 {
		rev := all[0].Kv.ModRevision
		wanted := int64(from) <= rev && rev <= int64(to)
		var evs []*mvccpb.Event
		for len(all) > 0 && all[0].Kv.ModRevision == rev {
			if wanted && sp.contains(string(all[0].Kv.Key)) {
				evs = append(evs, copyOf(all[0]))
			}
			all = all[1:]
		}
		if len(evs) > 0 {
			s.read.Add(int64(len(evs)))
			if err := fn(record.Revision(rev), evs); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *store) BareEvents(ctx context.Context, from, to record.Revision, key, end []byte,
	fn func(record.Revision, []*mvccpb.Event) error,
) error {
	return s.Events(ctx, from, to, key, end, func(rev record.Revision, evs []*mvccpb.Event) error {
		for _, ev := range evs {
			ev.PrevKv = nil
		}
		return fn(rev, evs)
	})
}

func copyOf(ev *mvccpb.Event) *mvccpb.Event {
	copied := new(mvccpb.Event)
	if err := proto.Unmarshal([]byte(encoded(ev)), copied); err != nil {
		panic(err)
	}
	return copied
}

func encoded(m proto.Message) string {
	b, err := proto.Marshal(m)
	if err != nil {
		panic(err)
	}
	return string(b)
}

func sameKV(a, b *mvccpb.KeyValue) bool {
	if a == nil || b == nil {
		return a == b
	}
	return encoded(a) == encoded(b)
}

func (s *store) ChangedKeys(_ context.Context, from, to record.Revision, fn func(record.Revision, []byte) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outlined++
	switch {
	case s.fail != nil:
		return s.fail
	case from < s.compact:
		return errModelCompacted
	}
	for _, ev := range s.events {
		if rev := record.Revision(ev.Kv.ModRevision); from <= rev && rev <= to {
			if err := fn(rev, ev.Kv.Key); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *store) EventBytes(_ context.Context, rev record.Revision, previous bool) (bytes int, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.measured++
	for _, ev := range s.events {
		if ev.Kv.ModRevision != int64(rev) {
			continue
		}
		bytes += len(ev.Kv.Key) + len(ev.Kv.Value)
		if previous && ev.PrevKv != nil {
			bytes += len(ev.PrevKv.Key) + len(ev.PrevKv.Value)
		}
	}
	return bytes, s.fail
}

func newerEvents(rev int64) []*mvccpb.Event {
	return []*mvccpb.Event{{Kv: &mvccpb.KeyValue{Key: []byte("a"), ModRevision: rev}}}
}

func panics(f func()) (did bool) {
	defer func() { did = recover() != nil }()
	f()
	return false
}
