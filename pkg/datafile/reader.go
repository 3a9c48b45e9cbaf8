package datafile

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/netsy-io/netsy/pkg/record"
)

// bufferSize is the number of bytes that a Reader requests from its source at a time.
const bufferSize = segmentSize

// Reader reads and verifies one file as a stream. It is not safe for concurrent use. A caller that stops before Next
// returns an error must call Close.
type Reader struct {
	header Header
	order  order
	src    *bufio.Reader // the file; if it is encrypted, its decrypted body
	body   *bufio.Reader // the decompressed body; the same as src if the file is uncompressed
	zstd   *zstd.Decoder // nil if the file is uncompressed, or after release
	pooled bool          // the zstd decoder came from the pool
	frame  *frameReader
	arena  *arena // set by a ChunkDecoder or Batch; if nil, each message is allocated separately
	leader string // the previous record's LeaderID, reused to avoid an allocation
	count  int64
	crc    uint64
	budget int64 // remaining limit on the total size of the records, in bytes
	footer Footer
	err    error // sticky; io.EOF once everything is verified

	encryptedFrom record.Revision // a plain file must end before this revision; 0 means no limit
}

// NewReader reads and verifies the header. For an encrypted file it returns a *KeyError.
func NewReader(r io.Reader) (*Reader, error) { return NewReaderWithKeys(r, nil) }

// NewReaderWithKeys is like NewReader, but also accepts encrypted files, whose records are authenticated before Next
// returns them. For an encrypted file, it returns a *KeyError if keys is nil or lacks the file's key.
func NewReaderWithKeys(r io.Reader, keys Keys) (*Reader, error) {
	return newReader(r, keys, bufferSize)
}

// newReader returns a Reader with the given buffer size, which must be either bufferSize or at least the size of the
// file.
func newReader(src io.Reader, keys Keys, buffer int) (*Reader, error) {
	r := &Reader{src: bufio.NewReaderSize(src, buffer+lookahead), budget: math.MaxInt64}
	r.body = r.src
	msg, err := r.message(MaxHeaderSize)
	if err != nil {
		return nil, at("header", err)
	}
	var e envelope
	if r.header, e, err = parseHeader(msg); err != nil {
		return nil, at("header", err)
	}
	if r.header.Encrypted() {
		c, err := e.open(r.header.KeyID, keys)
		if err != nil {
			return nil, err
		}
		// A small buffer is enough, because the decrypter has its own and larger reads bypass this one.
		r.src = bufio.NewReaderSize(&decrypter{src: r.src, cipher: c}, min(buffer, 4<<10))
		r.body = r.src
	} else if keys != nil {
		r.encryptedFrom = keys.EncryptedFrom()
	}
	r.order, r.leader = newOrder(&r.header), r.header.LeaderID
	if r.header.Compression == Zstd {
		r.frame = &frameReader{src: r.src}
		r.zstd, r.pooled = takeDecoder(r.header.Kind)
		if err := r.zstd.Reset(r.frame); err != nil {
			return nil, at("header", r.readError(err))
		}
		r.body = bufio.NewReaderSize(r.zstd, bufferSize)
	}
	return r, nil
}

// Header returns the file's verified header.
func (r *Reader) Header() Header { return r.header }

// Footer returns the verified footer, once Next has returned io.EOF. A tombstone has
// none: its footer is zero.
func (r *Reader) Footer() Footer { return r.footer }

// Next returns the next record, whose key and value the caller may retain. It returns io.EOF once the whole file has
// been read and verified. Until then, the caller must not assume that the records are complete.
func (r *Reader) Next() (record.Record, error) {
	if r.err != nil {
		return record.Record{}, r.err
	}
	rec, err := r.next()
	if err != nil {
		r.err = err
		r.release()
	}
	return rec, err
}

func (r *Reader) next() (record.Record, error) {
	if r.count < r.header.RecordsCount {
		rec, err := r.record()
		if err != nil {
			return rec, at(place(r.count+1, r.header.RecordsCount), err)
		}
		r.count++
		return rec, nil
	}
	if !r.header.Tombstone() {
		if err := r.readFooter(); err != nil {
			return record.Record{}, at("footer", err)
		}
	}
	if err := r.atEnd(); err != nil {
		return record.Record{}, at("end of file", err)
	}
	return record.Record{}, io.EOF
}

func (r *Reader) record() (record.Record, error) {
	rec, err := r.decodeRecord()
	if err != nil {
		return rec, err
	}
	if err := checkPlainRevision(rec.Revision, r.encryptedFrom); err != nil {
		return record.Record{}, err
	}
	if err := r.order.add(&rec); err != nil {
		return record.Record{}, r.missingOrReordered(&rec, err)
	}
	return rec, nil
}

func (r *Reader) decodeRecord() (record.Record, error) {
	msg, err := r.message(MaxRecordSize)
	if err != nil {
		return record.Record{}, err
	}
	crc, body, err := cutChecksum(msg)
	if err == nil {
		err = verifyChecksum(crc, body)
	}
	if err != nil {
		if _, footerErr := parseFooter(msg); footerErr == nil {
			err = corrupt(ErrRecordMissing, "found the footer instead of this record")
		}
		return record.Record{}, err
	}
	rec, err := parseRecord(body, r.leader)
	if err != nil {
		return record.Record{}, err
	}
	r.crc, r.leader = extendChecksum(r.crc, body, crc), rec.LeaderID
	return rec, nil
}

