package datafile

import (
	"io"
	"math"

	"github.com/netsy-io/netsy/pkg/record"
)

// unknownCount and unknownEpoch are placeholders for header fields that are known only at Close.
const (
	unknownCount = math.MaxInt64
	unknownEpoch = record.Epoch(math.MaxInt64)
)

// BodyWriter streams the body of a snapshot whose header isn't known in advance. Close returns the header, which the
// caller must put before the body. Input that a Reader would reject fails with ErrUsage. A BodyWriter is not safe for
// concurrent use.
type BodyWriter struct{ w Writer }

// NewBodyWriter returns a BodyWriter that writes to w, and compresses in the given number of goroutines, each of which
// takes up to 50 MiB. The caller must call Discard when it is done, also after a failed Close.
func NewBodyWriter(w io.Writer, workers int) *BodyWriter {
	h := Header{Kind: Snapshot, Compression: Zstd, RecordsCount: unknownCount, Epoch: unknownEpoch}
	z := newStreamEncoder(w, workers)
	return &BodyWriter{Writer{header: h, order: newOrder(&h), out: z, zstd: z}}
}

// Discard waits for the BodyWriter's goroutines, and releases its memory. Later writes fail.
func (b *BodyWriter) Discard() {
	if b.w.zstd != nil {
		b.w.zstd.Reset(nil)
	}
	b.w = Writer{err: errWriterClosed}
}

// Write appends the next record.
func (b *BodyWriter) Write(r *record.Record) error { return b.w.Write(r) }

// Written returns the number of records written so far, and the position of the last one.
func (b *BodyWriter) Written() (n int64, last record.Pos) { return b.w.count, b.w.order.last }

// Close finishes the body. It fills in the fields of h that follow from the records (Kind, Compression, RecordsCount
// and Epoch), and returns the encoded header, the completed header and the footer. The file is always unencrypted,
// regardless of h; use Encrypt to encrypt it. Close doesn't close the underlying writer. After an error, the body must
// be discarded.
func (b *BodyWriter) Close(h Header) (head []byte, full Header, f Footer, err error) {
	h.Kind, h.Compression, h.RecordsCount, h.Epoch = Snapshot, Zstd, b.w.count, b.w.order.last.Epoch
	h.plain()
	if b.w.err == nil {
		b.w.err = checkNewHeader(&h)
	}
	b.w.header, b.w.order.header, b.w.order.purged = h, h.Epoch, h.Purged
	if f, err = b.w.Close(); err != nil {
		return nil, Header{}, Footer{}, err
	}
	return appendHeader(nil, &h), h, f, nil
}
