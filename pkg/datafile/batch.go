package datafile

import "github.com/netsy-io/netsy/pkg/record"

// A Batch holds consecutive records of a file in reusable memory. It suits programs that read many records but retain
// few. The zero value is ready to use.
type Batch struct {
	// Records, with their keys and values, are valid until the batch is filled again.
	Records []record.Record

	arena arena
}

// Fill replaces the batch's contents with the next records from r. It stops at the given number of records, or once
// their keys and values total at least the given number of bytes. If r.Next returns an error, including io.EOF, Fill
// returns it and the batch holds the records read before it.
func (b *Batch) Fill(r *Reader, records, bytes int) error {
	clear(b.Records) // release large records, which are allocated outside the arena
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