// checkedRecord verifies a record message's crc, and returns the rest of the message.
func checkedRecord(msg []byte) (body []byte, err error) {
	crc, body, err := cutChecksum(msg)
	if err != nil {
		return nil, err
	}
	return body, verifyChecksum(crc, body)
}

// missingOrReordered distinguishes a missing record from reordered ones, since both first appear as a gap. It reads
// ahead to see whether the missing record comes later, which is harmless because the file has already been rejected.
func (r *Reader) missingOrReordered(early *record.Record, gap error) error {
	if !errors.Is(gap, ErrRecordMissing) {
		return gap
	}
	for n := r.count + 1; n < r.header.RecordsCount; n++ {
		rec, err := r.decodeRecord()
		if err != nil {
			return gap
		}
		if rec.Place().Less(early.Place()) {
			return corrupt(ErrRecordReordered, "%v comes after %v", rec.Place(), early.Place())
		}
	}
	return gap
}

func (r *Reader) readFooter() error {
	msg, err := r.message(MaxRecordSize) // allow for an extra record, so that it can be diagnosed
	if err != nil {
		return err
	}
	f, err := parseFooter(msg)
	if err != nil {
		return r.extraRecord(msg, err)
	}
	want := Footer{RecordsCRC: r.crc, First: r.order.first, Last: r.order.last.Revision}
	if f != want {
		return corrupt(ErrFooter, "it says %+v, the records %+v", f, want)
	}
	if h := &r.header; h.Encrypted() && (h.First != f.First || h.Last != f.Last) {
		return corrupt(ErrFooter, "the header says revisions %d to %d, the records %d to %d", h.First, h.Last, f.First, f.Last)
	}
	r.footer = f
	return r.order.end()
}

// extraRecord returns a more specific error than err if the message in the footer's position is a record.
func (r *Reader) extraRecord(msg []byte, err error) error {
	body, bodyErr := checkedRecord(msg)
	if bodyErr != nil {
		return err
	}
	rec, bodyErr := parseRecord(body, "")
	switch {
	case bodyErr != nil:
		return err
	case rec.Place() == r.order.place():
		return corrupt(ErrRecordDuplicated, "%v appears twice", rec.Place())
	default:
		return corrupt(ErrRecordExtra, "%v comes after %d records", rec.Place(), r.count)
	}
}

// atEnd checks for trailing bytes, both inside and after the compressed stream.
func (r *Reader) atEnd() error {
	for _, b := range [...]*bufio.Reader{r.body, r.src} {
		_, err := b.ReadByte()
		switch {
		case err == nil:
			return corrupt(ErrTrailing, "the file should end here")
		case err != io.EOF:
			return r.readError(err)
		}
	}
	return nil
}

// message reads one length-delimited message into the arena or a new allocation.
func (r *Reader) message(limit uint64) ([]byte, error) {
	size, err := readLength(r.body)
	if err == io.EOF {
		return nil, corrupt(ErrTruncated, "the file ends before it")
	}
	if err != nil {
		return nil, r.readError(err)
	}
	if size > limit {
		return nil, tooLarge(size, limit)
	}
	if r.budget -= int64(size); r.budget < 0 {
		return nil, corrupt(ErrTooLarge, "the chunk's records have more than %d bytes", MaxChunkSize)
	}
	var msg []byte
	if r.arena != nil && size <= maxArenaItem {
		msg = r.arena.take(int(size))
		_, err = io.ReadFull(r.body, msg)
	} else {
		msg, err = readExactly(r.body, int(size))
	}
	if err != nil {
		return nil, r.readError(err)
	}
	return msg, nil
}

// readExactly reads the given number of bytes. Because that number is untrusted, it allocates at most 64 KiB up front
// and grows the buffer as data arrives.
func readExactly(src io.Reader, size int) ([]byte, error) {
	buf := make([]byte, min(size, bufferSize))
	for n := 0; ; {
		m, err := io.ReadFull(src, buf[n:])
		if n += m; n == size {
			return buf, nil
		}
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return nil, err
		}
		more := min(n, size-n)
		buf = slices.Grow(buf, more)[:n+more]
	}
}

// readError distinguishes corruption from an I/O error in the source.
func (r *Reader) readError(err error) error {
	if r.frame != nil && r.frame.err != nil && r.frame.err != io.EOF {
		err = r.frame.err // the decoder may have wrapped or replaced the original error
	}
	var f *fault
	switch {
	case errors.As(err, &f):
		return err
	case err == io.ErrUnexpectedEOF: // a source wraps it if its connection has ended, and not the file
		return corrupt(ErrTruncated, "the file ends within it")
	case r.frame != nil && (r.frame.err == nil || r.frame.err == io.EOF):
		return corrupt(ErrZstd, "%w", err)
	default:
		return fmt.Errorf("reading: %w", err)
	}
}

// Close releases the Reader's resources, after which Next fails. It doesn't close the underlying reader.
func (r *Reader) Close() {
	if r.err == nil {
		r.err = errors.New("datafile: reader is closed")
	}
	r.release()
}

// release returns the decoder to the pool, or closes it. No reads may follow.
func (r *Reader) release() {
	if r.zstd == nil {
		return
	}
	if r.pooled && r.zstd.Reset(nil) == nil {
		decoders <- r.zstd
	} else {
		r.zstd.Close()
	}
	r.zstd = nil
	r.body = r.src
}
