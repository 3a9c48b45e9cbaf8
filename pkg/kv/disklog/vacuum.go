package disklog

import (
	"context"
	"fmt"
	"time"
)

const (
	// vacuumPages is the number of free pages that one step returns to the file system. Each may require moving a page.
	vacuumPages = 128
	// vacuumTime ends a step early. For each page, SQLite may search its whole list of free pages.
	vacuumTime = 20 * time.Millisecond
	// keepFree is the amount of free space that is not worth vacuuming, because appends will reuse it.
	keepFree = 16 << 20
)

// worthVacuum reports whether to return free pages to the file system. Unless the disk is filling up, free pages and
// dead values (slack) may take half of the file: the writes until the next sweep will need that space again.
func worthVacuum(s fileSize, slack int64) bool {
	free := s.total - s.inUse
	return free > keepFree && (free+slack > s.total/2 || s.tight())
}

// vacuumDue reports whether to vacuum before the next step of a sweep. If the sweep ended first, the
// list of free pages would be long, and the vacuum's time would grow with the square of its length.
func (p *purger) vacuumDue() bool {
	size := *p.db.size.Load()
	asked := p.shrinking() && size.total-size.inUse > keepFree
	return !p.loading() && (asked || worthVacuum(size, p.db.state.Load().Slack))
}

// The stages of a Shrink. It gets only one sweep, because a large file has new dead values before a sweep ends.
const (
	shrinkDone = iota
	shrinkAsked
	shrinkBegun // its sweep has begun, or wasn't needed
)

func (p *purger) shrinking() bool { return p.shrink.Load() != shrinkDone }

// Shrink asks the purger to run one thorough sweep and to return all free pages to the file system.
func (l *Log) Shrink() {
	l.purger.shrinkErr.Store(nil)
	l.purger.shrink.Store(shrinkAsked)
	l.purger.wake()
}

// AwaitShrunk blocks until the work requested by Shrink has finished or failed, or ctx is done.
func (l *Log) AwaitShrunk(ctx context.Context) error {
	var failed *error
	err := l.purger.rested.Await(ctx, l.db.ctx.Done(), func() bool {
		failed = l.purger.shrinkErr.Load()
		return failed != nil || !l.purger.shrinking()
	})
	if failed != nil {
		return *failed
	}
	return err
}

// vacuumStep returns some free pages to the file system, if there are many or Shrink was called. more reports whether
// another step is needed.
func (p *purger) vacuumStep() (more bool, err error) {
	if p.loading() { // during a load, a vacuum would have to move the staged rows at the end of the file
		return false, nil
	}
	before, slack, all := *p.db.size.Load(), p.db.state.Load().Slack, p.shrink.Load() == shrinkBegun
	if !all && !worthVacuum(before, slack) {
		return false, nil
	}
	if err := p.vacuum(); err != nil {
		return false, err
	}
	after := *p.db.size.Load()
	if all && after.inUse == after.total {
		p.shrink.CompareAndSwap(shrinkBegun, shrinkDone) // unless Shrink was called again
	}
	return after.inUse < after.total && (all || worthVacuum(after, slack)), nil
}

// vacuum returns some free pages to the file system, in one transaction.
func (p *purger) vacuum() error {
	before := p.db.size.Load().total
	if err := p.db.writeBesideAppends("vacuum", freePages); err != nil {
		return err
	}
	p.db.metrics.vacuumed.Add(float64(max(0, before-p.db.size.Load().total)))
	return nil
}

// freePages runs an incremental vacuum. The pragma frees one page for each row that is read.
func freePages(w *writer, _ *durable) error {
	rows, err := w.conn.QueryContext(context.Background(), fmt.Sprintf("PRAGMA incremental_vacuum(%d)", vacuumPages))
	if err != nil {
		return err
	}
	defer rows.Close()
	for began := time.Now(); rows.Next() && time.Since(began) < vacuumTime; {
	}
	return rows.Err()
}
