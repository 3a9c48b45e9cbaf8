package mvcc

import (
	"cmp"
	"context"
	"database/sql"
	"slices"

	"github.com/netsy-io/netsy/pkg/record"
)

// The purge stops one revision before the compaction revision, whose own records must stay as events. So what that
// revision overwrote or deleted stays until the next compaction, although no client can read it. That matters to
// somebody who deletes much and compacts at once, to get room for the next write. Trimming removes those records early.
// The file then looks as it does when a crash has interrupted the purge of that revision.

// worthTrimming is the size from which records are trimmed. Fewer wait: once they are gone, the next purge has to look
// through the whole table to be sure of that.
const worthTrimming = 256 << 10

// trimmable returns, in order, the records that revision rev took the place of, if they are worth trimming or some of
// them are gone already. Its answer to whether rev is trimmed is the same before, during and after the trim.
func trimmable(ctx context.Context, tx *sql.Tx, rev record.Revision) (gone []rowPos, trimmed bool, err error) {
	reader := newRecordReader(ctx, tx, liveTables)
	defer reader.close()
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
		e, err := reader.first(pos, pos)
		if e == nil {
			return nil, false, cmp.Or[error](err, &damageError{pos, "a record is missing"})
		}
		if total += len(e.key) + e.size + rowOverhead; total >= worthTrimming {
			return gone, true, nil
		}
	}
	return nil, false, nil
}

// trimDue reports whether the purge has reached the revision before the compaction revision, and that one has not been
// trimmed yet.
func (s *Store) trimDue(st *durable) bool {
	return st.purged > 0 && st.purged == st.compact-1 && s.trimmed.Load() != int64(st.compact)
}

// trimStep removes some of what the compaction revision took the place of. more is false once there is nothing left.
func (s *Store) trimStep(ctx context.Context) (more bool, err error) {
	st := s.state.Load()
	if !s.trimDue(st) {
		return false, nil
	}
	p := s.trimming.Swap(nil)
	if p == nil || p.from != st.purged {
		p = &purge{from: st.purged, to: st.purged}
		if err := s.read(ctx, "plan trim", func(tx *sql.Tx) (err error) {
			if p.tables, err = tablesVersion(tx); err != nil {
				return err
			}
			p.gone, _, err = trimmable(ctx, tx, st.compact)
			return err
		}); err != nil {
			return false, err
		}
	}
	if len(p.gone) == 0 {
		s.trimmed.Store(int64(st.compact))
		return false, nil
	}
	p, err = p.step(s)
	s.trimming.Store(p)
	return err == nil, err
}
