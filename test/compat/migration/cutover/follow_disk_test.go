//go:build linux

package cutover

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

const (
	diskSize    = 128 << 20
	diskReserve = diskSize / 8
)

// sharedDisk is a small file system for a follower's --dir, which other programs fill too.
type sharedDisk struct {
	*world
	path      string
	leastFree atomic.Int64
}

func (w *world) mountSharedDisk() *sharedDisk {
	d := &sharedDisk{world: w, path: filepath.Join(w.dir, "disk")}
	w.must(os.Mkdir(d.path, 0o700))
	if err := unix.Mount("netsy-follower", d.path, "tmpfs", 0, fmt.Sprint("size=", diskSize)); err != nil {
		tools.Unable(w, "no file system of its own for --dir: mount: %v", err)
	}
	w.Cleanup(func() { w.must(unix.Unmount(d.path, unix.MNT_DETACH)) })
	d.leastFree.Store(diskSize)
	var sampling sync.WaitGroup
	w.Cleanup(sampling.Wait)
	sampling.Go(func() {
		for w.Context().Err() == nil {
			var disk unix.Statfs_t
			if unix.Statfs(d.path, &disk) == nil {
				d.leastFree.Store(min(d.leastFree.Load(), int64(disk.Bavail)*disk.Bsize))
			}
			proc.Rest(w.Context(), time.Millisecond)
		}
	})
	return d
}

// leaveRoom fills the disk up to its reserve and some room. The follower must have no file open, unless the room grows.
func (d *sharedDisk) leaveRoom(room int64) {
	ballast, err := os.OpenFile(filepath.Join(d.path, "ballast"), os.O_CREATE|os.O_WRONLY, 0o600)
	d.must(err)
	defer ballast.Close()
	size := diskSize - diskReserve - room
	d.must(ballast.Truncate(size))
	d.must(unix.Fallocate(int(ballast.Fd()), 0, 0, size))
}

func (w *world) putRandom(mib int) {
	value := make([]byte, 1<<20)
	for range mib {
		rand.Read(value)
		w.until("a large write", func(ctx context.Context) error {
			_, err := w.etcd.Put(ctx, rand.Text(), string(value))
			return err
		})
	}
}

// Each kind of temporary file meets a disk that is too small for it, and the backup continues once there is room.
func TestFollowerLeavesTheDiskAReserve(t *testing.T) {
	const plenty = 100 << 20
	w := newWorld(t, "etcd", false)
	disk := w.mountSharedDisk()
	w.putRandom(24)

	disk.leaveRoom(8 << 20)
	f := w.follower("--dir", disk.path)
	w.statusSays(3, "a snapshot of etcd needs")

	disk.leaveRoom(44 << 20) // for etcd's snapshot, but not for its conversion too
	f.AwaitOutput(t.Context(), "taking a snapshot of etcd")
	w.until("the conversion fails", func(context.Context) error {
		if _, since, _ := strings.Cut(f.Out.String(), "taking a snapshot of etcd"); !strings.Contains(since, "no room") {
			return fmt.Errorf("the log since the snapshot: %s", since)
		}
		return nil
	})

	disk.leaveRoom(plenty)
	f.AwaitOutput(t.Context(), "the bucket equals etcd")
	f.Stop()

	disk.leaveRoom(2 << 20)
	f = w.follower("--dir", disk.path)
	w.caughtUp()
	w.intercept(func(r *http.Request, _ bool) bool { return r.Method != "PUT" })
	w.putRandom(48) // more than a chunk and the spool's memory
	w.intercept(nil)
	w.caughtUp()
	f.AwaitOutput(t.Context(), "have used up their share of --dir")

	w.ends(w.inBucket("config set --yes snapshot.threshold_records=1"), 0, "")
	w.statusSays(0, "no room") // for a merge

	const overshoot = 3 << 20 // a block of the spool, and a merge beside it
	if least := disk.leastFree.Load(); least < diskReserve-overshoot {
		t.Errorf("the follower has left only %d MiB free:\n%s", least>>20, f.Out)
	}
}

func TestCutoverLeavesTheDiskAReserve(t *testing.T) {
	w := newWorld(t, "etcd", false)
	disk := w.mountSharedDisk()
	w.putRandom(24)
	for _, room := range []int64{8 << 20, 44 << 20} { // too little for etcd's snapshot, and then for its conversion
		disk.leaveRoom(room)
		w.ends(w.ctl("import etcd --cutover --dry-run --temp-dir "+disk.path), 1, "no room")
	}
}
