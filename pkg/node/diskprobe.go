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
	// diskHungAfter is how long a write may take before the node is no longer ready, even if its peers' disks are just
	// as slow.
	diskHungAfter = 10 * time.Second
)

// watchDisk measures the latency of small writes to the disk until ctx ends. The database's own writes are unsuitable
// for this, because the database may be idle and the sizes of its writes differ between nodes.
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
			// Probe a lone node's disk only while writes are waiting for it. Such a node often runs on flash storage
			// that wears out, and no other node could take over anyway.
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

// degradeIfHung calls the given function, and degrades the node if the call takes longer than diskHungAfter. A timer is
// needed because a disk that hangs returns no error.
func (n *Node) degradeIfHung(write func()) {
	alarm := time.AfterFunc(diskHungAfter, func() {
		reason := fmt.Sprintf("the disk of %s hangs: a write has not finished in %v", n.o.DataDir, diskHungAfter)
		n.state.degrade(degradation{disk, reason}) // degrade before logging, because the log may be on the same disk
		n.log.Error("the local disk hangs; staying out of elections until it works", "event", logevent.StoreDegraded, "error", reason)
	})
	defer alarm.Stop()
	write()
}

// scratchFile is an unlinked file for test writes to the disk.
type scratchFile struct {
	dir  string
	file *os.File // nil until the file has been created successfully
}

// write writes one byte to the file and syncs it. It ignores errors, because the database will report a failing disk.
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
