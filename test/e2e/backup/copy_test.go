//go:build linux

package backup

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

func awaitCopy(c *cluster.Cluster, revision int64) {
	c.Await("status shows that the copy has the write", func(context.Context) error {
		var status struct{ Backup struct{ Revision int64 } }
		if c.CtlJSON(&status, "status", "-o", "json"); status.Backup.Revision < revision {
			return fmt.Errorf("the copy is at revision %d", status.Backup.Revision)
		}
		return nil
	})
}

// TestLostRegion has an embedded compactor maintain a second bucket, loses the node and its bucket, and recovers from
// the copy.
func TestLostRegion(t *testing.T) {
	t.Parallel()
	second := cluster.S3(t)
	c := cluster.Start(t, cluster.Nodes(1), cluster.NodeArgs("--backup-bucket", second.URL()))
	node := c.Node("node-1")
	put, err := c.Etcd().Put(t.Context(), "key", "copied")
	must(t, err)
	awaitCopy(c, put.Header.Revision)
	if !strings.Contains(node.Page("/metrics"), "\nnetsy_backup_lag_seconds ") {
		t.Error("the node has no metric of the lag")
	}
	node.Kill()
	node.Args = nil
	node.Start().AwaitActive()
	lost, err := c.Etcd().Put(t.Context(), "key", "lost")
	must(t, err)
	node.Wipe()

	if status := node.Run("--bucket", second.URL()); status != statusConfig || !strings.Contains(node.Out.String(), "holds a copy") {
		t.Errorf("a node in the copy ended with status %d:\n%s", status, node.Out)
	}
	c.Ctl("bucket", "verify", "--bucket", second.URL())
	c.Ctl("bucket", "snapshot", "list", "--bucket", second.URL())
	if out := c.Ctl("history", "--bucket", second.URL(), "key"); !strings.Contains(out, "copied") {
		t.Errorf("the key's history in the copy:\n%s", out)
	}
	home := cluster.Directory(t)
	out := c.Ctl("restore", "--bucket", second.URL(), "--into", home.Dir)
	if want := fmt.Sprintf("after revision %d", put.Header.Revision); !strings.Contains(out, want) {
		t.Errorf("restore doesn't say that writes %s are missing:\n%s", want, out)
	}
	c.UseBucket(home)
	node.Start().AwaitActive()
	got, err := c.Etcd().Get(t.Context(), "key")
	if err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "copied" || got.Header.Revision < lost.Header.Revision+100_000 {
		t.Errorf("after the restore, with revision %d lost: %v, %v", lost.Header.Revision, got, err)
	}
}

// TestOtherAccount copies with a process that must not write the source, and once with netsyctl.
func TestOtherAccount(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.InDirectory(), cluster.WithCA(), cluster.Nodes(1), cluster.NodeArgs("--with-elector"), cluster.EtcdAPI(), cluster.Named("named"))
	put, err := c.Etcd().Put(t.Context(), "key", "value")
	must(t, err)
	second, third := cluster.Directory(t), cluster.Directory(t)
	copier := c.Compactor("copier").Start("--backup-only", "--backup-bucket", second.URL())
	want := fmt.Sprintf("up to revision %d, the whole object log", put.Header.Revision)
	c.Await("status finds the write in the copy", func(context.Context) error {
		if out := c.Ctl("status", "--backup-bucket", second.URL()); !strings.Contains(out, want) {
			return fmt.Errorf("it says:\n%s", out)
		}
		return nil
	})
	copier.Stop()
	for _, key := range []string{"backup.json", "leader/compactor.json"} {
		if err := c.Bucket.ReadJSON(key, new(any)); err == nil {
			t.Errorf("the copier wrote %s into the source", key)
		}
	}

	var result struct{ Revision int64 }
	if c.CtlJSON(&result, "backup", "--into", third.URL(), "-o", "json"); result.Revision != put.Header.Revision {
		t.Errorf("netsyctl backup ends at revision %d, want %d", result.Revision, put.Header.Revision)
	}
	c.Ctl("bucket", "verify", "--bucket", third.Dir)
	if r := c.TryCtl("backup", "--into", c.Bucket.Dir+"/inside"); r.Status != 2 {
		t.Errorf("a copy inside the cluster's bucket: %+v", r)
	}
	if r := c.TryCtl("cluster", "move", "--into", third.URL()); r.Status == 0 || !strings.Contains(r.Stderr, "--yes") {
		t.Errorf("a move that is not confirmed: %+v", r)
	}
	c.CtlEnv = map[string]string{"NETSY_CONFIG": ""}
	c.Ctl("bucket", "verify", "--bucket", third.URL())
}

// TestCopyOfReplacedCluster restores a cluster with --retire-source, and later takes its old copy for the successor's.
func TestCopyOfReplacedCluster(t *testing.T) {
	t.Parallel()
	second, successor := cluster.S3(t), cluster.Directory(t)
	c := cluster.Start(t, cluster.Nodes(1), cluster.NodeArgs("--backup-bucket", second.URL()))
	put, err := c.Etcd().Put(t.Context(), "key", "old")
	must(t, err)
	awaitCopy(c, put.Header.Revision)
	c.Ctl("restore", "--at", fmt.Sprint(put.Header.Revision), "--into", successor.Dir, "--retire-source", "--yes")
	c.Node("node-1").Exit(proc.EventTimeout)

	if r := c.TryCtl("status", "--bucket", second.URL()); !strings.Contains(r.Stderr, "no backup of the new cluster") {
		t.Errorf("the old copy's status: %+v", r)
	}
	restore := []string{"restore", "--bucket", second.URL(), "--into", cluster.Directory(t).Dir}
	if r := c.TryCtl(restore...); r.Status == 0 || !strings.Contains(r.Stderr, "none of the writes to file://"+successor.Dir) {
		t.Errorf("a restore of the old copy: %+v", r)
	}
	export := []string{"export", "etcd", "--bucket", second.URL(), "--out", t.TempDir() + "/etcd.db"}
	if r := c.TryCtl(export...); r.Status == 0 || !strings.Contains(r.Stderr, "--above-revision") {
		t.Errorf("an export of the old copy: %+v", r)
	}
	const seen int64 = 3e12
	var restored struct {
		JumpedTo int64 `json:"jumped_to"`
		Warnings []string
	}
	c.CtlJSON(&restored, append(restore, "--above-revision", fmt.Sprint(seen), "-o", "json")...)
	if restored.JumpedTo <= seen || !strings.Contains(strings.Join(restored.Warnings, "\n"), "restore its own copy") {
		t.Errorf("with --above-revision %d: %+v", seen, restored)
	}
}
