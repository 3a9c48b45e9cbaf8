package disklog

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// The purge deletes only the keys of superseded records. Their values are then dead, but stay in their blocks, because
// deleting a single value would rewrite two pages. Once enough values are dead, a sweep scans both tables and rewrites
// the stretches of blocks with enough space to reclaim. BenchmarkCompaction measures the cost.

const (
	// sweepPercent is the percentage of the used pages that dead values may occupy before a sweep begins.
	sweepPercent = 50
	// minSlack is the minimum number of dead bytes that justifies a sweep.
	minSlack = 256 << 10
	// The percentage of wasted space above which a normal sweep, and a thorough one, rewrites a stretch.
	wastePercent, thoroughWastePercent = 40, 3
	// stretchPages is the number of pages that one step of a sweep covers.
	stretchPages = 128
)

// worthSweeping reports whether a sweep should begin. All sizes are in bytes: slack is the size of the dead values, and
// inUse is the size of the used pages. The argument left counts the dead bytes that the last thorough sweep skipped
// because they were too scattered.
func worthSweeping(slack, left, inUse int64, thorough bool) bool {
	if thorough {
		return slack-left > minSlack
	}
	return slack > max(minSlack, inUse*sweepPercent/100)
}

// sweeper removes dead values, in the purger's goroutine. After a restart, a sweep starts over if it is still due.
type sweeper struct {
	db     *database
	shrink *atomic.Int32 // the purger's
	sweep  *sweep        // nil unless a sweep is under way
	left   atomic.Int64  // dead bytes that the last thorough sweep skipped
}

// sweep is the progress of one pass over both tables.
type sweep struct {
	thorough bool
	table    *block.Table
	next     int64      // the id of the block that begins the next stretch
	judged   kvbase.Pos // earlier stretches have already examined the values up to this position
	left     int64      // dead bytes in the stretches that were not worth rewriting

	// The sweep expects to find these values in the meta table. The stored values differ if a purge or a load has run
	// during the sweep.
	purged record.Revision
	slack  int64
}

// thorough reports whether to reclaim as much space as possible, at the cost of extra writes. That is the case if an
// operator has requested a shrink, or if the disk is nearly full.
func (w *sweeper) thorough() bool {
	return w.shrink.Load() == shrinkAsked || w.db.size.Load().tight()
}

// due reports whether a sweep should begin. Any goroutine may call it.
func (w *sweeper) due() bool { return w.worth(w.thorough()) }

func (w *sweeper) worth(thorough bool) bool {
	return worthSweeping(w.db.state.Load().Slack, w.left.Load(), w.db.size.Load().inUse, thorough)
}

// step takes one step of a sweep, if one is under way or due. The sweep of a Shrink replaces a normal one, and follows a
// thorough one. more is false when there is nothing to do.
func (w *sweeper) step(ctx context.Context) (more bool, err error) {
	st := w.db.state.Load()
	asked := (w.sweep == nil || !w.sweep.thorough) && w.shrink.CompareAndSwap(shrinkAsked, shrinkBegun)
	if thorough := asked || w.thorough(); (asked || w.sweep == nil) && w.worth(thorough) {
		w.sweep = &sweep{thorough: thorough, table: block.Live.Values, purged: st.purged, slack: st.Slack}
	}
	sw := w.sweep
	if sw == nil {
		return false, nil
	}
	switch more, err = w.advance(ctx, sw, kvbase.LastOf(st.compact), stretchPages); {
	case more || err != nil:
	case sw.table == block.Live.Values:
		sw.table, sw.next = block.Live.Keys, 0
	default:
		err = w.finish(sw)
	}
	return err == nil, err
}

// advance sweeps the next stretch, which has about the given number of pages. It returns false once the sweep has
// reached the given end position.
func (w *sweeper) advance(ctx context.Context, sw *sweep, end kvbase.Pos, pages int) (more bool, err error) {
	var st *stretch
	err = w.db.read(ctx, "plan a sweep", func(tx sqlfile.Querier) (err error) {
		st, err = sw.plan(ctx, tx, end, pages)
		return err
	})
	if err != nil || len(st.old) == 0 {
		return false, err
	}
	last := st.old[len(st.old)-1]
	if st.rewrite {
		if err := w.db.writeBesideAppends("sweep", st.store); errors.Is(err, errStalePlan) {
			return true, nil
		} else if err != nil {
			return false, err
		}
		sw.slack = max(0, sw.slack-st.dead)
		if len(st.packed) > 0 {
			last = st.packed[len(st.packed)-1]
		}
	} else {
		sw.left += st.dead
	}
	sw.next, sw.judged = last.ID, st.judged
	return len(st.old) > 1, nil
}

