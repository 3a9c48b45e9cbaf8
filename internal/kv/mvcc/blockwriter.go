package mvcc

import (
	"context"
	"slices"

	"github.com/netsy-io/netsy/internal/base/compress"
	"github.com/netsy-io/netsy/pkg/record"
)

// recordPacker packs records into blocks of both kinds.
type recordPacker struct {
	keys    keyPacker
	values  valuePacker
	scratch []byte // reused to compress values
}

// add packs r, and returns the size of its key and its stored value.
func (p *recordPacker) add(r *record.Record) (bytes int, err error) {
	p.scratch, _ = compress.Append(p.scratch[:0], r.Value)
	return p.addCompressed(r, p.scratch)
}

// addCompressed is like add, given what compress.Append has made of r's value, which may be nothing.
func (p *recordPacker) addCompressed(r *record.Record, compressed []byte) (bytes int, err error) {
	e, err := entryOf(r)
	if err != nil {
		return 0, err
	}
	if e.hasValue() {
		f := fragment{pos: e.pos, bytes: r.Value, compressed: len(compressed) > 0}
		if f.compressed {
			f.bytes, e.saved = compressed, e.size-len(compressed)
		}
		p.values.add(f)
	}
	p.keys.add(&e)
	return r.Size() - e.saved, nil
}

// blockWriter appends records to a history. It keeps the last block of each table in memory, so it must be discarded
// after an error or a rollback, and when something else has changed the tables.
type blockWriter struct {
	tables tables
	recordPacker

	storedKeys, storedValues []block // the stored version of each open block, if any
}

// newBlockWriter returns a writer that continues to fill the last blocks of t.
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

// append stores recs, which follow the stored records, and adds the new blocks to counts.
// It returns the size of their keys and stored values.
func (w *blockWriter) append(c execer, counts *blockCounts, recs []record.Record) (bytes int, _ error) {
	for i := range recs {
		n, err := w.add(&recs[i])
		if err != nil {
			return 0, err
		}
		bytes += n
	}
	keys, values := w.keys.take(), w.values.take()
	if err := w.tables.keys.replace(c, w.storedKeys, keys); err != nil {
		return 0, err
	}
	if err := w.tables.values.replace(c, w.storedValues, values); err != nil {
		return 0, err
	}
	counts.replacedKeys(w.storedKeys, keys)
	w.storedKeys, w.storedValues = w.keys.opened(), w.values.opened()
	return bytes, nil
}

// blockCounts are kept in the table meta, and change in the same transaction as the blocks.
type blockCounts struct {
	keyBlocks int64 // number of rows in the key table, which lets checkKeys detect a missing block
	slack     int64 // bytes of dead values, which a sweep can reclaim

	epochBlocks, leaseBlocks int64 // expected rows in the two indexes, which have no checksums
}

// of returns the count of the blocks with records of one kind.
func (counts *blockCounts) of(kind recordKinds) *int64 {
	if kind == epochStarts {
		return &counts.epochBlocks
	}
	return &counts.leaseBlocks
}

// replacedKeys updates the counts after the old key blocks were replaced with the packed ones.
func (counts *blockCounts) replacedKeys(old, packed []block) {
	counts.keyBlocks += int64(len(packed) - len(old))
	for _, kind := range indexedKinds {
		*counts.of(kind) += kind.countIn(packed) - kind.countIn(old)
	}
}

// among returns a membership test for positions, which must be sorted.
func among(positions []rowPos) func(rowPos) bool {
	return func(pos rowPos) bool {
		_, found := slices.BinarySearch(positions, pos)
		return found
	}
}

// removeKeys deletes the key entries at the sorted positions in the slice gone, and counts their values as dead. It
// returns the number of positions that it has processed. It stops early after about purgeBlocks blocks, but never in
// the middle of a revision that is newer than the purged revision.
func removeKeys(c execer, counts *blockCounts, gone []rowPos, purged record.Revision) (done int, err error) {
	runs, done, err := keyBlocksOf(c, gone, purged)
	if err != nil {
		return 0, err
	}
	gone = gone[:done]
	for _, old := range runs {
		packed, err := packEntries(old, func(e *entry) bool {
			for len(gone) > 0 && gone[0] < e.pos {
				gone = gone[1:]
			}
			drop := len(gone) > 0 && gone[0] == e.pos
			if drop && e.hasValue() {
				counts.slack += valueSpace(e.size - e.saved)
			}
			return drop
		})
		if err == nil {
			err = counts.replace(c, liveTables.keys, old, packed)
		}
		if err != nil {
			return 0, err
		}
	}
	return done, nil
}

// keyBlocksOf reads the blocks that one call of removeKeys will rewrite. They contain positions[:n]. The blocks are
// grouped into runs of consecutive blocks, because a run can be repacked into fewer blocks.
func keyBlocksOf(q querier, positions []rowPos, purged record.Revision) (runs [][]block, n int, err error) {
	c := blockCursor{ctx: context.Background(), q: q, table: liveTables.keys}
	defer c.close()
	var (
		blocks  int
		covered rowPos // last position of the blocks collected so far; the cursor is on the next block
	)
	for i, pos := range positions {
		if rev := pos.revision(); blocks >= purgeBlocks && (rev <= purged || rev != positions[i-1].revision()) {
			return runs, i, nil
		}
		if pos <= covered {
			continue
		}
		if !c.valid || pos > c.block.last {
			if err := c.seek(pos); err != nil || !c.valid {
				return runs, len(positions), err
			}
			runs = append(runs, nil)
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], c.block)
		blocks, covered = blocks+1, c.block.last
		if err := c.next(); err != nil {
			return nil, 0, err
		}
		if !c.valid {
			covered = lastOf(maxRevision)
		}
	}
	return runs, len(positions), nil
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
	return counts.replace(c, t, old, packed)
}

// replace calls t.replace and updates the counts.
func (counts *blockCounts) replace(c execer, t *blockTable, old, packed []block) error {
	if t == liveTables.keys {
		counts.replacedKeys(old, packed)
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
