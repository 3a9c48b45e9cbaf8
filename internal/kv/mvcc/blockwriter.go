package mvcc

import (
	"context"
	"math"
	"slices"

	"github.com/netsy-io/netsy/pkg/record"
)

// blockWriter appends records to a history. It keeps the last block of each table in memory, so it must be discarded
// after an error or a rollback, and when something else has changed the tables.
type blockWriter struct {
	tables tables
	keys   keyPacker
	values valuePacker

	storedKeys, storedValues []block // the open block as the table has it, if it does
}

// newBlockWriter returns a writer that goes on filling the last blocks of t.
func newBlockWriter(q querier, t tables) (w *blockWriter, err error) {
	w = &blockWriter{tables: t}
	if w.storedKeys, err = openBlock(q, t.keys); err != nil {
		return nil, err
	}
	if w.storedValues, err = openBlock(q, t.values); err != nil {
		return nil, err
	}
	if len(w.storedValues) > 0 {
		w.values.open = w.storedValues[0]
	}
	if len(w.storedKeys) > 0 {
		err = w.keys.resume(w.storedKeys[0])
	}
	return w, err
}

// openBlock returns the last block of t if it has room.
func openBlock(q querier, t *blockTable) ([]block, error) {
	last, err := t.readLast(q)
	return slices.DeleteFunc(last, func(b block) bool { return len(b.data) >= blockSize }), err
}

// append stores recs, which follow the stored records. It returns by how many rows the table of keys has grown.
func (w *blockWriter) append(c execer, recs []record.Record) (keyBlocks int64, err error) {
	for i := range recs {
		e, err := entryOf(&recs[i])
		if err != nil {
			return 0, err
		}
		w.keys.add(&e)
		if e.hasValue() {
			w.values.add(e.pos, recs[i].Value)
		}
	}
	keys, values := w.keys.take(), w.values.take()
	if err := w.tables.keys.replace(c, w.storedKeys, keys); err != nil {
		return 0, err
	}
	if err := w.tables.values.replace(c, w.storedValues, values); err != nil {
		return 0, err
	}
	keyBlocks = int64(len(keys) - len(w.storedKeys))
	w.storedKeys, w.storedValues = w.keys.opened(), w.values.opened()
	return keyBlocks, nil
}

// blockCounts are kept in the table meta, and change in the same transaction as the blocks.
type blockCounts struct {
	keyBlocks int64 // the rows of the table of keys, so that checkKeys notices a missing one
	slack     int64 // bytes that deletions have left unused in blocks, and that repackStep may win back
}

// remove deletes the records at the given positions, which ascend.
func remove(c execer, counts *blockCounts, gone []rowPos) error {
	drop := func(pos rowPos) bool {
		_, found := slices.BinarySearch(gone, pos)
		return found
	}
	return eachBlockOf(context.Background(), c, gone, func(t *blockTable, b block) error {
		return rewrite(c, counts, t, b, drop)
	})
}

// eachBlockOf calls fn with the blocks that hold the keys and values at the given positions, which ascend. fn may change
// its block.
func eachBlockOf(ctx context.Context, q querier, positions []rowPos, fn func(*blockTable, block) error) error {
	for _, t := range liveTables.both() {
		var done rowPos // fn has seen the records below it. The value at it may have a rest in the next block
		for _, pos := range positions {
			if pos < done {
				continue
			}
			blocks, err := t.read(ctx, q, math.MaxInt, t.selectFrom, blockID(pos), blockID(pos)+1)
			if err != nil {
				return err
			}
			for _, b := range blocks {
				if err := fn(t, b); err != nil {
					return err
				}
				done = b.last
			}
		}
	}
	return nil
}

// removeAfter deletes the records beyond pos.
func removeAfter(c execer, counts *blockCounts, pos rowPos) error {
	for _, t := range liveTables.both() {
		for {
			last, err := t.readLast(c)
			if err != nil {
				return err
			}
			if len(last) == 0 || last[0].last <= pos {
				break
			}
			if err := rewrite(c, counts, t, last[0], func(p rowPos) bool { return p > pos }); err != nil {
				return err
			}
		}
	}
	return nil
}

// rewrite stores b without the records for which drop returns true, or deletes it if none is left.
func rewrite(c execer, counts *blockCounts, t *blockTable, b block, drop func(rowPos) bool) error {
	old := []block{b}
	packed, err := t.pack(old, drop)
	if err != nil {
		return err
	}
	counts.slack = max(0, counts.slack+slackOf(packed)-slackOf(old))
	return counts.replace(c, t, old, packed)
}

// replace is t.replace, and keeps the count of blocks.
func (counts *blockCounts) replace(c execer, t *blockTable, old, packed []block) error {
	if t == liveTables.keys {
		counts.keyBlocks += int64(len(packed) - len(old))
	}
	return t.replace(c, old, packed)
}

func slackOf(blocks []block) (bytes int64) {
	for i := range blocks {
		bytes += blocks[i].slack()
	}
	return bytes
}

func pagesOf(blocks []block) (pages int) {
	for i := range blocks {
		pages += blocks[i].pages()
	}
	return pages
}
