package disklog

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// maxPause caps the pause after a step. The pause is normally as long as the step, which leaves writers at least
// half of the time. The cap keeps a disk stall from being followed by an equally long pause.
const maxPause = time.Second

// purger returns the space of compacted history, in the background. It has five tasks, each in a file of its own:
//
//   - discard: drop the tables that a load has replaced.
//   - purge: delete the keys of superseded records, which leaves their values dead.
//   - trim: do the same early for the records that the compaction revision superseded.
//   - sweep: rewrite the blocks that have many dead values.
//   - vacuum: return free pages to the file system.
//
// It works in small steps, and always on the first task that has work. Each step is one transaction, beside which appends
// go on. No plan is stored: after a restart the purger finds its work again from the file.
type purger struct {
	db      *database
	loading func() bool // reports whether a load is in progress
	sweeper sweeper
	woken   chan struct{}
	failed  atomic.Bool   // true if the last run failed and must be retried at the next wake-up
	rested  kvbase.Signal // announced after each run
	done    sync.WaitGroup

	// The readers whose records the purge must keep.
	copies copies
	holds  holds

	purging  atomic.Pointer[purge] // the rest of the current purge plan
	trimming atomic.Pointer[purge] // the rest of the current trim plan
	trimmed  atomic.Int64          // the compaction revision that has been trimmed

	shrink    atomic.Int32          // the stage of a Shrink
	shrinkErr atomic.Pointer[error] // the last error since Shrink was called
}

func newPurger(db *database, loading func() bool) *purger {
	p := &purger{db: db, loading: loading, woken: make(chan struct{}, 1)}
	p.sweeper.db, p.sweeper.shrink = db, &p.shrink
	return p
}

// start starts the purger, which first finishes any work left by an earlier process. It runs until the log's context
// is done.
func (p *purger) start() {
	p.wake()
	p.done.Go(func() { p.run(p.db.ctx) })
}

func (p *purger) wake() { notify(p.woken) }

// logged is called when the object log grows. That happens for every chunk, so it wakes the purger only if there is
// work to do.
func (p *purger) logged(target, purged record.Revision) {
	if target > purged || p.failed.Load() || p.sweeper.due() {
		p.wake()
	}
}

// run works until nothing is left, then waits for the next wake. A failed step only delays reclaiming space, so it is
// counted and retried on the next wake.
func (p *purger) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.woken:
		}
		err := p.db.reportDamage(p.work(ctx))
		if err != nil && p.shrinking() {
			p.shrinkErr.Store(&err)
		}
		p.rested.Announce()
		p.failed.Store(err != nil)
		if err != nil && ctx.Err() == nil {
			p.db.metrics.purgeErrors.Inc()
			p.db.logger.Warn("removing superseded records failed; will be tried again", "event", logevent.PurgeFailed, "error", err)
		}
	}
}

// work runs steps until none is left. While records are being appended, it yields to writers after each step: it
// checkpoints, so that no append has to, and then pauses.
func (p *purger) work(ctx context.Context) error {
	tail := p.db.tail()
	for n := 1; ctx.Err() == nil; n++ {
		start, before := time.Now(), tail
		more, err := p.step(ctx)
		switch {
		case err != nil, !more && n == 1:
			return err
		case !more:
			return p.db.checkpoint(ctx)
		}
		took := time.Since(start)
		if tail = p.db.tail(); tail == before && !p.db.size.Load().tight() { // a nearly full disk may have no space for the WAL to grow
			continue
		}
		if err := p.db.checkpoint(ctx); err != nil {
			return err
		}
		_ = wait.For(ctx, min(took, maxPause)) // the error is ignored because the loop condition checks ctx
	}
	return nil
}

// step runs one step of the first task that has work: dropping discarded tables, purging, trimming, sweeping or
// vacuuming.
func (p *purger) step(ctx context.Context) (more bool, err error) {
	if more, err = p.discardStep(ctx); more || err != nil {
		return more, err
	}
	if more, err = p.purgeStep(ctx); more || err != nil {
		return more, err
	}
	if more, err = p.trimStep(ctx); more || err != nil {
		return more, err
	}
	if p.sweeper.sweep != nil && p.vacuumDue() {
		return true, p.vacuum()
	}
	if more, err = p.sweeper.step(ctx); more || err != nil {
		return more, err
	}
	return p.vacuumStep()
}

// target returns the revision up to which the purger may purge now.
func (p *purger) target() (st *durable, target record.Revision) {
	p.copies.mu.Lock()
	defer p.copies.mu.Unlock()
	st = p.db.state.Load()
	target = purgeTarget(st.compact, p.db.logged.Load().pos.Revision)
	for c := range p.copies.open {
		target = min(target, c.Base())
	}
	return st, target
}

// holds counts the calls of KeyReader.Hold that have not been released, by their revision.
type holds struct {
	mu    sync.Mutex
	count map[record.Revision]int
}

func (h *holds) add(rev record.Revision) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.count == nil {
		h.count = map[record.Revision]int{}
	}
	h.count[rev]++
}

func (h *holds) remove(rev record.Revision) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.count[rev]--; h.count[rev] == 0 {
		delete(h.count, rev)
	}
}

// lower lowers a purge target to that of a compaction at the oldest held revision.
func (h *holds) lower(target record.Revision) record.Revision {
	h.mu.Lock()
	defer h.mu.Unlock()
	for rev := range h.count {
		target = purgeTarget(rev, target)
	}
	return target
}
