package datafile

import (
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/netsy-io/netsy/pkg/record"
)

// Writer writes one file as a stream. Input that a Reader would reject fails with ErrUsage. A Writer is not safe for
// concurrent use.
type Writer struct {
	header Header
	order  order
	out    io.Writer     // where records go
	zstd   *zstd.Encoder // nil if the file is uncompressed
	count  int64
	crc    uint64
	body   []byte // reusable buffer for one record's encoding
	frame  []byte // reusable buffer for that encoding plus its length and crc
	err    error  // sticky
}

var errWriterClosed = errors.New("datafile: writer is closed")

// NewWriter writes the header to w and returns a Writer for the records. h.RecordsCount must be the number of records
// that will follow. A zero Compression means Zstd. Any error is reported by the first Write.
func NewWriter(w io.Writer, h Header) *Writer {
	if h.Compression == 0 {
		h.Compression = Zstd
	}
	fw := &Writer{header: h, order: newOrder(&h), out: w}
	if fw.err = checkNewHeader(&h); fw.err != nil {
		return fw
	}
	if _, err := w.Write(appendHeader(nil, &h)); err != nil {
		fw.err = fmt.Errorf("datafile: writing the header: %w", err)
		return fw
	}
	if h.Compression == Zstd {
		fw.zstd = newStreamEncoder(w, 1)
		fw.out = fw.zstd
	}
	return fw
}

func checkNewHeader(h *Header) error {
	err := h.validate()
	switch {
	case err != nil:
	case h.Encrypted() || h.First != 0 || h.Last != 0:
		err = corrupt(ErrPlain, "the header is that of an encrypted file; EncryptChunk and Encrypt make those")
	case h.Kind == Snapshot && h.Compression != Zstd:
		err = corrupt(ErrCompression, "snapshots are always compressed")
	case h.Tombstone():
		err = corrupt(ErrRecordMissing, "a chunk without records; EncodeTombstone makes tombstones")
	case len(appendHeader(nil, h)) > MaxHeaderSize:
		err = tooLarge(uint64(len(appendHeader(nil, h))), MaxHeaderSize)
	}
	if err != nil {
		return refuse("header", err)
	}
	return nil
}

// Write appends the next record.
func (w *Writer) Write(r *record.Record) error {
	if w.err == nil {
		w.err = w.write(r)
	}
	return w.err
}

func (w *Writer) write(r *record.Record) error {
	var err error
	w.body, w.frame, err = w.encode(w.body[:0], w.frame[:0], r)
	if err != nil {
		return err
	}
	if _, err := w.out.Write(w.frame); err != nil {
		return fmt.Errorf("datafile: writing record %d: %w", w.count, err)
	}
	return nil
}

// encode validates r, updates the count and checksum, and appends r to the frame buffer. The body buffer is scratch
// space.
func (w *Writer) encode(body, frame []byte, r *record.Record) (bodyOut, frameOut []byte, err error) {
	err = validateRecord(r)
	if err == nil && w.count == w.header.RecordsCount {
		err = corrupt(ErrRecordExtra, "the header says %d", w.header.RecordsCount)
	}
	if err == nil {
		err = w.order.add(r)
	}
	body = appendRecord(body, r)
	if err == nil && len(body)+11 > MaxRecordSize { // the crc field takes up to 11 bytes
		err = tooLarge(uint64(len(body)), MaxRecordSize)
	}
	if err != nil {
		return body, frame, refuse(place(w.count+1, w.header.RecordsCount), err)
	}
	w.count++
	crc := checksum(body)
	w.crc = extendChecksum(w.crc, body, crc)
	return body, appendChecked(frame, crc, body), nil
}

// Close writes the footer and returns it. It doesn't close the underlying writer. After an error, the file must be
// discarded.
func (w *Writer) Close() (Footer, error) {
	if w.err != nil {
		return Footer{}, w.err
	}
	f, err := w.finish()
	w.err = errWriterClosed
	if err != nil {
		w.err = err
		return Footer{}, err
	}
	return f, nil
}

func (w *Writer) finish() (Footer, error) {
	f, err := w.end()
	if err != nil {
		return Footer{}, err
	}
	if _, err := w.out.Write(appendFooter(nil, &f)); err != nil {
		return Footer{}, fmt.Errorf("datafile: writing the footer: %w", err)
	}
	if w.zstd != nil {
		if err := w.zstd.Close(); err != nil {
			return Footer{}, fmt.Errorf("datafile: ending the zstd stream: %w", err)
		}
	}
	return f, nil
}

// end checks that all records have been written, and returns the footer.
func (w *Writer) end() (Footer, error) {
	if w.count != w.header.RecordsCount {
		return Footer{}, refuse("footer", corrupt(ErrRecordMissing, "%d records were written, the header says %d", w.count, w.header.RecordsCount))
	}
	if err := w.order.end(); err != nil {
		return Footer{}, refuse("footer", err)
	}
	return Footer{RecordsCRC: w.crc, First: w.order.first, Last: w.order.last.Revision}, nil
}

func place(n, of int64) string {
	if of == unknownCount {
		return fmt.Sprintf("record %d", n)
	}
	return fmt.Sprintf("record %d of %d", n, of)
}

// EncodeTombstone returns a header-only file that keeps a slot occupied. h should be the header of the chunk being
// replaced, of which only the epoch and origin are kept. A tombstone is never encrypted.
func EncodeTombstone(h Header) ([]byte, error) {
	h.Kind, h.Compression, h.RecordsCount = Chunk, None, 0
	h.plain()
	if err := h.validate(); err != nil {
		return nil, refuse("header", err)
	}
	b := appendHeader(nil, &h)
	if len(b) > MaxHeaderSize {
		return nil, refuse("header", tooLarge(uint64(len(b)), MaxHeaderSize))
	}
	return b, nil
}
