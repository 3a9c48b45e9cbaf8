package mvcc

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/internal/kv/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

// Load replaces the stored history by another copy of it, a snapshot's. Its records are
// staged in tables of their own, which nobody reads, and take the place of all others
// in one transaction: at any moment, after any crash, the file holds the one whole
// or the other. Its methods are for one goroutine; the store can be used meanwhile.
type Load struct {
	s     *Store
	start time.Time
	order loadOrder
	ends  []record.Pos // the last staged position of each epoch
	tail  record.Pos   // when the load began: what was decided then is about this history

	mu    sync.Mutex // Store.Close ends it, too
	stage *staging   // nil once it has ended
	state *gathering // nil: there is a published state, and no room for a second one
}

// BeginLoad begins a load: what a former one left is dropped. There is one at a time
// (ErrLoading); it must end with Commit or Abort.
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
	if s.closed.Load() { // Close may not have seen it
		s.load.Store(nil)
		return nil, ErrClosed
	}
	s.dropPreload() // of the history that is about to go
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

// Add stages records that follow those added before, ascending by revision and sub, gaps
// allowed (*OrderError). They are neither visible nor, before Commit, durable. Add keeps none of
// their memory. After an error the load can only be aborted.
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

// withEpochEnd returns ends, the last position of each epoch, after a record at pos has been added.
func withEpochEnd(ends []record.Pos, pos record.Pos) []record.Pos {
	if n := len(ends); n > 0 && ends[n-1].Epoch == pos.Epoch {
		ends = ends[:n-1]
	}
	return append(ends, pos)
}

// Commit makes the staged records the stored history, in one transaction: the tail is
// last, which must be the last one added; of what is at or below purged, they are the
// state there and nothing else; from there on they are complete. Nothing below purged+1
// can be read any more, and all of it is known to be in the object log. Promises are
// as they are. The published snapshot stays readable; a Working made before is of no use
// afterwards. Stored records that the staged history may lack are set aside first.
//
// Errors, after which the history is the old one: ErrStaleLoad, *TruncateError if last is below the
// published or compaction revision, *OrderError, *LoadError (the records are not what
// a snapshot holds), ErrDisk. ErrPoisoned leaves open which it is.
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
	l.s.cache.lossy.Store(true) // the values stay on the disk
	l.s.loaded.Store(state)
	l.s.metrics.observeLoad(time.Since(l.start))
	return l.release()
}

// finish checks the state at the purged revision, and brings nearly all that is staged to the disk, so that the
// transaction to come is short. It returns the state at the end if that was gathered.
func (l *Load) finish(ctx context.Context, purged record.Revision) (*loadedState, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(l.s.ctx, stop)() // Close doesn't wait for it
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
	return &loadedState{Snapshot{tree: t, rev: l.order.pos.Revision, auth: l.state.auth}, l.order.pos}, l.s.checkpoint(ctx)
}

// loadedState is what a load or a preload left, from which the first state to be published is made.
type loadedState struct {
	Snapshot
	end record.Pos
}

// check refuses what Commit would, before the work.
func (l *Load) check(last record.Pos, purged record.Revision) error {
	if err := l.order.end(last, purged); err != nil {
		return err
	}
	return mayReplace(l.s.state.Load(), l.s.Snapshot().Revision(), last.Revision)
}

// replace is the transaction of Commit.
func (l *Load) replace(last record.Pos, purged record.Revision) error {
	s := l.s
	s.publishMu.Lock() // nothing is published meanwhile
	defer s.publishMu.Unlock()
	known := s.logged.Load()
	err := s.write("load", func(w *writer, next *durable) error {
		if next.tail != l.tail {
			return fmt.Errorf("%w: it ended at %v then, at %v now", ErrStaleLoad, l.tail, next.tail)
		}
		if err := mayReplace(next, s.Snapshot().Revision(), last.Revision); err != nil {
			return err
		}
		if err := l.stage.takePlace(w.conn); err != nil {
			return err
		}
		*next = loaded(*next, last, purged)
		next.blockCounts = l.stage.counts
		s.logged.Store(&next.logged) // true whether this succeeds or not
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
	if dropErr := l.s.write("abort load", func(w *writer, _ *durable) error { return discardStaged(w.conn) }); err == nil {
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

// release ends the load; what it staged, if it is there still, is a former load's.
func (l *Load) release() error {
	stage := l.stage
	l.stage, l.state = nil, nil
	err := stage.close()
	l.s.load.Store(nil)
	l.s.purger.wake() // what it has waited with
	return err
}

// endLoad ends a load under way when the store is closed.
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

// loadOrder is the rule for the records of a load: ascending by revision and sub, epochs
// never back, one epoch to a revision. Gaps are allowed, and remembered: whole is where
// the last run without one begins, because from the purged revision on there may be none.
// Epoch 0 is allowed: other writers' records have none.
type loadOrder struct {
	begun bool
	pos   record.Pos // of the last record
	sub   int32
	whole record.Revision
}

// add takes the next record, or leaves all as it was and returns an *OrderError.
func (o *loadOrder) add(r *record.Record) error {
	if why := o.refuses(r); why != "" {
		return &OrderError{After: o.pos, Got: r.Pos(), Sub: r.Sub, Why: why}
	}
	switch {
	case o.begun && r.Place().Follows(o.place()):
	case r.Sub != 0:
		o.whole = r.Revision + 1 // this one lacks some
	default:
		o.whole = r.Revision
	}
	o.begun, o.pos, o.sub = true, r.Pos(), r.Sub
	return nil
}

// place is the last record's.
func (o *loadOrder) place() record.Place {
	return record.Place{Revision: o.pos.Revision, Sub: o.sub}
}

// refuses says why r can't be the next record, or nothing.
func (o *loadOrder) refuses(r *record.Record) string {
	switch {
	case r.Epoch < 0 || r.Epoch < o.pos.Epoch:
		return "its epoch is lower"
	case !o.begun:
		return ""
	case !o.place().Less(r.Place()):
		return "records go up by revision and sub"
	case r.Revision == o.pos.Revision && r.Epoch != o.pos.Epoch:
		return "a revision has one epoch"
	}
	return ""
}

// end judges the whole: it ends with the record at last, and holds every revision
// above purged.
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

// mayReplace: a load never takes away what readers have seen or compaction has relied on.
func mayReplace(d *durable, published, last record.Revision) error {
	return mayTruncate(d, published, last)
}

// loaded is the state that a load leaves: promises are as they were, whatever was
// raised meanwhile, and nothing that is purged in it can be read.
func loaded(d durable, last record.Pos, purged record.Revision) durable {
	d.tail, d.purged = last, purged
	if purged > 0 {
		d.compact = max(d.compact, purged+1)
	}
	d.logged = loggedPos{first: last.Revision, pos: last}
	return d
}
