package journal

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"unsafe"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/record"
)

// ErrRefused means that Append has stored nothing, and that the database must take the batch itself.
var ErrRefused = errors.New("journal: the frame is refused")

// pageSize is the alignment of frames that go through the kernel's cache, which writes whole pages.
const pageSize = 4096

// File is what a Writer needs of its file.
type File interface {
	WriteAt(b []byte, offset int64) (int, error)
	// Sync makes all earlier writes durable.
	Sync() error
	Close() error
}

// A Writer appends frames to a journal. It is not safe for concurrent use.
type Writer struct {
	File File // tests wrap it to inject faults

	align  int    // divides the offset and the length of every write
	buffer []byte // its address is aligned too
	ring   ring
	salt   Salt
	begun  bool
}

// Open opens or creates the journal at path, and makes its name and its frames durable: a killed process may have left a
// frame unsynced, on which the next one will rely. On a full disk the file stays short, or isn't created, and refuses frames.
func Open(path string) (_ *Writer, err error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if fsutil.IsFull(err) {
		return &Writer{}, nil
	}
	if err != nil {
		return nil, err
	}
	size, err := allocate(f)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	w := &Writer{File: dataFile{f}, align: pageSize, ring: ring{size: size}}
	if align, direct := bypassCache(f); direct {
		w.align = max(align, sectorSize)
	}
	w.buffer = alignedBuffer(w.padded(maxEncoded), w.align)
	return w, nil
}

// allocate durably gives f its full size, if the disk has room, and returns the size that f then has.
func allocate(f *os.File) (size int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	if err := fsutil.Lengthen(f, info.Size(), Size); err != nil {
		return 0, err
	}
	if err := errors.Join(f.Sync(), fsutil.SyncDir(filepath.Dir(f.Name()))); err != nil {
		return 0, err
	}
	if info, err = f.Stat(); err != nil {
		return 0, err
	}
	return min(info.Size(), Size), nil
}

func alignedBuffer(size, align int) []byte {
	b := make([]byte, size+align)
	skip := int(-uintptr(unsafe.Pointer(&b[0])) % uintptr(align))
	return b[skip : skip+size]
}

func (w *Writer) padded(length int) int { return (length + w.align - 1) / w.align * w.align }

// NewSalt returns a salt that no client can know, so that no value can pass for a frame. Go seeds its generator, ChaCha8,
// from the operating system. A Writer without a file returns NoSalt, or the next start would take that file for lost.
func (w *Writer) NewSalt() Salt {
	if w.File == nil {
		return NoSalt
	}
	return Salt(rand.Uint64())
}

// Begin gives up all frames, and marks the next ones with a new salt. The database must have stored that salt, and the
// revisions of all frames. Until then, and after NoSalt, Append refuses every frame.
func (w *Writer) Begin(salt Salt) {
	w.salt, w.begun, w.ring.needed = salt, salt != NoSalt, nil
}

// Begun reports whether the Writer has a salt.
func (w *Writer) Begun() bool { return w.begun }

// Append makes f durable. folded is the last revision that is durable in the database, so its frames may be overwritten.
// After an error other than ErrRefused the frame may or may not be stored, and the Writer must not be used again.
func (w *Writer) Append(f Frame, folded record.Revision) error {
	if !w.begun || w.ring.size == 0 || len(f.Data) > MaxData {
		return ErrRefused
	}
	length := f.encode(w.buffer, w.salt)
	b := w.buffer[:w.padded(length)]
	clear(b[length:])
	w.ring.release(folded)
	at, ok := w.ring.take(int64(len(b)), f.Last)
	if !ok {
		return ErrRefused
	}
	switch written, err := w.File.WriteAt(b, at); {
	case fsutil.IsFull(err) && written < length: // a file system that copies on write needs room even to overwrite
		w.begun = false
		return ErrRefused
	case err != nil:
		return err
	}
	return w.File.Sync()
}

// HalfFull reports whether the database should take the frames now, so that appends can go on meanwhile.
func (w *Writer) HalfFull() bool { return w.ring.used() >= w.ring.size/2 }

// Close closes the file. Its frames stay.
func (w *Writer) Close() error {
	if w.File == nil {
		return nil
	}
	return w.File.Close()
}
