package snapshot

import (
	"github.com/netsy-io/netsy/pkg/record"
)

// A snapshot that is reduced up to revision P holds the state at P, followed by every record above P. The state is the
// newest record at or below P of each key that is not deleted.

// purgedBy returns the purged revision P for a snapshot with the given last revision. P is just below the compaction
// revision, which must stay readable, but never below the purged revision of the base snapshot. The last revision is
// never reduced, so that its epoch is preserved.
func purgedBy(base, compaction, last record.Revision) record.Revision {
	return max(base, min(compaction-1, last-1), 0)
}

// isState reports whether r belongs to the state at the purged revision P. The second argument is the position of the
// newest record of r's key at or below P.
func isState(r *record.Record, newest record.Place) bool { return !r.Deleted && r.Place() == newest }

// reducer turns a history into the contents of a snapshot: the state at P, and then every record above P. It gets the
// records in order, and emits them in order.
//
// The reducer can't emit a record at or below P when it arrives, because a later record of the same key may replace it.
// It doesn't even know yet whether the record is at or below P: if no later revision follows, P ends up below the
// record. So the records pass through three stages:
//
//   - The records of the latest revision wait in held.
//   - When a later revision arrives, the held records move to the spool, and keys notes each key's newest one.
//   - The first record above bound, or the end of the history, fixes P. The reducer emits each spooled record that is
//     its key's newest and is no deletion. From then on, records pass straight through.
type reducer struct {
	purged record.Revision            // P; valid once done is set
	bound  record.Revision            // P, unless the history ends earlier: the revision before the compaction revision
	base   record.Revision            // the lowest possible P: the base snapshot's
	keys   *keys                      // tracks the keys of the records spooled or emitted so far
	spool  spool                      // holds the records at or below P until the state is known
	emit   func(*record.Record) error // receives the output, in order
	held   []record.Record            // records of the latest revision, which is reduced only if another revision follows
	bytes  []byte                     // the buffer into which keep copies the keys and values of held
	done   bool                       // the state has been emitted; later records pass through
}

// spool stores records for a second pass.
type spool interface {
	add(*record.Record) error
	each(func(*record.Record) error) error // visits the records in order; a record is valid only during the callback
}

// newReducer returns a reducer for a history that is already reduced up to base.
func newReducer(base, compaction record.Revision, s spool, emit func(*record.Record) error) *reducer {
	r := &reducer{base: base, bound: max(compaction-1, 0), keys: newKeys(base), spool: s, emit: emit}
	if r.bound <= base { // there is nothing more to reduce
		r.purged, r.done = base, true
	}
	return r
}

// add processes the next record, and does not retain it.
func (r *reducer) add(rec *record.Record) error {
	switch {
	case r.done:
		return r.pass(rec)
	case rec.Revision > r.bound:
		if err := r.release(); err != nil {
			return err
		}
		if err := r.emitState(r.bound); err != nil {
			return err
		}
		return r.pass(rec)
	case len(r.held) > 0 && r.held[0].Revision != rec.Revision:
		if err := r.release(); err != nil {
			return err
		}
	}
	own := *rec
	own.Key, own.Value = r.keep(rec.Key), r.keep(rec.Value)
	r.held = append(r.held, own)
	return nil
}

// keep returns a copy of b that lasts until the held records are released.
func (r *reducer) keep(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	const block = 64 << 10
	if len(b) > cap(r.bytes)-len(r.bytes) { // growing would copy bytes that held records still point to
		r.bytes = make([]byte, 0, max(len(b), block))
	}
	r.bytes = append(r.bytes, b...)
	return r.bytes[len(r.bytes)-len(b):]
}

// end must be called after the last record was added. It returns the purged revision P.
func (r *reducer) end() (record.Revision, error) {
	if r.done {
		return r.purged, nil
	}
	var last record.Revision
	if len(r.held) > 0 {
		last = r.held[0].Revision
	}
	if err := r.emitState(purgedBy(r.base, r.bound+1, last)); err != nil {
		return 0, err
	}
	for i := range r.held {
		if err := r.pass(&r.held[i]); err != nil {
			return 0, err
		}
	}
	return r.purged, nil
}

// release moves the held records to the spool, once a later revision has arrived.
func (r *reducer) release() error {
	for i := range r.held {
		if err := r.keys.follow(&r.held[i]); err != nil {
			return err
		}
		if err := r.spool.add(&r.held[i]); err != nil {
			return err
		}
	}
	r.held, r.bytes = r.held[:0], r.bytes[:0]
	return nil
}

// emitState sets the purged revision P to the given value, and emits the spooled records that form the state at P.
func (r *reducer) emitState(purged record.Revision) error {
	r.purged, r.done = purged, true
	return r.spool.each(func(rec *record.Record) error {
		if !isState(rec, r.keys.newest(rec.Key)) {
			return nil
		}
		return r.emit(rec)
	})
}

func (r *reducer) pass(rec *record.Record) error {
	if err := r.keys.follow(rec); err != nil {
		return err
	}
	return r.emit(rec)
}
