package mvcc

import (
	"bytes"
	"context"
	"fmt"
	"iter"

	"github.com/netsy-io/netsy/pkg/record"
)

// recordReader reads a history from its blocks. Its querier must provide a consistent view of the file. It must be
// closed.
//
// A loop over its entries may read values, but must not look up other entries.
type recordReader struct {
	keys, values blockCursor
	entry        entry // reused for each yielded entry

	large     map[record.Revision]map[string]rowPos // key positions in large revisions, cached by the find method
	largePuts int
}

func newRecordReader(ctx context.Context, q querier, t tables) *recordReader {
	return &recordReader{
		keys:   blockCursor{ctx: ctx, q: q, table: t.keys},
		values: blockCursor{ctx: ctx, q: q, table: t.values},
	}
}

func (r *recordReader) close() {
	r.keys.close()
	r.values.close()
}

// entries yields the entries at the positions from..to in order. Each entry is valid only until the next entry is
// yielded.
func (r *recordReader) entries(from, to rowPos) iter.Seq2[*entry, error] {
	return func(yield func(*entry, error) bool) { r.scan(r.keys.seek(from), from, to, yield) }
}

// revisions yields the entries of the revisions from..to.
func (r *recordReader) revisions(from, to record.Revision) iter.Seq2[*entry, error] {
	return r.entries(firstOf(from), lastOf(to))
}

// entriesOf yields all entries of one kind. It ends with an error if a block is missing from the index.
func (r *recordReader) entriesOf(kind recordKinds) iter.Seq2[*entry, error] {
	return func(yield func(*entry, error) bool) {
		defer r.keys.close() // a later seek must not reuse this filtered query
		stored, err := readDurable(r.keys.ctx, r.keys.q)
		if err == nil {
			err = r.keys.query(r.keys.table.selectAll + kind.where() + " ORDER BY id")
		}
		var blocks, lastID int64
		more := true
		r.scan(err, 0, lastOf(maxRevision), func(e *entry, err error) bool {
			if err == nil && kindOf(e.key) != kind {
				return true
			}
			if id := r.keys.block.id; id != lastID {
				blocks, lastID = blocks+1, id
			}
			more = yield(e, err) && err == nil
			return more
		})
		if want := *stored.of(kind); more && blocks != want {
			yield(nil, &damageError{what: fmt.Sprintf("an index lists %d blocks of keys, and should list %d", blocks, want)})
		}
	}
}

// scan yields the entries of from..to, beginning with the cursor's block. err is the result of positioning the cursor.
func (r *recordReader) scan(err error, from, to rowPos, yield func(*entry, error) bool) {
	for e := &r.entry; err == nil && r.keys.valid; err = r.keys.next() {
		*e = entry{key: e.key[:0]}
		d := decoder{rest: r.keys.block.data}
		for d.nextEntry(e) {
			if e.pos > to || e.pos >= from && !yield(e, nil) {
				return
			}
		}
		if err = d.err(&r.keys.block); err != nil || e.pos == to {
			break
		}
	}
	if err != nil {
		yield(nil, err)
	}
}

// first returns the first entry of from..to, or nil.
func (r *recordReader) first(from, to rowPos) (*entry, error) {
	for e, err := range r.entries(from, to) {
		return e, err
	}
	return nil, nil
}

// value returns the value of e.
func (r *recordReader) value(e *entry) ([]byte, error) {
	if e.size == 0 {
		return nil, nil
	}
	value, _, err := r.values.value(e.pos)
	if err == nil && len(value) != e.size {
		return nil, &damageError{e.pos, "the value of a record is missing"}
	}
	return value, err
}

// record returns the record of e, with its value.
func (r *recordReader) record(e *entry) (*record.Record, error) {
	value, err := r.value(e)
	if err != nil {
		return nil, err
	}
	return e.record(value), nil
}

// recordAt returns the last put of key in revision rev, or nil if there is none.
func (r *recordReader) recordAt(rev record.Revision, key []byte) (*record.Record, error) {
	e, err := r.entryAt(rev, key)
	if e == nil {
		return nil, err
	}
	return r.record(e)
}

// entryAt is like r.recordAt, without the value.
func (r *recordReader) entryAt(rev record.Revision, key []byte) (*entry, error) {
	pos, err := r.find(rev, key)
	if err != nil || pos == 0 {
		return nil, err
	}
	return r.first(pos, pos)
}

const (
	// largeRevision is the number of records above which find indexes a revision instead of scanning it each time. It
	// matches the default limit on a transaction's operations, but an imported revision may have a million records.
	largeRevision = 128
	// maxLargePuts limits the number of keys in a reader's indexes, not counting the most recently indexed revision.
	maxLargePuts = 1 << 20
)

// find returns the position of the last put of key in revision rev, or 0 if there is none. It ignores tombstones,
// because no record refers to a tombstone as its predecessor: the put after a tombstone creates the key again.
func (r *recordReader) find(rev record.Revision, key []byte) (found rowPos, err error) {
	if puts, ok := r.large[rev]; ok {
		return puts[string(key)], nil
	}
	records := 0
	for e, err := range r.revisions(rev, rev) {
		if err != nil {
			return 0, err
		}
		if !e.deleted && bytes.Equal(e.key, key) {
			found = e.pos
		}
		if records++; records > largeRevision {
			break
		}
	}
	if records <= largeRevision {
		return found, nil
	}
	err = r.remember(rev)
	return r.large[rev][string(key)], err
}

// remember indexes the puts of a large revision by key.
func (r *recordReader) remember(rev record.Revision) error {
	puts := map[string]rowPos{}
	for e, err := range r.revisions(rev, rev) {
		if err != nil {
			return err
		}
		if !e.deleted {
			puts[string(e.key)] = e.pos
		}
	}
	if r.large == nil || r.largePuts > maxLargePuts {
		r.large, r.largePuts = map[record.Revision]map[string]rowPos{}, 0
	}
	r.large[rev] = puts
	r.largePuts += len(puts)
	return nil
}

// posAt returns the position of the record at rev, or zero if none is stored.
func posAt(ctx context.Context, q querier, rev record.Revision) (record.Pos, error) {
	r := newRecordReader(ctx, q, liveTables)
	defer r.close()
	e, err := r.first(firstOf(rev), lastOf(rev))
	if e == nil {
		return record.Pos{}, err
	}
	return record.Pos{Epoch: e.epoch, Revision: rev}, nil
}

// newestUpTo returns the position of the last stored record at or below rev, or zero if there is none.
func newestUpTo(ctx context.Context, q querier, rev record.Revision) (newest record.Pos, _ error) {
	r := newRecordReader(ctx, q, liveTables)
	defer r.close()
	if err := r.keys.seek(lastOf(rev)); err != nil || !r.keys.valid {
		return record.Pos{}, err
	}
	for e, err := range r.entries(r.keys.block.floor(), lastOf(rev)) { // a key block's floor() is the position of its first entry
		if err != nil {
			return record.Pos{}, err
		}
		newest = record.Pos{Epoch: e.epoch, Revision: e.pos.revision()}
	}
	return newest, nil
}
