package node

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/fitness"
)

const (
	// idleDiskProbeEvery is the interval between probes of an idle disk that shows no problems.
	idleDiskProbeEvery = 2 * time.Second
	// diskHungAfter is how long a write may take before the node is no longer ready, whatever its peers' disks do.
	diskHungAfter = 10 * time.Second
)

// watchDisk times small writes to the disk until ctx ends. The database's own writes would not do: it may be idle, and
// their sizes differ between nodes.
func (n *Node) watchDisk(ctx context.Context) {
	scratch := scratchFile{dir: n.o.DataDir}
	defer scratch.close()
	probe := func() error {
		n.degradeIfHung(func() {
			n.o.BeforeDiskWrite()
			scratch.write()
		})
		return nil
	}
	probed, written, tail := time.Now(), time.Now(), n.mvcc.Tail()
	for wait.For(ctx, fitness.Disk.ProbeEvery()) == nil {
		if now := n.mvcc.Tail(); now != tail {
			written, tail = time.Now(), now
		}
		due := time.Since(probed) >= idleDiskProbeEvery
		if term, _ := n.state.current(); term != nil && n.alone() {
			// A lone node often runs on flash that wears out, and no other node could take over.
			due = due && term.Busy()
		} else {
			due = due || time.Since(written) < idleDiskProbeEvery || n.askedToProbe(fitness.Disk)
		}
		// A slow probe is repeated at once, so that a single slow write counts for no more than its duration.
		for logged := false; due && ctx.Err() == nil; probed = time.Now() {
			due = n.vitals.disk.Probe(probe)
			if r := n.vitals.disk.Read(); due && !logged && fitness.Disk.Lasting(r) {
				logged = true
				n.log.Warn("the local disk is slow", "event", logevent.DiskSlow, "data_dir", n.o.DataDir, "fsync", time.Duration(r.WorstNanos))
			}
		}
	}
}

// watchTransactions notices a transaction that hangs while the rest of the disk works, until ctx ends.
func (n *Node) watchTransactions(ctx context.Context) {
	for wait.For(ctx, idleDiskProbeEvery) == nil {
		n.degradeIfHung(n.mvcc.AwaitWrite)
	}
}

// degradeIfHung calls write, and degrades the node if that takes diskHungAfter. A disk that hangs returns no error.
func (n *Node) degradeIfHung(write func()) {
	alarm := time.AfterFunc(diskHungAfter, func() {
		reason := fmt.Sprintf("the disk of %s hangs: a write has not finished in %v", n.o.DataDir, diskHungAfter)
		n.state.degrade(degradation{disk, reason}) // first, because the log may be on the same disk
		n.log.Error("the local disk hangs; staying out of elections until it works", "event", logevent.StoreDegraded, "error", reason)
	})
	defer alarm.Stop()
	write()
}

// scratchFile is an unlinked file for test writes to the disk.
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
