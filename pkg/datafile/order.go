package datafile

import "github.com/netsy-io/netsy/pkg/record"

// order checks the sequence of records in a file, for both readers and writers. It does no I/O. The rules are:
//
//   - Records ascend strictly by (revision, sub).
//   - A chunk has no gaps: revisions are consecutive, and sub counts from zero within each.
//   - A snapshot that sets Header.Purged has no gaps above that revision, has no tombstones at or below it, and ends
//     above it. A snapshot that doesn't set it, like those of other writers, may have gaps anywhere.
//   - Epochs never decrease, and none exceeds the header's. A snapshot's header has the epoch of its last record.
type order struct {
	kind   Kind
	header record.Epoch
	purged record.Revision // Header.Purged, or 0 while that is unknown

	any   bool // at least one record has been seen
	first record.Revision
	last  record.Pos
	sub   int32

	lacking   record.Revision // the highest revision with a missing record
	tombstone record.Revision // the revision of the first tombstone, or 0 if none
}

func newOrder(h *Header) order { return order{kind: h.Kind, header: h.Epoch, purged: h.Purged} }

// add accepts the next record, or returns an error if it violates a rule.
func (o *order) add(r *record.Record) error {
	if err := o.follows(r.Place()); err != nil {
		return err
	}
	switch {
	case o.any && r.Epoch < o.last.Epoch:
		return corrupt(ErrEpoch, "revision %d of epoch %d follows %v", r.Revision, r.Epoch, o.last)
	case r.Epoch > o.header:
		return corrupt(ErrEpoch, "revision %d is of epoch %d, the header of %d", r.Revision, r.Epoch, o.header)
	}
	o.lacking = max(o.lacking, o.skipped(r.Place()))
	if r.Deleted && o.tombstone == 0 {
		o.tombstone = r.Revision
	}
	if !o.any {
		o.any, o.first = true, r.Revision
	}
	o.last, o.sub = r.Pos(), r.Sub
	return o.reduced(o.purged)
}

// place returns the place of the last record.
func (o *order) place() record.Place { return record.Place{Revision: o.last.Revision, Sub: o.sub} }

func (o *order) follows(at record.Place) error {
	switch last := o.place(); {
	case !o.any:
		if o.kind == Chunk && at.Sub != 0 {
			return corrupt(ErrRecordMissing, "the first record is %v, not the revision's first", at)
		}
	case at == last:
		return corrupt(ErrRecordDuplicated, "%v appears twice", at)
	case at.Less(last):
		return corrupt(ErrRecordReordered, "%v follows %v", at, last)
	case o.kind == Chunk && !at.Follows(last):
		return corrupt(ErrRecordMissing, "%v follows %v", at, last)
	}
	return nil
}

// skipped returns the highest incomplete revision in the gap before the record at the given place, or 0 if there is no
// gap.
func (o *order) skipped(at record.Place) record.Revision {
	switch {
	case o.any && at.Follows(o.place()):
		return 0
	case at.Sub == 0:
		return at.Revision - 1
	default:
		return at.Revision
	}
}

// reduced checks the records seen so far against the declared purged revision, up to which the history is reduced. If
// that revision is 0, there is nothing to check.
func (o *order) reduced(purged record.Revision) error {
	switch {
	case purged == 0:
		return nil
	case o.lacking > purged:
		return corrupt(ErrRecordMissing, "records of revision %d are missing, history is reduced up to %d only", o.lacking, purged)
	case o.tombstone > 0 && o.tombstone <= purged:
		return corrupt(ErrTombstone, "of revision %d, history is reduced up to %d", o.tombstone, purged)
	}
	return nil
}

// end performs the checks that need the last record.
func (o *order) end() error {
	switch {
	case o.kind == Chunk:
		return nil
	case o.header != o.last.Epoch:
		return corrupt(ErrEpoch, "a snapshot's header says epoch %d, its last record is %v", o.header, o.last)
	case o.purged > 0 && o.last.Revision <= o.purged:
		return corrupt(ErrRecordMissing, "history is reduced up to %d, and nothing comes after %v", o.purged, o.last)
	}
	return o.reduced(o.purged)
}
