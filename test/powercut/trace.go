//go:build linux

package powercut

import (
	"path"
	"slices"
	"time"
)

// A Trace is everything that has happened to a disk, in order. A prefix of it is the disk after a kill -9 at that moment.
type Trace []event

type event struct {
	kind  kind
	inode inode // the file or directory that changes

	offset int64            // write: where data goes; resize: the new size
	data   []byte           // write: whole sectors, except at the end of the file
	time   time.Time        // touch
	names  map[string]inode // rename: the entries that change together; none removes an entry
	path   string           // fsync
	seed   uint64           // cut
}

type kind int

const (
	write kind = iota
	resize
	touch
	rename
	fsync
	cut
)

// An inode identifies a file or a directory. Directories have odd numbers.
type inode uint64

const (
	none inode = 0
	root inode = 1
)

func (i inode) isDir() bool { return i%2 == 1 }

// LoseAll is the seed of a cut that no unsynced change survives.
const LoseAll = 0

// Cut returns the trace followed by a power cut.
func (t Trace) Cut(seed uint64) Trace { return append(slices.Clip(t), event{kind: cut, seed: seed}) }

// Points returns the lengths, of at least from, at which to cut the trace: just before each fsync, and at the end. A cut
// between two points leaves nothing that a cut at the later point can't leave, and less was acknowledged by then.
func (t Trace) Points(from int) (points []int) {
	for i := from; i < len(t); i++ {
		if t[i].kind == fsync {
			points = append(points, i)
		}
	}
	return append(points, len(t))
}

// WithoutFsync returns the trace of a program that never syncs the paths that match a pattern.
func (t Trace) WithoutFsync(pattern string) Trace {
	t = slices.Clone(t)
	for i, e := range t {
		if match, _ := path.Match(pattern, e.path); match && e.kind == fsync {
			t[i].inode = none // the event stays, so that positions keep their meaning
		}
	}
	return t
}
