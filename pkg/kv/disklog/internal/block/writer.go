package block

import (
	"slices"

	"github.com/netsy-io/netsy/pkg/base/compress"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/record"
)

// RecordPacker packs records into blocks of both kinds.
type RecordPacker struct {
	Keys    KeyPacker
	Values  ValuePacker
	scratch []byte // reused to compress values
}

// add packs r, and returns the size of its key and its stored value.
func (p *RecordPacker) add(r *record.Record) (bytes int, err error) {
	p.scratch, _ = compress.Append(p.scratch[:0], r.Value)
	return p.AddCompressed(r, p.scratch)
}

// AddCompressed is like add, given what compress.Append has made of r's value, which may be nothing.
func (p *RecordPacker) AddCompressed(r *record.Record, compressed []byte) (bytes int, err error) {
	e, err := EntryOf(r)
	if err != nil {
		return 0, err
	}
	if e.hasValue() {
		f := fragment{pos: e.Pos, bytes: r.Value, compressed: len(compressed) > 0}
		if f.compressed {
			f.bytes, e.saved = compressed, e.Size-len(compressed)
		}
		p.Values.add(f)
	}
	p.Keys.add(&e)
	return r.Size() - e.saved, nil
}

// Writer appends records to a history. It keeps the last block of each table in memory, so it must be discarded
// after an error or a rollback, and when something else has changed the tables.
type Writer struct {
	tables Tables
	RecordPacker

	storedKeys, storedValues []Block // the stored version of each open block, if any
}

// NewWriter returns a writer that continues to fill the last blocks of t.
func NewWriter(q sqlfile.Querier, t Tables) (w *Writer, err error) {
	w = &Writer{tables: t}
	if w.storedKeys, err = openBlock(q, t.Keys); err != nil {
		return nil, err
	}
	if w.storedValues, err = openBlock(q, t.Values); err != nil {
		return nil, err
	}
	if len(w.storedValues) > 0 {
		w.Values.open = w.storedValues[0]
	}
	if len(w.storedKeys) > 0 {
		err = w.Keys.resume(w.storedKeys[0])
	}
	return w, err
}

// openBlock returns the last block of t if it has room.
func openBlock(q sqlfile.Querier, t *Table) ([]Block, error) {
	last, err := t.readLast(q)
	return slices.DeleteFunc(last, func(b Block) bool { return len(b.Data) >= Size }), err
}

// Append stores recs, which follow the stored records, and adds the new blocks to counts.
// It returns the size of their keys and stored values.
func (w *Writer) Append(c sqlfile.Execer, counts *Counts, recs []record.Record) (bytes int, _ error) {
	for i := range recs {
		n, err := w.add(&recs[i])
		if err != nil {
			return 0, err
		}
		bytes += n
	}
	keys, values := w.Keys.take(), w.Values.take()
	if err := w.tables.Keys.Replace(c, w.storedKeys, keys); err != nil {
		return 0, err
	}
	if err := w.tables.Values.Replace(c, w.storedValues, values); err != nil {
		return 0, err
	}
	counts.ReplacedKeys(w.storedKeys, keys)
	w.storedKeys, w.storedValues = w.Keys.Opened(), w.Values.Opened()
	return bytes, nil
}

// SpaceOf estimates the space that r takes in the file.
func SpaceOf(r *record.Record) int { return r.Size() + 100 }
