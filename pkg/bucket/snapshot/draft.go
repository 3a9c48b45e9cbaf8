package snapshot

import (
	"bufio"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"os"
	"time"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// Draft is a snapshot that a Builder has written to a local temporary file. The file is unlinked, so it disappears when the process
// exits. A Draft is not safe for concurrent use, and must be closed.
//
// The file holds only the body. The header contains the number of records, so it is built last, and prepended when the
// draft is read.
type Draft struct {
	file    *os.File // nil once a Handoff has taken it over
	buf     *bufio.Writer
	body    *datafile.BodyWriter
	written hash.Hash32 // of the file

	head   []byte // the encoded header
	header datafile.Header
	footer datafile.Footer
	info   Info
}

// draftBuffer is the size of a draft's I/O buffer. A large buffer saves system calls.
const draftBuffer = 1 << 20

// scratchWriter returns the writer for one of a Builder's temporary files.
func scratchWriter(f *os.File, keepReserve bool) io.Writer {
	if keepReserve {
		return fsutil.Steady(fsutil.KeepReserve(f))
	}
	return fsutil.Steady(f)
}

func newDraft(o BuildOptions, workers int) (*Draft, error) {
	f, err := fsutil.Scratch(o.Dir)
	if err != nil {
		return nil, fmt.Errorf("snapshot: making a temporary file: %w", err)
	}
	written := crc32.NewIEEE()
	buf := bufio.NewWriterSize(io.MultiWriter(scratchWriter(f, o.KeepReserve), written), draftBuffer)
	return &Draft{file: f, buf: buf, written: written, body: datafile.NewBodyWriter(buf, workers)}, nil
}

// finish completes the draft. Its records must be reduced up to purged.
func (d *Draft) finish(maker string, purged record.Revision) (err error) {
	defer d.body.Discard()
	d.head, d.header, d.footer, err = d.body.Close(datafile.Header{LeaderID: maker, CreatedAt: time.Now().UTC(), Purged: purged})
	if err != nil {
		return err
	}
	if err := d.buf.Flush(); err != nil {
		return err
	}
	size, err := d.file.Seek(0, io.SeekCurrent)
	d.info = infoOf(&d.header, d.footer.Last, int64(len(d.head))+size)
	return err
}

// Info describes the snapshot.
func (d *Draft) Info() Info { return d.info }

// WriteTo writes the snapshot.
func (d *Draft) WriteTo(w io.Writer) (int64, error) {
	n, err := io.Copy(w, d.reader())
	if err == nil && n != d.info.Size {
		err = fmt.Errorf("snapshot: the draft has %d bytes, %d were read", d.info.Size, n)
	}
	return n, err
}

func (d *Draft) reader() *io.SectionReader {
	return io.NewSectionReader(headed{d.head, d.file}, 0, d.info.Size)
}

// Open returns a reader of the snapshot's records, which the caller must close.
func (d *Draft) Open() (*datafile.Reader, error) { return datafile.NewReader(d.reader()) }

// Each passes the records to fn, in order. It stops at fn's first error, and returns that.
func (d *Draft) Each(fn func(*record.Record) error) error {
	r, err := d.Open()
	if err != nil {
		return fmt.Errorf("snapshot: reading a draft: %w", err)
	}
	defer r.Close()
	for {
		rec, err := r.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("snapshot: reading a draft: %w", err)
		}
		if err := fn(&rec); err != nil {
			return err
		}
	}
}

// Close removes the draft.
func (d *Draft) Close() error {
	d.body.Discard()
	if d.file == nil {
		return nil
	}
	return d.file.Close()
}

// headed is an io.ReaderAt over a header followed by a body.
type headed struct {
	head []byte
	body io.ReaderAt
}

func (h headed) ReadAt(p []byte, off int64) (n int, err error) {
	if off < int64(len(h.head)) {
		n = copy(p, h.head[off:])
		off += int64(n)
	}
	if n == len(p) {
		return n, nil
	}
	m, err := h.body.ReadAt(p[n:], off-int64(len(h.head)))
	return n + m, err
}
