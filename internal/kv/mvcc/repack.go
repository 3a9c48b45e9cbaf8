package mvcc

import "context"

// The purge leaves gaps in the blocks from which it removes records. Repacking closes them: once they add up to enough,
// the purger sweeps over both tables, and packs the sparse stretches into fewer blocks.

const (
	// slackShare is the part of the used pages, as one in so many, that gaps may take before a sweep begins. A sweep may
	// rewrite everything, so halving the waste doubles the writing.
	slackShare = 12
	// minSlack is the least that is worth a sweep.
	minSlack = 256 << 10
	// repackPages bounds a step of a sweep.
	repackPages = 256
	// sparseShare is the part of a step's pages, as one in so many, that gaps must take for the step to rewrite them.
	sparseShare = 32
)

// worthRepacking reports whether a sweep should begin. asked says that an operator wants all space back.
func worthRepacking(slack, inUse int64, asked bool) bool {
	share := int64(slackShare)
	if asked {
		share = sparseShare
	}
	return slack > max(minSlack, inUse/share)
}

// sweep is the progress of repacking. A crash forgets it, and the next sweep passes quickly over what is dense.
type sweep struct {
	slack int64 // blockCounts.slack when the sweep began
	table *blockTable
	after int64 // the id of the last block that is done
}

// repackStep takes one step of a sweep, if one is due. more is false when there is nothing left to do.
func (s *Store) repackStep(ctx context.Context) (more bool, err error) {
	sw := s.sweep
	if sw == nil {
		slack := s.state.Load().slack
		if !worthRepacking(slack, s.size.Load().inUse, s.shrink.Load()) {
			return false, nil
		}
		sw = &sweep{slack: slack, table: liveTables.keys}
		s.sweep = sw
	}
	blocks, err := sw.table.readAfter(ctx, s.readDB, sw.after, repackPages)
	if err != nil {
		return false, err
	}
	pages := pagesOf(blocks)
	if slackOf(blocks) > int64(max(pages/sparseShare, 1))*blockSize {
		err := s.write("repack", func(w *writer, next *durable) (err error) {
			blocks, err = sw.repack(w.conn, &next.blockCounts)
			return err
		})
		if err != nil {
			return false, err
		}
	}
	switch {
	case pages >= repackPages && len(blocks) > 0:
		sw.after = blocks[len(blocks)-1].id
	case sw.table == liveTables.keys:
		sw.table, sw.after = liveTables.values, 0
	default:
		s.sweep = nil
		err = s.write("end repacking", func(_ *writer, next *durable) error {
			next.slack = max(0, next.slack-sw.slack) // the rest may have arisen behind the sweep
			return nil
		})
	}
	return err == nil, err
}

// repack packs the next blocks, and returns those that the table has in their place. It reads them in the writer's
// transaction, because an append, a truncation or a load may have changed them.
func (sw *sweep) repack(c execer, counts *blockCounts) ([]block, error) {
	old, err := sw.table.readAfter(context.Background(), c, sw.after, repackPages)
	if err != nil || len(old) == 0 {
		return nil, err
	}
	packed, err := sw.table.pack(old, func(rowPos) bool { return false })
	if err != nil || pagesOf(packed) >= pagesOf(old) {
		return old, err
	}
	return packed, counts.replace(c, sw.table, old, packed)
}
