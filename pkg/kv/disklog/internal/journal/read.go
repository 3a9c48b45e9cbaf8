package journal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/netsy-io/netsy/pkg/record"
)

// ErrGap means that revisions are missing before an intact frame, or may be missing with the whole file. That frame, or the
// database's salt, was written only after they had been synced, so no crash explains their loss.
var ErrGap = errors.New("revisions are missing")

// Read returns the frames that continue a database, in order. salt is the database's salt, and tail its last revision.
// With ErrGap, Read also returns the frames before the gap.
func Read(path string, salt Salt, tail record.Revision) ([]Frame, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: the file is absent, and may have held the last writes", ErrGap)
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	file := make([]byte, Size)
	n, err := f.ReadAt(file, 0)
	if err != nil && err != io.EOF {
		return nil, err
	}
	return continuing(framesIn(file[:n], salt), tail)
}

// framesIn returns all intact frames of a file that have the salt.
func framesIn(file []byte, salt Salt) (frames []Frame) {
	for at := 0; at < len(file); at += sectorSize {
		if f, ok := decode(file[at:], salt); ok {
			frames = append(frames, f)
		}
	}
	return frames
}

// continuing returns the frames beyond tail, in order. They must follow tail, and each other, without a gap.
func continuing(frames []Frame, tail record.Revision) ([]Frame, error) {
	frames = slices.DeleteFunc(frames, func(f Frame) bool { return f.Last <= tail })
	slices.SortFunc(frames, func(a, b Frame) int { return cmp.Compare(a.After, b.After) })
	for i, f := range frames {
		if f.After != tail {
			return frames[:i], fmt.Errorf("%w: the history ends at %d, and the next frame begins at %d", ErrGap, tail, f.After+1)
		}
		tail = f.Last
	}
	return frames, nil
}
