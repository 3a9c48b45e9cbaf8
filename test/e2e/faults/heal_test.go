//go:build linux

package faults

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// healingSite is three netsy-node --bucket processes without a supervisor to restart them.
type healingSite struct {
	*site
	victim *cluster.Member // has a disk of 40 MiB
	etcd   *clientv3.Client
}

func newHealingSite(t *testing.T) *healingSite {
	c := &healingSite{site: &site{t: t, ctx: t.Context(), Cluster: cluster.New(t, cluster.Nodes(3), cluster.WithoutInit())}}
	c.victim = c.Node("node-3")
	if err := c.victim.MountDisk(40 << 20); err != nil {
		tools.Unable(t, "%v", err)
	}
	// A Primary that has loaded init's snapshot counts as a good copy only after the first comparison, a minute later.
	c.Node("node-1").Start("--initial-cluster-state=new").AwaitActive()
	c.startAll()
	c.AwaitVoters()
	c.etcd = c.Node("node-1").Etcd()
	return c
}

func (c *healingSite) put(key, value string) (revision int64) {
	c.Await("a put succeeds", func(ctx context.Context) error {
		resp, err := c.etcd.Put(ctx, key, value)
		if err == nil {
			revision = resp.Header.Revision
		}
		return err
	})
	return revision
}

func (c *healingSite) putMegabytes(n int) {
	for i := range n {
		c.put(fmt.Sprint("big/", i), testutil.Incompressible(1<<20))
	}
}

func (c *healingSite) awaitValue(want string) {
	etcd := c.victim.Etcd()
	c.Await("the victim has the value", func(ctx context.Context) error {
		resp, err := etcd.Get(ctx, "key")
		if err == nil && (len(resp.Kvs) != 1 || string(resp.Kvs[0].Value) != want) {
			c.t.Fatalf("it answers %v", resp.Kvs)
		}
		return err
	})
}

func TestFullReplicaReloads(t *testing.T) {
	t.Parallel()
	c := newHealingSite(t)
	c.putMegabytes(42)
	isFull := func(h proc.Health) bool { return h.Status == 503 && strings.Contains(h.Reason, "would not fit") }
	c.victim.AwaitHealth("/readyz", "says why it keeps its copy", isFull)
	c.victim.Kill()
	c.victim.Start().AwaitHealth("/readyz", "has started on its full disk", isFull)
	full, err := c.victim.Disk()
	testutil.Must(c.t, err)

	c.Await("the large keys are deleted and compacted", func(ctx context.Context) error {
		_, err := c.etcd.Delete(ctx, "big/", clientv3.WithPrefix())
		if err == nil {
			_, err = c.etcd.Compact(ctx, c.put("key", "small"), clientv3.WithCompactPhysical())
		}
		return err
	})
	c.Await("a snapshot lets the victim reload", func(context.Context) error {
		c.put("key", "small")
		c.TryCtl("bucket", "snapshot", "create") // covers the writes uploaded so far
		time.Sleep(2 * time.Second)
		if now, err := c.victim.Disk(); err != nil || now == full {
			return fmt.Errorf("%s keeps its copy", c.victim)
		}
		return nil
	})
	c.awaitValue("small")
}

// The disk has no room for both the damaged file and a new one.
func TestDamagedReplicaReloadsOnAHalfFullDisk(t *testing.T) {
	t.Parallel()
	c, value := newHealingSite(t), rand.Text()
	c.put("key", value)
	c.putMegabytes(20)
	c.awaitValue(value)
	c.victim.Stop()
	path := filepath.Join(c.victim.DataDir, "netsy.db")
	file, err := os.ReadFile(path)
	testutil.Must(c.t, err)
	testutil.Must(c.t, os.WriteFile(path, bytes.ReplaceAll(file, []byte(value), []byte(rand.Text())), 0o600))
	c.victim.Start().AwaitOutput(logevent.AsideEmptied)
	c.awaitValue(value)
	c.victim.AwaitReady()
}

// The victim's file has valid checksums but a wrong value, as after a memory error or a bug in Netsy.
func TestDifferentReplicaReloads(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	c := newHealingSite(t)
	_, err := c.etcd.Grant(c.ctx, 3600)
	testutil.Must(c.t, err)
	_, err = c.etcd.UserAdd(c.ctx, "user", "password")
	testutil.Must(c.t, err)
	rev := record.Revision(c.put("key", "right"))
	c.awaitValue("right")
	c.victim.Stop()
	store, err := disklog.Salvage(c.ctx, c.victim.DataDir, t.TempDir())
	testutil.Must(c.t, err)
	defer store.Close()
	testutil.Must(c.t, store.Records(c.ctx, rev, rev, func(r *record.Record) error {
		r.Value = []byte("wrong")
		testutil.Must(c.t, store.TruncateAfter(c.ctx, rev-1))
		return store.AppendLogged(c.ctx, []record.Record{*r})
	}))
	testutil.Must(c.t, store.Log.Close())
	c.victim.DataDir = store.Dir()
	c.victim.Start()
	c.awaitValue("wrong")
	time.Sleep(time.Minute) // until the first comparison
	c.victim.AwaitOutput(logevent.CopyReloading)
	c.awaitValue("right")
	for _, m := range cluster.Except(c.Nodes(), c.victim) {
		m.AwaitOutput("has passed the comparison")
	}
	c.victim.Stop()
}
