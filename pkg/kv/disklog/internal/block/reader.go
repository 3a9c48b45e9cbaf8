package block

import (
	"context"
	"fmt"
	"iter"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// Reader reads a history from its blocks. Its querier must provide a consistent view of the file. It must be
// closed.
//
// A loop over its entries may read values, but must not look up other entries.
type Reader struct {
	keys, values Cursor
	recent       Recent
	entry        Entry // reused for each yielded entry
}

// NewReader returns a reader of the history in t. If q is from WithRecent, that history includes its recent records.
func NewReader(ctx context.Context, q sqlfile.Querier, t Tables) *Reader {
	r := &Reader{keys: NewCursor(ctx, q, t.Keys), values: NewCursor(ctx, q, t.Values)}
	if v, ok := q.(view); ok && t == Live {
		r.recent = v.recent
	}
	return r
}

func (r *Reader) Close() {
	r.keys.Close()
	r.values.Close()
}

// Entries yields the entries at the positions from..to in order. Each entry is valid only until the next entry is
// yielded.
func (r *Reader) Entries(from, to kvbase.Pos) iter.Seq2[*Entry, error] {
	return func(yield func(*Entry, error) bool) {
		if r.recent.has(from) || r.scan(r.keys.seek(from), from, to, yield) {
			r.scanRecent(from, to, yield)
		}
	}
}

// Revisions yields the entries of the revisions from..to.
func (r *Reader) Revisions(from, to record.Revision) iter.Seq2[*Entry, error] {
	return r.Entries(kvbase.FirstOf(from), kvbase.LastOf(to))
}

// EntriesOf yields all entries of one kind. It ends with an error if the index lists another number of blocks than
// counts does.
func (r *Reader) EntriesOf(kind Kinds, counts Counts) iter.Seq2[*Entry, error] {
	return func(yield func(*Entry, error) bool) {
		defer r.keys.Close() // a later seek must not reuse this filtered query
		err := r.keys.query(r.keys.table.SelectAll + kind.Where() + " ORDER BY id")
		var blocks, lastID int64
		scanned := r.scan(err, 0, kvbase.LastOf(kvbase.MaxRevision), func(e *Entry, err error) bool {
			if err == nil && kindOf(e.Key) != kind {
				return true
			}
			if id := r.keys.Block.ID; id != lastID {
				blocks, lastID = blocks+1, id
			}
			return yield(e, err)
		})
		switch want := *counts.of(kind); {
		case !scanned:
		case blocks != want:
			yield(nil, &DamageError{What: fmt.Sprintf("an index lists %d blocks of keys, and should list %d", blocks, want)})
		default:
			r.scanRecent(0, kvbase.LastOf(kvbase.MaxRevision), func(e *Entry, err error) bool {
				return (err == nil && kindOf(e.Key) != kind) || yield(e, err)
			})
		}
	}
}

// scan yields the entries of from..to, beginning with the cursor's block. err is the result of positioning the cursor.
// It reports whether the scan may go on after the last block.
func (r *Reader) scan(err error, from, to kvbase.Pos, yield func(*Entry, error) bool) (more bool) {
	for e := &r.entry; err == nil && r.keys.Valid; err = r.keys.Next() {
		*e = Entry{Key: e.Key[:0]}
		d := decoder{rest: r.keys.Block.Data}
		for d.nextEntry(e) {
			if e.Pos > to || (e.Pos >= from && !yield(e, nil)) {
				return false
			}
		}
		if err = d.err(&r.keys.Block); err != nil || e.Pos == to {
			break
		}
	}
	if err != nil {
		yield(nil, err)
	}
	return err == nil
}

// scanRecent yields the entries of the recent records at from..to.
func (r *Reader) scanRecent(from, to kvbase.Pos, yield func(*Entry, error) bool) {
	for recs := r.recent.from(from); len(recs) > 0 && posOf(&recs[0]) <= to; recs = recs[1:] {
		e, err := EntryOf(&recs[0])
		if err != nil {
			yield(nil, err)
			return
		}
		e.Key = append(r.entry.Key[:0], e.Key...) // the next scan overwrites the bytes of r.entry.Key
		if r.entry = e; !yield(&r.entry, nil) {
			return
		}
	}
}

// First returns the first entry of from..to, or nil.
func (r *Reader) First(from, to kvbase.Pos) (*Entry, error) {
	for e, err := range r.Entries(from, to) {
		return e, err
	}
	return nil, nil
}

// value returns a copy of the value of e, which overwrites buffer if it fits.
func (r *Reader) value(buffer []byte, e *Entry) ([]byte, error) {
	if e.Size == 0 {
		return nil, nil
	}
	if value, found := r.recent.Value(e.Pos); found {
		return append(buffer[:0], value...), nil
	}
	value, _, err := r.values.Value(buffer, e.Pos)
	if err == nil && len(value) != e.Size {
		return nil, &DamageError{Near: e.Pos, What: "the value of a record is missing"}
	}
	return value, err
}

// Record returns the record of e, with its value.
func (r *Reader) Record(e *Entry) (*record.Record, error) {
	value, err := r.value(nil, e)
	if err != nil {
		return nil, err
	}
	return e.record(value), nil
}

// PositionAt returns the position of the record at rev, or zero if none is stored.
func PositionAt(ctx context.Context, q sqlfile.Querier, rev record.Revision) (record.Pos, error) {
	r := NewReader(ctx, q, Live)
	defer r.Close()
	e, err := r.First(kvbase.FirstOf(rev), kvbase.LastOf(rev))
	if e == nil {
		return record.Pos{}, err
	}
	return record.Pos{Epoch: e.Epoch, Revision: rev}, nil
}

// NewestUpTo returns the position of the last stored record at or below rev, or zero if there is none.
func NewestUpTo(ctx context.Context, q sqlfile.Querier, rev record.Revision) (newest record.Pos, _ error) {
	r := NewReader(ctx, q, Live)
	defer r.Close()
	if n := r.recent.index(kvbase.FirstOf(rev + 1)); n > 0 {
		return r.recent.Records[n-1].Pos(), nil
	}
	if err := r.keys.seek(kvbase.LastOf(rev)); err != nil || !r.keys.Valid {
		return record.Pos{}, err
	}
	for e, err := range r.Entries(r.keys.Block.Floor(), kvbase.LastOf(rev)) { // a key block's Floor is the position of its first entry
		if err != nil {
			return record.Pos{}, err
		}
		newest = record.Pos{Epoch: e.Epoch, Revision: e.Pos.Revision()}
	}
	return newest, nil
}
