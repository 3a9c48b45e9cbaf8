package disklog

import (
	"cmp"
	"context"
	"slices"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// The purge stops one revision before the compaction revision, whose records must remain as events. So the records that
// this revision overwrote or deleted stay until the next compaction, although no client can read them. That would
// defeat an operator who deletes many keys and compacts right away to free space. Trimming removes those records early.
// The file then looks as if a crash had interrupted the purge of that revision.

// worthTrimming is the minimum total size of the records to trim. A smaller trim isn't worth its cost, because the next
// purge has to scan the whole table to confirm that the trimmed records are gone.
const worthTrimming = 256 << 10

// trimmable returns the sorted positions of the records that revision rev superseded, provided that they are worth
// trimming or that some have already been removed. The boolean result reports whether that condition holds, so it is
// the same before, during and after the trim.
func trimmable(ctx context.Context, tx sqlfile.Querier, rev record.Revision) (gone []kvbase.Pos, trimmed bool, err error) {
	reader := block.NewReader(ctx, tx, block.Live)
	defer reader.Close()
	span, err := readSpan(reader, rev-1, rev)
	if err != nil {
		return nil, false, err
	}
	for _, r := range span {
		if r.before != 0 {
			gone = append(gone, r.before)
		}
	}
	slices.Sort(gone)
	if slices.ContainsFunc(span, succession.dangling) {
		return gone, true, nil
	}
	const rowOverhead = 64
	total := 0
	for _, pos := range gone {
		e, err := reader.First(pos, pos)
		if e == nil {
			return nil, false, cmp.Or[error](err, &block.DamageError{Near: pos, What: "a record is missing"})
		}
		if total += len(e.Key) + e.Size + rowOverhead; total >= worthTrimming {
			return gone, true, nil
		}
	}
	return nil, false, nil
}

// trimDue reports whether the purge has reached the revision just before the compaction revision, and the compaction
// revision has not been trimmed yet.
func (p *purger) trimDue(st *durable) bool {
	return st.purged > 0 && st.purged == st.compact-1 && p.trimmed.Load() != int64(st.compact)
}

// trimStep removes some of the records that the compaction revision superseded. more is false once none is left.
func (p *purger) trimStep(ctx context.Context) (more bool, err error) {
	st := p.db.state.Load()
	if !p.trimDue(st) {
		return false, nil
	}
	plan := p.trimming.Swap(nil)
	if plan == nil || plan.from != st.purged {
		plan = &purge{from: st.purged, to: st.purged}
		if err := p.db.read(ctx, "plan trim", func(tx sqlfile.Querier) (err error) {
			if plan.tables, err = tablesVersion(tx); err != nil {
				return err
			}
			plan.gone, _, err = trimmable(ctx, tx, st.compact)
			return err
		}); err != nil {
			return false, err
		}
	}
	if len(plan.gone) == 0 {
		p.trimmed.Store(int64(st.compact))
		return false, nil
	}
	plan, err = plan.step(p.db)
	p.trimming.Store(plan)
	return err == nil, err
}
