package block

import (
	"github.com/netsy-io/netsy/pkg/record"
)

// A Batch is consecutive records outside the tables. Each is encoded as in a block of keys, and followed by its value.
type Batch []byte

// NewBatch encodes recs. It fails as EntryOf does.
func NewBatch(recs []record.Record) (Batch, error) {
	const usualEntry = 32 // without its key
	size := len(recs[0].LeaderID)
	for i := range recs {
		size += recs[i].Size() + usualEntry
	}
	b, prev := make(Batch, 0, size), Entry{}
	for i := range recs {
		e, err := EntryOf(&recs[i])
		if err != nil {
			return nil, err
		}
		b, prev = append(appendEntry(b, &prev, &e), recs[i].Value...), e
	}
	return b, nil
}

// AppendRecords appends the records of b to recs. Their values share b's memory.
func (b Batch) AppendRecords(recs []record.Record) ([]record.Record, error) {
	var e Entry
	d := decoder{rest: b}
	for d.nextEntry(&e) {
		recs = append(recs, *e.record(d.bytes(uint64(e.Size))))
	}
	if d.failed {
		return nil, &DamageError{Near: e.Pos, What: "a batch of records is malformed"}
	}
	return recs, nil
}
