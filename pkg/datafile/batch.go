package datafile

import "github.com/netsy-io/netsy/pkg/record"

// A Batch holds consecutive records of a file in memory that it uses again, for programs that read much and keep
// little. The zero value is ready.
type Batch struct {
	// Records, with their keys and values, are valid until the batch is filled again.
	Records []record.Record

	arena arena
}

// Fill replaces the batch's records by the next ones of r. It stops when it has the given number of records, or at least
// the given bytes of keys and values. An error, also io.EOF, is what r.Next returned after the last of the records.
func (b *Batch) Fill(r *Reader, records, bytes int) error {
	clear(b.Records) // large records lie outside the arena
	b.Records = b.Records[:0]
	b.arena.reset()
	r.arena = &b.arena
	defer func() { r.arena = nil }()
	for size := 0; len(b.Records) < records && size < bytes; {
		rec, err := r.Next()
		if err != nil {
			return err
		}
		b.Records, size = append(b.Records, rec), size+rec.Size()
	}
	return nil
}
