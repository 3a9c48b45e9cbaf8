package disklog

import "github.com/netsy-io/netsy/pkg/record"

// loadOrder checks the order of a load's records: they ascend by revision and sub, epochs never decrease, and each
// revision has one epoch. Gaps are allowed only up to the purged revision, so loadOrder.whole tracks the revision from
// which there has been no gap. Epoch 0 is allowed, because records from other programs have no epoch.
type loadOrder struct {
	begun bool
	pos   record.Pos // position of the last record
	sub   int32
	whole record.Revision
}

// add accepts the next record, or returns an *OrderError and leaves o unchanged.
func (o *loadOrder) add(r *record.Record) error {
	if why := o.refuses(r); why != "" {
		return &OrderError{After: o.pos, Got: r.Pos(), Sub: r.Sub, Why: why}
	}
	switch {
	case o.begun && r.Place().Follows(o.place()):
	case r.Sub != 0:
		o.whole = r.Revision + 1 // this revision is incomplete
	default:
		o.whole = r.Revision
	}
	o.begun, o.pos, o.sub = true, r.Pos(), r.Sub
	return nil
}

// place returns the revision and sub of the last record.
func (o *loadOrder) place() record.Place {
	return record.Place{Revision: o.pos.Revision, Sub: o.sub}
}

// refuses returns the reason why r can't be the next record, or "" if it can.
func (o *loadOrder) refuses(r *record.Record) string {
	switch {
	case r.Epoch < 0 || r.Epoch < o.pos.Epoch:
		return "its epoch is lower"
	case !o.begun:
		return ""
	case !o.place().Less(r.Place()):
		return "records must ascend by revision and sub"
	case r.Revision == o.pos.Revision && r.Epoch != o.pos.Epoch:
		return "a revision has one epoch"
	}
	return ""
}

// end checks that the load's last record is at the given position, and that no revision after the purged revision is
// missing.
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
