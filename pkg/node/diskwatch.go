package node

import (
	"context"
	"os"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/base/sleep"
)

const (
	diskProbeEvery = 2 * time.Second
	// After diskStalledAfter the cluster stops depending on the disk: a Primary commits through the object log, and a
	// replica falls silent, so that it loses its vote.
	diskStalledAfter = 2 * time.Second
	// After diskHungAfter the node is degraded, so the elector replaces it as Primary if another node can lead.
	diskHungAfter = 10 * time.Second
)

// diskWatch notices a disk that hangs, which returns no error. It times small writes of its own, because the database
// may be idle.
type diskWatch struct {
	began     atomic.Pointer[time.Time] // of the write that is under way, or nil
	lastStall atomic.Pointer[time.Time] // when the last stalled write ended, or nil
}

// run calls write regularly until ctx ends. It calls hung for each write that takes diskHungAfter.
func (w *diskWatch) run(ctx context.Context, write, hung func()) {
	for sleep.For(ctx, diskProbeEvery) == nil {
		w.began.Store(new(time.Now()))
		alarm := time.AfterFunc(diskHungAfter, hung)
		write()
		alarm.Stop()
		if w.stalled() {
			w.lastStall.Store(new(time.Now()))
		}
		w.began.Store(nil)
	}
}

// stalled reports whether a write has been waiting for the disk for diskStalledAfter.
func (w *diskWatch) stalled() bool {
	began := w.began.Load()
	return began != nil && time.Since(*began) >= diskStalledAfter
}

// stalledLately is like stalled, but stays true between the writes to a disk that stalls again and again.
func (w *diskWatch) stalledLately() bool {
	if w.stalled() {
		return true
	}
	last := w.lastStall.Load()
	return last != nil && time.Since(*last) < 3*diskProbeEvery
}

// scratchFile is a file without a name in a directory, for writes that test the disk.
type scratchFile struct {
	dir  string
	file *os.File // nil until it could be created
}

// write makes one byte durable. It ignores errors: the database reports a disk that fails.
func (s *scratchFile) write() {
	if s.file == nil {
		f, err := fsutil.Scratch(s.dir)
		if err != nil {
			return
		}
		s.file = f
	}
	if _, err := s.file.WriteAt([]byte{0}, 0); err == nil {
		_ = s.file.Sync()
	}
}

func (s *scratchFile) close() {
	if s.file != nil {
		_ = s.file.Close()
	}
}
