//go:build linux

package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// smallDisk mounts a file system of size bytes on the node's data directory. It skips the test if mounting isn't
// permitted.
func (c *site) smallDisk(id string, size int, flags uintptr) string {
	c.t.Helper()
	dir := c.Node(id).DataDir
	c.must(os.MkdirAll(dir, 0o755))
	if err := unix.Mount("netsy-process", dir, "tmpfs", flags, fmt.Sprintf("size=%d", size)); err != nil {
		tools.Unable(c.t, "no file system of its own for the data directory: mount: %v", err)
	}
	c.t.Cleanup(func() { // runs before the directory is removed; the node may still be exiting
		c.must(unix.Unmount(dir, unix.MNT_DETACH))
	})
	return dir
}

// TestFullDisk fills a running node's disk and then frees it. While it is full, the node must acknowledge no writes and
// report the cause.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	ctx := t.Context()
	dir := c.smallDisk("node-1", 24<<20, 0)
	c.Elector("elector-1").Start()
	node := c.Node("node-1").Start()
	before := node.AwaitActive()
	h, cl := check.NewHistory(), node.Client()
	w := load.Watch(t, cl, 1)
	l := load.Start(t, h, cl, "w")
	for range 2 {
		l.More(t, ctx, 50)
		ballast := fill(t, dir)
		bad := node.AwaitHealth("/readyz", "is degraded", func(h proc.Health) bool { return h.Status == 503 && h.Health == "HEALTH_DEGRADED" })
		for _, s := range []string{"disk failure", "full"} {
			if !strings.Contains(bad.Reason, s) {
				t.Errorf("the reason %q does not contain %q", bad.Reason, s)
			}
		}
		c.awaitAlarm(ctx, cl, true)
		stopsAcknowledging(t, ctx, h)
		c.must(os.Remove(ballast))
		after := node.AwaitActive()
		if after.Epoch <= before.Epoch {
			t.Errorf("epoch %d after epoch %d", after.Epoch, before.Epoch)
		}
		c.awaitAlarm(ctx, cl, false)
		before = after
	}
	l.More(t, ctx, 50)
	l.Stop()
	c.conclude(ctx, h, w, cl)
}

// fill writes a file until the disk is full.
func fill(t testing.TB, dir string) (path string) {
	t.Helper()
	path = filepath.Join(dir, "ballast")
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for size := 1 << 20; size > 0; {
		if _, err := f.Write(bytes.Repeat([]byte{1}, size)); errors.Is(err, syscall.ENOSPC) {
			size /= 2
		} else if err != nil {
			t.Fatal(err)
		}
	}
	return path
}

// awaitAlarm waits until Status and Alarm report that the alarm is raised or cleared.
func (c *site) awaitAlarm(ctx context.Context, cl *load.Client, raised bool) {
	c.t.Helper()
	ctx, cancel := proc.WithTimeout(ctx, proc.EventTimeout)
	defer cancel()
	proc.Until(c.t, ctx, fmt.Sprintf("the alarm is raised: %v", raised), func(ctx context.Context) error {
		st, err := cl.Maintenance.Status(ctx, &pb.StatusRequest{})
		if err != nil {
			return err
		}
		al, err := cl.Maintenance.Alarm(ctx, &pb.AlarmRequest{})
		if err != nil {
			return err
		}
		corrupt := len(al.Alarms) == 1 && al.Alarms[0].Alarm == pb.AlarmType_CORRUPT
		if corrupt != raised || (len(st.Errors) > 0) != raised {
			return fmt.Errorf("status errors %q, alarms %v", st.Errors, al.Alarms)
		}
		return nil
	})
}

// stopsAcknowledging waits for some ops to fail and checks that none succeeds.
func stopsAcknowledging(t testing.TB, ctx context.Context, h *check.History) {
	t.Helper()
	ctx, cancel := proc.WithTimeout(ctx, proc.EventTimeout)
	defer cancel()
	// A writer may not yet have recorded an earlier acknowledgement. It has done so by the time its next op completes.
	acked, failed := int64(-1), 0
	proc.Until(t, ctx, "writes fail and none succeeds", func(context.Context) error {
		a, _ := h.Writes()
		f := h.Count(func(o check.Op) bool { return o.Write() && unanswered(o) })
		if a != acked {
			acked, failed = a, f
		}
		if f < failed+8 {
			return fmt.Errorf("%d writes acknowledged, %d of 8 failed since", a, f-failed)
		}
		return nil
	})
}

// TestFileSizeLimit causes a write error after which SQLite can't tell what it has stored. The node must report that
// and exit, and the next start must recover.
func TestFileSizeLimit(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	ctx := t.Context()
	c.Elector("elector-1").Start()
	node := c.Node("node-1").Start()
	node.AwaitActive()
	h, cl := check.NewHistory(), node.Client()
	w := load.Watch(t, cl, 1)
	l := load.Start(t, h, cl, "w")
	for range 2 {
		l.More(t, ctx, 50)
		limit := unix.Rlimit{Cur: 64 << 10, Max: unix.RLIM_INFINITY}
		c.must(unix.Prlimit(node.Pid(), unix.RLIMIT_FSIZE, &limit, nil))
		if code := node.Exit(proc.EventTimeout); code != 1 {
			t.Errorf("exit status %d, want 1", code)
		}
		message := lastParagraph(node.Out.String())
		for _, s := range []string{"netsy-node: ", "outcome of a commit is unknown", "takes no more writes until it is opened again", "disk"} {
			if !strings.Contains(message, s) {
				t.Errorf("the message does not contain %q", s)
			}
		}
		if n := strings.Count(message, "outcome of a commit is unknown"); n != 1 {
			t.Errorf("the message says the same thing %d times", n)
		}
		t.Logf("the message:\n%s", message)
		node.Start().AwaitActive()
	}
	l.More(t, ctx, 50)
	l.Stop()
	c.conclude(ctx, h, w, cl)
}

// TestReadOnlyDisk: a node whose data directory can't be written does not start.
func TestReadOnlyDisk(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.smallDisk("node-1", 1<<20, unix.MS_RDONLY)
	node := c.Node("node-1").Start()
	if code := node.Exit(proc.EventTimeout); code != 1 {
		t.Errorf("exit status %d, want 1", code)
	}
	if message := lastParagraph(node.Out.String()); !strings.Contains(message, "NETSY_DATA_DIR") || !strings.Contains(message, "read-only file system") {
		t.Errorf("the message is %q", message)
	}
}
