package mvcc

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

// Load replaces the stored history with the records of a snapshot. It stages them in separate tables that readers don't
// see, and swaps those in with one transaction. So after any crash the file holds either the old or the new history in
// full. A Load is not safe for concurrent use, but the store remains usable while it runs.
type Load struct {
	s     *Store
	start time.Time
	order loadOrder
	ends  []record.Pos // the last staged position of each epoch
	tail  record.Pos   // the store's tail at BeginLoad; Commit fails if it has changed

	mu    sync.Mutex // needed because Store.Close can also end the load
	stage *staging   // nil once the load has ended
	state *gathering // the state being built; nil if a state is already published, because two might not fit in memory
}

// BeginLoad begins a load, and discards the leftovers of an earlier one. It returns ErrLoading if a load is in
// progress. The caller must call Commit or Abort.
func (s *Store) BeginLoad(ctx context.Context) (*Load, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	l := &Load{s: s, start: time.Now(), tail: s.Tail()}
	if !s.load.CompareAndSwap(nil, l) {
		return nil, ErrLoading
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.closed.Load() { // a concurrent Store.Close may not have seen this load
		s.load.Store(nil)
		return nil, ErrClosed
	}
	s.dropPreload() // the preloaded state belongs to the history being replaced
	stage, err := s.beginStaging()
	if err != nil {
		s.load.Store(nil)
		return nil, err
	}
	l.stage = stage
	if s.Snapshot().rev == 0 {
		l.state = &gathering{auth: auth.New()}
	}
	return l, nil
}

// Add stages records. Across all calls they must ascend by revision and sub, with gaps allowed; otherwise Add returns
// an *OrderError. Staged records are neither visible nor durable before Commit. Add does not retain their memory. After
// an error the load can only be aborted.
func (l *Load) Add(ctx context.Context, recs []record.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(ctx); err != nil {
		return err
	}
	for i := range recs {
		if err := l.order.add(&recs[i]); err != nil {
			return err
		}
		l.ends = withEpochEnd(l.ends, recs[i].Pos())
	}
	var gathered errgroup.Group
	if l.state != nil {
		gathered.Go(func() error { return l.state.add(recs) })
	}
	return errors.Join(l.stage.add(ctx, recs), gathered.Wait())
}

// withEpochEnd updates a list of each epoch's last position for a new record at pos, and returns the list.
func withEpochEnd(ends []record.Pos, pos record.Pos) []record.Pos {
	if n := len(ends); n > 0 && ends[n-1].Epoch == pos.Epoch {
		ends = ends[:n-1]
	}
	return append(ends, pos)
}

// Commit atomically replaces the stored history with the staged records. last must be the position of the last record
// added. The records at or below purged must be exactly the state at that revision, and the later ones must have no
// gaps. Stored records that the staged history may lack are set aside first.
//
// Afterwards, revisions up to purged are unreadable, and the whole history is known to be in the object log. Promises
// are unchanged. The published snapshot stays readable, but an earlier Working must not be used.
//
// The old history remains after ErrStaleLoad, ErrDisk, an *OrderError, a *LoadError (the records are not a valid
// snapshot) or a *TruncateError (last is below the published or compaction revision). After ErrPoisoned the file may
// hold either history.
func (l *Load) Commit(ctx context.Context, last record.Pos, purged record.Revision) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(ctx); err != nil {
		return err
	}
	if err := l.check(last, purged); err != nil {
		return err
	}
	state, err := l.finish(ctx, purged)
	if err != nil {
		return err
	}
	if err := l.s.setAsideUnshared(ctx, l.ends); err != nil {
		return err
	}
	if err := l.replace(last, purged); err != nil {
		return err
	}
	l.s.values.cache.lossy.Store(true) // the loaded values are only on disk, so the cache is incomplete
	l.s.loaded.Store(state)
	l.s.metrics.observeLoad(time.Since(l.start))
	return l.release()
}

// finish checks the state at the purged revision, and flushes nearly all staged data to disk to keep the final
// transaction short. It returns the final state, if the load has built one.
func (l *Load) finish(ctx context.Context, purged record.Revision) (*loadedState, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(l.s.ctx, stop)() // cancel on Close, so that Close doesn't have to wait
	if err := l.s.resumeWAL(); err != nil {
		return nil, err
	}
	if err := l.stage.flush(); err != nil {
		return nil, err
	}
	if l.state == nil {
		if err := l.stage.checkState(ctx, purged); err != nil {
			return nil, err
		}
		return nil, l.s.checkpoint(ctx)
	}
	t, err := l.state.finish(purged)
	if err != nil {
		return nil, err
	}
	return &loadedState{Snapshot{tree: t, rev: l.order.pos.Revision, auth: l.state.auth, ages: l.state.ages}, l.order.pos}, l.s.checkpoint(ctx)
}

// loadedState is the state built by a load or a preload. The first published state is derived from it.
type loadedState struct {
	Snapshot
	end record.Pos
}

// check runs Commit's cheap checks before any expensive work.
func (l *Load) check(last record.Pos, purged record.Revision) error {
	if err := l.order.end(last, purged); err != nil {
		return err
	}
	return mayReplace(l.s.state.Load(), l.s.Snapshot().Revision(), last.Revision)
}

