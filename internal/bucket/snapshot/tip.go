package snapshot

import (
	"fmt"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/record"
)

// tip is the current position in a history that is being read.
type tip struct {
	last    record.Pos
	sub     int32
	lacking bool // some records before the current position are missing
	records int64
}

// move advances to r.
func (t *tip) move(r *record.Record) {
	t.lacking = t.lacking || !t.precedes(r)
	t.last, t.sub = r.Pos(), r.Sub
	t.records++
}

func (t *tip) place() record.Place { return record.Place{Revision: t.last.Revision, Sub: t.sub} }

// precedes reports whether r directly follows the last record.
func (t *tip) precedes(r *record.Record) bool {
	return r.Place().Follows(t.place())
}

// checkNext checks that r, from the chunk at key, directly follows the last record. The object log checks this between
// chunks, but not between the base and the first chunk.
func (t *tip) checkNext(r *record.Record, key string) error {
	switch {
	case r.Epoch < t.last.Epoch:
		return &objectlog.ChainError{Kind: objectlog.ErrEpochBack, Key: key, Err: fmt.Errorf("%v follows %v", r.Pos(), t.last)}
	case !t.precedes(r):
		return &objectlog.ChainError{Kind: objectlog.ErrGap, Key: key, Err: fmt.Errorf("%v follows %v", r.Place(), t.place())}
	}
	return nil
}
