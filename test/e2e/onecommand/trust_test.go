//go:build linux

package onecommand

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/test/internal/cluster"
)

func awaitPut(c *cluster.Cluster, m *cluster.Member, key string) {
	etcd := m.Etcd()
	c.Await("a put through "+m.ID, func(ctx context.Context) error {
		_, err := etcd.Put(ctx, key, "value")
		return err
	})
}

// TestRevokedNode checks that the cluster replaces a Primary whose certificate is deleted.
func TestRevokedNode(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Nodes(3))
	revoked := c.AwaitPrimary()
	must(t, c.Bucket.Open().Delete(t.Context(), "trust/peer/"+revoked.ID, objectstore.Always()))
	if status := revoked.Exit(2 * time.Minute); status != 78 || !strings.Contains(lastLine(revoked.Proc), "this process was revoked") {
		t.Errorf("exit status %d:\n%s", status, revoked.Out)
	}
	awaitPut(c, cluster.Except(c.Nodes(), revoked)[0], "key")
}

// TestAnotherCluster checks that a copy of the bucket, which any reader could make, grants no access to the cluster.
func TestAnotherCluster(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.InDirectory(), cluster.Nodes(1))
	copied := c.Path("copy")
	for _, dir := range []string{"nodes", "trust"} {
		must(t, os.CopyFS(filepath.Join(copied, dir), os.DirFS(filepath.Join(c.Bucket.Dir, dir))))
	}
	command(t, "cp", filepath.Join(c.Bucket.Dir, "cluster.json"), copied)
	if out := c.TryCtl("cluster", "nodes", "--bucket", copied).Stdout; !strings.Contains(out, "running") || strings.Contains(out, "healthy") {
		t.Errorf("an admin of the copy is told:\n%s", out)
	}
	c.Node("node-1").AwaitOutput("there is no trust/admin/")
	if out := c.Ctl("cluster", "nodes"); !strings.Contains(out, "healthy") {
		t.Errorf("an admin of the cluster is told:\n%s", out)
	}
	if left, _ := filepath.Glob(filepath.Join(c.Bucket.Dir, "trust/admin/*")); len(left) > 0 {
		t.Errorf("netsyctl left %v behind", left)
	}
}

// TestKindOfTrust checks that a cluster keeps its kind of trust, even while stopped, until an operator changes it.
func TestKindOfTrust(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.WithCA(), cluster.Nodes(1), cluster.NodeArgs("--with-elector"))
	m := c.Node("node-1")
	withCA := m.Env
	withoutCA := map[string]string{
		"NETSY_BUCKET": c.Bucket.URL(), "NETSY_LISTEN_CLIENT_URLS": "none",
		"NETSY_CONFIG": "", "NETSY_TLS_CA": "", "NETSY_TLS_CERT": "", "NETSY_TLS_KEY": "",
	}
	for _, step := range []struct {
		kind string
		env  map[string]string
	}{{"bucket", withoutCA}, {"ca", withCA}} {
		if r := c.TryCtl("cluster", "trust", step.kind); r.Status == 0 || !strings.Contains(r.Stderr, "stop all nodes") {
			t.Errorf("a change while the node runs: %+v", r)
		}
		m.Stop()
		if m.Env = step.env; m.Run() == 0 || !strings.Contains(lastLine(m.Proc), "netsyctl cluster trust "+step.kind) {
			t.Errorf("a node of the other kind:\n%s", m.Out)
		}
		if left, _ := filepath.Glob(filepath.Join(c.Bucket.Dir, "trust/*/*")); len(left) > 0 {
			t.Errorf("the bucket has %v", left)
		}
		c.Ctl("cluster", "trust", step.kind)
		m.Start().AwaitActive()
	}
}

// TestEmptiedBucket: the nodes publish their certificates again, so that netsyctl can rebuild the bucket from them.
func TestEmptiedBucket(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Nodes(3))
	awaitPut(c, c.Node("node-1"), "before")
	store := c.Bucket.Open()
	must(t, objectstore.ListAll(t.Context(), store, "", "", func(o objectstore.Info) error {
		return store.Delete(t.Context(), o.Key, objectstore.Always())
	}))
	for _, m := range c.Nodes() {
		m.AwaitOutput("so it was written again")
	}
	c.Await("the bucket is rebuilt", func(context.Context) error {
		if r := c.TryCtl("cluster", "recover", "--from-nodes", "--yes"); !strings.Contains(r.Stdout, "Done") {
			return errors.New(r.Stdout + r.Stderr)
		}
		return nil
	})
	c.AwaitReady()
	c.Node("node-2").Restart() // works only if cluster.json names the kind of trust again
	got, err := c.Node("node-2").Etcd().Get(t.Context(), "before")
	if must(t, err); got.Count != 1 {
		t.Error("the key is lost")
	}
}
