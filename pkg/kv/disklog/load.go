package disklog

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// Load replaces the stored history with the records of a snapshot. It stages them in separate tables that readers don't
// see, and swaps those in with one transaction. So after any crash the file holds either the old or the new history in
// full. A Load is not safe for concurrent use, but the log remains usable while it runs.
type Load struct {
	log   *Log
	start time.Time
	order loadOrder
	ends  []record.Pos // the last staged position of each epoch
	tail  record.Pos   // the log's tail at BeginLoad; Commit fails if it has changed

	mu    sync.Mutex // needed because Log.Close can also end the load
	stage *staging   // nil once the load has ended
}

// BeginLoad begins a load, and discards the leftovers of an earlier one. It returns ErrLoading if a load is in
// progress. The caller must call Commit or Abort.
func (l *Log) BeginLoad(ctx context.Context) (*Load, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	load := &Load{log: l, start: time.Now(), tail: l.Tail()}
	if !l.load.CompareAndSwap(nil, load) {
		return nil, ErrLoading
	}
	load.mu.Lock()
	defer load.mu.Unlock()
	if l.db.closed.Load() { // a concurrent Log.Close may not have seen this load
		l.load.Store(nil)
		return nil, ErrClosed
	}
	defer l.purger.wake() // the purger drops the tables that beginStaging discards
	stage, err := l.db.beginStaging()
	if err != nil {
		l.load.Store(nil)
		return nil, err
	}
	load.stage = stage
	return load, nil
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
	return l.stage.add(ctx, recs)
}

// withEpochEnd updates a list of each epoch's last position for a new record at pos, and returns the list.
func withEpochEnd(ends []record.Pos, pos record.Pos) []record.Pos {
	if n := len(ends); n > 0 && ends[n-1].Epoch == pos.Epoch {
		ends = ends[:n-1]
	}
	return append(ends, pos)
}

// A StateCheck refuses a load, with a *LoadError, unless its records up to the purged revision are a state: one for each
// key, and no tombstone. The Log has no index by key, so it can't tell. The function each yields those records, if the check
// has not seen them already.
type StateCheck func(each func(func(*kvbase.Entry) error) error) error

// Commit atomically replaces the stored history with the staged records. last must be the position of the last record
// added. The records at or below purged must be exactly the state at that revision, and the later ones must have no
// gaps. Stored records that the staged history may lack are set aside first.
//
// Afterwards, revisions up to purged are unreadable, and the whole history is known to be in the object log. Promises
// are unchanged.
//
// The old history remains after ErrStaleLoad, ErrDisk, an *OrderError, a *LoadError (the records are not a valid
// snapshot) or a *TruncateError (last is below the published or compaction revision). After ErrPoisoned the file may
// hold either history.
func (l *Load) Commit(ctx context.Context, last record.Pos, purged record.Revision, checkState StateCheck) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(ctx); err != nil {
		return err
	}
	if err := l.check(last, purged); err != nil {
		return err
	}
	if err := l.finish(ctx, purged, checkState); err != nil {
		return err
	}
	if err := l.log.db.setAsideUnshared(ctx, l.ends); err != nil {
		return err
	}
	if err := l.replace(last, purged); err != nil {
		return err
	}
	l.log.db.metrics.observeLoad(time.Since(l.start))
	return l.release()
}

// finish checks the state at the purged revision, and flushes nearly all staged data to disk to keep the final
// transaction short.
func (l *Load) finish(ctx context.Context, purged record.Revision, checkState StateCheck) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(l.log.db.ctx, stop)() // cancel on Close, so that Close doesn't have to wait
	if err := l.log.db.resumeWAL(); err != nil {
		return err
	}
	if err := l.stage.flush(); err != nil {
		return err
	}
	if err := checkState(func(fn func(*kvbase.Entry) error) error { return l.stage.each(ctx, purged, fn) }); err != nil {
		return err
	}
	return l.log.db.checkpoint(ctx)
}

// check runs Commit's cheap checks before any expensive work.
func (l *Load) check(last record.Pos, purged record.Revision) error {
	if err := l.order.end(last, purged); err != nil {
		return err
	}
	return mayReplace(l.log.db.state.Load(), l.log.db.publishedRevision(), last.Revision)
}

// replace runs the transaction that swaps in the staged tables.
func (l *Load) replace(last record.Pos, purged record.Revision) error {
	db := l.log.db
	db.publishMu.Lock() // no revision may be published during the swap
	defer db.publishMu.Unlock()
	known := db.logged.Load()
	err := db.write("load", func(w *writer, next *durable) error {
		if next.tail != l.tail {
			return fmt.Errorf("%w: it ended at %v then, at %v now", ErrStaleLoad, l.tail, next.tail)
		}
		if err := mayReplace(next, db.publishedRevision(), last.Revision); err != nil {
			return err
		}
		if err := l.stage.swapIn(w.conn); err != nil {
			return err
		}
		if err := w.setSalt(db.journal.NewSalt()); err != nil {
			return err
		}
		*next = loaded(*next, last, purged)
		next.Counts = l.stage.counts
		db.logged.Store(&next.logged) // or the next transaction would save the old position again
		stored, err := w.stored()
		if err == nil && stored.tail != last {
			err = fmt.Errorf("mvcc: staged records end at %v, not %v", stored.tail, last)
		}
		return err
	})
	if err != nil {
		db.logged.Store(known)
		return err
	}
	l.log.purger.sweeper.left.Store(0)
	l.log.purger.wake()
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
	dropErr := l.log.db.write("abort load", func(w *writer, _ *durable) error { return discardStaged(w.conn) })
	if err == nil {
		err = dropErr
	}
	l.log.purger.wake()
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
	l.stage = nil
	err := stage.close()
	l.log.load.Store(nil)
	l.log.purger.wake() // resume the work that was deferred during the load
	return err
}

// endLoad ends any load in progress. Close calls it.
func (l *Log) endLoad() error {
	load := l.load.Load()
	if load == nil {
		return nil
	}
	load.mu.Lock()
	defer load.mu.Unlock()
	if load.stage == nil {
		return nil
	}
	return load.release()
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
