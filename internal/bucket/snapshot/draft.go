package snapshot

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// Draft is an unpublished snapshot in a local temporary file. The file is unlinked, so it disappears when the process
// exits. A Draft is not safe for concurrent use, and must be closed.
//
// The file holds only the body. The header contains the number of records, so it is built last, and prepended when the
// draft is read.
type Draft struct {
	file *os.File
	buf  *bufio.Writer
	body *datafile.BodyWriter

	head     []byte // the encoded header; nil until Finish succeeds
	header   datafile.Header
	footer   datafile.Footer
	info     Info
	finished bool
}

var errUnfinished = errors.New("snapshot: the draft is not finished")

// draftBuffer is the size of a draft's I/O buffer. A large buffer saves system calls.
const draftBuffer = 1 << 20

// NewDraft starts a draft in dir, or in os.TempDir() if dir is empty. The directory needs room for the whole snapshot.
func NewDraft(dir string) (*Draft, error) {
	f, err := fsutil.Scratch(dir)
	if err != nil {
		return nil, fmt.Errorf("snapshot: making a temporary file: %w", err)
	}
	buf := bufio.NewWriterSize(fsutil.Steady(f), draftBuffer)
	return &Draft{file: f, buf: buf, body: datafile.NewBodyWriter(buf)}, nil
}

// Write appends r, and does not retain it. It returns datafile.ErrUsage for a record that readers would reject.
func (d *Draft) Write(r *record.Record) error { return d.body.Write(r) }

// Finish completes the draft. It takes LeaderID, CreatedAt and Purged from h, and derives the rest of the header from
// the records. The records must be reduced to the state at Purged, or be the full history if Purged is 0.
func (d *Draft) Finish(h datafile.Header) (Info, error) {
	if d.finished {
		return Info{}, errors.New("snapshot: the draft is already finished")
	}
	d.finished = true
	head, full, footer, err := d.body.Close(h)
	if err != nil {
		return Info{}, fmt.Errorf("snapshot: finishing a draft: %w", err)
	}
	if err := d.buf.Flush(); err != nil {
		return Info{}, fmt.Errorf("snapshot: finishing a draft: %w", err)
	}
	size, err := d.file.Seek(0, io.SeekCurrent)
	if err != nil {
		return Info{}, fmt.Errorf("snapshot: finishing a draft: %w", err)
	}
	d.head, d.header, d.footer = head, full, footer
	d.info = infoOf(&full, footer.Last, int64(len(head))+size)
	return d.info, nil
}

// Info describes a finished draft.
func (d *Draft) Info() Info { return d.info }

// WriteTo writes the finished snapshot.
func (d *Draft) WriteTo(w io.Writer) (int64, error) {
	body, err := d.reader()
	if err != nil {
		return 0, err
	}
	n, err := io.Copy(w, body)
	if err == nil && n != d.info.Size {
		err = fmt.Errorf("snapshot: the draft has %d bytes, %d were read", d.info.Size, n)
	}
	return n, err
}

// reader reads the finished snapshot from its beginning.
func (d *Draft) reader() (*io.SectionReader, error) {
	if d.head == nil {
		return nil, errUnfinished
	}
	return io.NewSectionReader(headed{d.head, d.file}, 0, d.info.Size), nil
}

// Close removes the draft.
func (d *Draft) Close() error {
	d.head, d.finished = nil, true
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
