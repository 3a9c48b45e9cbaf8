package mvcc

import (
	"context"
	"fmt"
)

const (
	// vacuumPages bounds a step that gives free pages back to the file system, as
	// purgeBlocks bounds a purge: each page may be a page to move.
	vacuumPages = 128
	// keepFree: less than this is not worth moving pages for; appends will use it.
	keepFree = 16 << 20
)

// worthVacuum reports whether to return free pages to the file system. Unless the disk is filling up, free pages and
// dead values (slack) may take half of the file: the writes until the next sweep will need that space again.
func worthVacuum(s fileSize, slack int64) bool {
	free := s.total - s.inUse
	return free > keepFree && (free+slack > s.total/2 || s.tight())
}

// Shrink has the purger sweep thoroughly and give back all free pages, once.
func (s *Store) Shrink() {
	s.shrinkErr.Store(nil)
	s.shrink.Store(true)
	s.purger.wake()
}

// AwaitShrunk returns once what Shrink asked for is done, or has failed, or ctx ends.
func (s *Store) AwaitShrunk(ctx context.Context) error {
	var failed *error
	err := s.await(ctx, s.ctx.Done(), func() bool {
		failed = s.shrinkErr.Load()
		return failed != nil || !s.shrink.Load()
	})
	if failed != nil {
		return *failed
	}
	return err
}

// vacuumStep gives back some free pages, if there are many or Shrink asks for it; more says that there
// still are.
func (s *Store) vacuumStep() (more bool, err error) {
	if s.load.Load() != nil { // what is staged is at the end of the file, and would be moved
		return false, nil
	}
	before, slack, all := *s.size.Load(), s.state.Load().slack, s.shrink.Load()
	if all && s.purger.sweeper.due() { // Shrink was called after the sweeper had its turn
		return true, nil
	}
	if !all && !worthVacuum(before, slack) {
		return false, nil
	}
	if err := s.write("vacuum", freePages); err != nil {
		return false, err
	}
	after := *s.size.Load()
	s.metrics.vacuumed.Add(float64(max(0, before.total-after.total)))
	if all && after.inUse == after.total {
		s.shrink.Store(false)
	}
	return after.inUse < after.total && (all || worthVacuum(after, slack)), nil
}

// freePages steps through the pragma: it frees one page for each row it returns.
func freePages(w *writer, _ *durable) error {
	rows, err := w.conn.QueryContext(context.Background(), fmt.Sprintf("PRAGMA incremental_vacuum(%d)", vacuumPages))
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
	}
	return rows.Err()
}
