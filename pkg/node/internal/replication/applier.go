package replication

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/kv/watch"
	"github.com/netsy-io/netsy/pkg/record"
)

// pendingBytes bounds the records kept in memory between being stored and being
// committed. Beyond it they are read from the store again.
const pendingBytes = 64 << 20

// Applier publishes a replica's committed records, first to readers and then to watches. Each node has one. Only one
// stream may use it at a time, and not while the node is Primary. It detects by itself that a term has advanced the
// store in between.
//
// It publishes a revision only after Agreed or Stored has reported it as durable in the Primary's history, and
// Committed has reported it as committed.
type Applier struct {
	store *mvcc.Store
	hub   *watch.Hub
	part  int // the size limit of one publication; equals publishBytes except in tests

	committed atomic.Int64 // the revision last passed to Committed

	publishing sync.Mutex        // acquired before mu
	working    *keyspace.Working // the state that this applier last published; nil if it must be rebuilt

	mu      sync.Mutex
	stored  record.Revision
	pending pending
}

// NewApplier returns an Applier that publishes to store and hub.
func NewApplier(store *mvcc.Store, hub *watch.Hub) *Applier {
	return &Applier{store: store, hub: hub, part: publishBytes, pending: pending{limit: pendingBytes}}
}

// Agreed resets the Applier for a new stream: the stored history ends at rev, and matches the Primary's.
func (a *Applier) Agreed(rev record.Revision) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pending.forget()
	a.stored = rev
}

// Stored records that recs, the next records of the history, are durable. The Applier retains recs, so the caller must
// not modify them.
func (a *Applier) Stored(_ context.Context, recs []record.Record) {
	if len(recs) == 0 {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pending.add(recs)
	a.stored = recs[len(recs)-1].Revision
}

// Committed records the Primary's committed revision and compaction revision. It publishes and compacts up to those
// revisions, as far as the records are stored locally.
func (a *Applier) Committed(ctx context.Context, rev, compaction record.Revision) error {
	a.committed.Store(int64(rev))
	a.publishing.Lock()
	defer a.publishing.Unlock()
	a.hub.CompactedAhead(compaction)
	if err := a.publish(ctx, rev); err != nil {
		a.working = nil
		return fmt.Errorf("replication: publishing up to revision %d: %w", rev, err)
	}
	return a.compact(ctx, compaction)
}

// NewestCommitted returns the revision that a Primary last said is committed. It may not be published yet.
func (a *Applier) NewestCommitted() record.Revision { return record.Revision(a.committed.Load()) }

func (a *Applier) publish(ctx context.Context, rev record.Revision) error {
	published := a.store.Snapshot().Revision()
	a.mu.Lock()
	rev = min(rev, a.stored)
	recs, ok := a.pending.take(published, rev)
	a.mu.Unlock()
	switch {
	case rev <= published:
		return nil
	case !ok || a.working == nil || a.working.Revision() != published:
		return a.rebuild(ctx, rev)
	}
	for len(recs) > 0 {
		n, err := a.publishSome(ctx, recs)
		if err != nil {
			return err
		}
		recs = recs[n:]
	}
	return nil
}

// Limits on one publication: the size of the previous values in its events, and the number of those values read from
// disk at a time.
const (
	publishBytes  = 4 << 20
	warmedRecords = 64
)

// publishSome publishes a prefix of recs that consists of whole revisions, and returns its length.
func (a *Applier) publishSome(ctx context.Context, recs []record.Record) (n int, err error) {
	var (
		events []*mvccpb.Event
		bytes  int
	)
	for n < len(recs) && (bytes < a.part || (n > 0 && recs[n].Revision == recs[n-1].Revision)) {
		if n == 0 || recs[n].Revision != recs[n-1].Revision {
			if size, large := revision(recs[n:]); large && n == 0 {
				return size, a.publishLarge(recs[:size])
			} else if large {
				break
			}
		}
		if n%warmedRecords == 0 {
			a.store.Warm(ctx, replaced(recs[n:min(n+warmedRecords, len(recs))]))
		}
		ev, err := a.working.Apply(&recs[n])
		if err != nil {
			return 0, err
		}
		n++
		if ev == nil {
			continue
		}
		events = append(events, ev)
		if ev.PrevKv != nil {
			bytes += len(ev.PrevKv.Value)
		}
	}
	if err := a.store.Publish(a.working.Snapshot()); err != nil {
		return 0, err
	}
	a.hub.Publish(recs[n-1].Revision, events)
	return n, nil
}

// revision returns the number of records in the first revision of recs, and whether it has a large deletion.
func revision(recs []record.Record) (n int, large bool) {
	for n < len(recs) && recs[n].Revision == recs[0].Revision {
		large = large || rangedel.Packed(&recs[n])
		n++
	}
	return n, large
}

// publishLarge publishes a revision without events.
func (a *Applier) publishLarge(recs []record.Record) error {
	low, high, err := rangedel.Span(recs)
	if err != nil {
		return err
	}
	if err := a.working.ApplyAll(recs); err != nil {
		return err
	}
	if err := a.store.Publish(a.working.Snapshot()); err != nil {
		return err
	}
	a.hub.SkipBetween(recs[0].Revision, low, high)
	return nil
}

// replaced returns the keys whose previous values the events of recs need.
func replaced(recs []record.Record) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i := range recs {
			if !recs[i].Created && keyspace.NeedsPrevious(&recs[i]) && !yield(recs[i].Key) {
				return
			}
		}
	}
}

// rebuild reads the state at rev from the store and publishes it. Watches also read the events that they missed from
// the store.
func (a *Applier) rebuild(ctx context.Context, rev record.Revision) error {
	w, err := a.store.NewWorkingAt(ctx, rev)
	if err != nil {
		return err
	}
	if err := a.store.Publish(w.Snapshot()); err != nil {
		return err
	}
	a.hub.SkipTo(rev)
	a.working = w
	return nil
}

// Reserve asks this replica's watches whether history may be compacted at rev. See watch.Hub.Reserve.
func (a *Applier) Reserve(rev record.Revision, force bool) (needed record.Revision, ok bool) {
	return a.hub.Reserve(rev, force)
}

// needed returns the oldest revision that a watch needs, or 0.
func (a *Applier) needed() record.Revision {
	rev, _ := a.hub.MinNeeded()
	return rev
}

func (a *Applier) compact(ctx context.Context, rev record.Revision) error {
	rev = min(rev, a.store.Snapshot().Revision())
	if rev <= a.store.CompactRevision() {
		return nil
	}
	if err := a.store.Compact(ctx, rev); err != nil {
		return err
	}
	a.hub.Compacted(rev)
	return nil
}