// replace runs the transaction that swaps in the staged tables.
func (l *Load) replace(last record.Pos, purged record.Revision) error {
	s := l.s
	s.publishMu.Lock() // no revision may be published during the swap
	defer s.publishMu.Unlock()
	known := s.logged.Load()
	err := s.write("load", func(w *writer, next *durable) error {
		if next.tail != l.tail {
			return fmt.Errorf("%w: it ended at %v then, at %v now", ErrStaleLoad, l.tail, next.tail)
		}
		if err := mayReplace(next, s.Snapshot().Revision(), last.Revision); err != nil {
			return err
		}
		if err := l.stage.swapIn(w.conn); err != nil {
			return err
		}
		if err := w.setSalt(s.journal.NewSalt()); err != nil {
			return err
		}
		*next = loaded(*next, last, purged)
		next.Counts = l.stage.counts
		s.logged.Store(&next.logged) // the position is in the object log even if this transaction fails
		stored, err := w.stored()
		if err == nil && stored.tail != last {
			err = fmt.Errorf("mvcc: staged records end at %v, not %v", stored.tail, last)
		}
		return err
	})
	if err != nil {
		s.logged.Store(known)
		return err
	}
	s.announceLocked()
	s.pins.dropBelow(s.CompactRevision())
	s.streams.dropBelow(s.CompactRevision())
	s.purger.sweeper.left.Store(0)
	s.purger.wake()
	return nil
}

// Abort ends the load without effect. After Commit it does nothing.
func (l *Load) Abort() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stage == nil {
		return nil
	}
	err := l.release()
	dropErr := l.s.write("abort load", func(w *writer, _ *durable) error { return discardStaged(w.conn) })
	if err == nil {
		err = dropErr
	}
	l.s.purger.wake()
	return err
}

func (l *Load) usable(ctx context.Context) error {
	if l.stage == nil {
		return fmt.Errorf("%w: the load has ended", ErrClosed)
	}
	return ctx.Err()
}

// release ends the load. Any remaining staged tables become leftovers, to be discarded.
func (l *Load) release() error {
	stage := l.stage
	l.stage, l.state = nil, nil
	err := stage.close()
	l.s.load.Store(nil)
	l.s.purger.wake() // resume the work that was deferred during the load
	return err
}

// endLoad ends any load in progress. Close calls it.
func (s *Store) endLoad() error {
	l := s.load.Load()
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stage == nil {
		return nil
	}
	return l.release()
}

// loadOrder checks the order of a load's records: they ascend by revision and sub, epochs never decrease, and each
// revision has one epoch. Gaps are allowed only up to the purged revision, so loadOrder.whole tracks the revision from
// which there has been no gap. Epoch 0 is allowed, because records from other programs have no epoch.
type loadOrder struct {
	begun bool
	pos   record.Pos // position of the last record
	sub   int32
	whole record.Revision
}

// add accepts the next record, or returns an *OrderError and leaves o unchanged.
func (o *loadOrder) add(r *record.Record) error {
	if why := o.refuses(r); why != "" {
		return &OrderError{After: o.pos, Got: r.Pos(), Sub: r.Sub, Why: why}
	}
	switch {
	case o.begun && r.Place().Follows(o.place()):
	case r.Sub != 0:
		o.whole = r.Revision + 1 // this revision is incomplete
	default:
		o.whole = r.Revision
	}
	o.begun, o.pos, o.sub = true, r.Pos(), r.Sub
	return nil
}

// place returns the revision and sub of the last record.
func (o *loadOrder) place() record.Place {
	return record.Place{Revision: o.pos.Revision, Sub: o.sub}
}

// refuses returns the reason why r can't be the next record, or "" if it can.
func (o *loadOrder) refuses(r *record.Record) string {
	switch {
	case r.Epoch < 0 || r.Epoch < o.pos.Epoch:
		return "its epoch is lower"
	case !o.begun:
		return ""
	case !o.place().Less(r.Place()):
		return "records must ascend by revision and sub"
	case r.Revision == o.pos.Revision && r.Epoch != o.pos.Epoch:
		return "a revision has one epoch"
	}
	return ""
}

// end checks that the load's last record is at the given position, and that no revision after the purged revision is
// missing.
func (o *loadOrder) end(last record.Pos, purged record.Revision) error {
	switch {
	case !o.begun:
		return &LoadError{Revision: last.Revision, Why: "no record was added"}
	case last != o.pos:
		return &OrderError{After: o.pos, Got: last, Why: "it was not the last one added"}
	case purged < 0 || purged >= last.Revision:
		return &LoadError{Revision: purged, Why: "the purged revision must be below the last one"}
	case o.whole > purged+1:
		return &LoadError{Revision: o.whole - 1, Why: "records are missing above the purged revision"}
	}
	return nil
}

// mayReplace returns a *TruncateError if a load would remove records that readers have seen, or that compaction has
// relied on.
func mayReplace(d *durable, published, last record.Revision) error {
	return mayTruncate(d, published, last)
}

// loaded returns the durable state after a load. It keeps all promises, including those made during the load, and
// raises the compaction revision so that purged revisions are unreadable.
func loaded(d durable, last record.Pos, purged record.Revision) durable {
	d.tail, d.purged = last, purged
	if purged > 0 {
		d.compact = max(d.compact, purged+1)
	}
	d.logged = loggedPos{first: last.Revision, pos: last}
	return d
}