// finish ends a sweep. An uninterrupted sweep has seen all dead values, so it corrects the stored slack. An earlier
// release used that column to count the gaps in blocks.
func (w *sweeper) finish(sw *sweep) error {
	w.sweep = nil
	w.db.metrics.sweeps.Inc()
	return w.db.writeBesideAppends("end a sweep", func(_ *writer, next *durable) error {
		w.left.Store(0)
		if next.purged == sw.purged && next.Slack == sw.slack {
			next.Slack = sw.left
		}
		if sw.thorough {
			w.left.Store(min(sw.left, next.Slack))
		}
		return nil
	})
}

// stretch is a run of consecutive blocks, and the result of sweeping them. Its last block also begins the next stretch,
// so both parts of a split value are in one stretch and are removed together.
type stretch struct {
	table  *block.Table
	old    []block.Block
	dead   int64      // bytes of dead values, as block.ValueSpace counts them
	judged kvbase.Pos // the last value that ends in the stretch

	rewrite bool
	packed  []block.Block
	planned string // the result of fingerprint() at the time the blocks were read
}

// plan reads the next stretch, and repacks it if it has enough waste. It holds no lock, so writes continue.
func (sw *sweep) plan(ctx context.Context, tx sqlfile.Querier, end kvbase.Pos, pages int) (st *stretch, err error) {
	st = &stretch{table: sw.table, judged: sw.judged}
	if err := st.read(ctx, tx, sw.next, block.IDAt(end)+1, pages); err != nil || len(st.old) == 0 {
		return st, err
	}
	var (
		dead        []kvbase.Pos
		waste, size int64
	)
	if st.table == block.Live.Keys {
		waste, size = block.SlackOf(st.old)-block.Size, int64(block.PagesOf(st.old))*block.Size // the last block is partly empty even after repacking
	} else {
		if dead, size, err = st.findDead(ctx, tx); err != nil {
			return nil, err
		}
		waste = st.dead
	}
	percent := int64(wastePercent)
	if sw.thorough {
		percent = thoroughWastePercent
	}
	if st.rewrite = waste*100 > size*percent; !st.rewrite {
		return st, nil
	}
	if st.packed, err = st.table.Pack(st.old, block.Among(dead)); err != nil {
		return nil, err
	}
	st.planned, err = st.fingerprint(tx)
	return st, err
}

// read reads the first block with an id in from..to, and then further blocks up to the given number of pages.
func (st *stretch) read(ctx context.Context, q sqlfile.Querier, from, to int64, pages int) error {
	c := block.NewCursor(ctx, q, st.table)
	defer c.Close()
	err := c.Between(from, to)
	for ; err == nil && c.Valid && pages > 0; err = c.Next() {
		if st.old = append(st.old, c.Block); len(st.old) > 1 {
			pages -= c.Block.Pages()
		}
	}
	return err
}

// findDead looks up the keys of the values that are entirely within the stretch, beyond st.judged. It returns the
// positions of the values that have no key, and the size of all values.
func (st *stretch) findDead(ctx context.Context, q sqlfile.Querier) (dead []kvbase.Pos, size int64, err error) {
	reader := block.NewReader(ctx, q, block.Live)
	defer reader.Close()
	var live []kvbase.Pos
	for e, err := range reader.Entries(max(st.judged, st.old[0].Floor()), st.old[len(st.old)-1].Last) {
		if err != nil {
			return nil, 0, err
		}
		live = append(live, e.Pos)
	}
	isLive := block.Among(live)
	err = block.EachValue(st.old, func(pos kvbase.Pos, length int) {
		if pos <= st.judged {
			return
		}
		st.judged, size = pos, size+block.ValueSpace(length)
		if !isLive(pos) {
			dead, st.dead = append(dead, pos), st.dead+block.ValueSpace(length)
		}
	})
	return dead, size, err
}

// fingerprint changes when an append or a truncation changes the stretch's blocks, and when a load replaces the tables.
func (st *stretch) fingerprint(q sqlfile.Querier) (fingerprint string, err error) {
	tables, err := tablesVersion(q)
	if err != nil {
		return "", err
	}
	query := "SELECT concat(?, ':', group_concat(checksum)) FROM " + st.table.Name + " WHERE id BETWEEN ? AND ?"
	err = q.QueryRowContext(context.Background(), query, tables, st.old[0].ID, st.old[len(st.old)-1].ID).Scan(&fingerprint)
	return fingerprint, err
}

// store replaces the stretch's blocks. It runs in the writer's transaction.
func (st *stretch) store(w *writer, next *durable) error {
	switch now, err := st.fingerprint(w.conn); {
	case err != nil:
		return err
	case now != st.planned:
		return errStalePlan
	}
	next.Slack = max(0, next.Slack-st.dead)
	return next.Replace(w.conn, st.table, st.old, st.packed)
}
