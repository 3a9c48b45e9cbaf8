//go:build linux

package process

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/history/verify"
	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"
)

// compactorMoments lists the log events after which a compactor is killed. An empty string means after a few more
// acknowledged writes.
var compactorMoments = []string{"event=snapshot_written", "event=compactor_step", "", "event=leader_lock_taken"}

// TestKilledCompactor kills compactors under write load. The node occasionally loses its data, and must reload from the
// bucket as they left it.
func TestKilledCompactor(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Set("snapshot", map[string]any{"threshold_records": 20, "retention": "10m", "keep": 2}))
	ctx, rnd := t.Context(), random(t)
	node := c.Node("node-1").Start("--with-elector")
	node.AwaitActive()
	h, cl := check.NewHistory(), node.Client()
	w := load.Watch(t, cl, 1)
	l := load.Start(t, h, cl, "w")
	for range 2 { // snapshots, so that there is something to free
		l.More(t, ctx, 30)
		c.compactOnce()
	}
	for round := range rounds(t, 8) {
		l.More(t, ctx, 30+rnd.Int64N(100))
		c.growOld()
		moment := compactorMoments[round%len(compactorMoments)]
		p := c.Compactor("compactor-1").Start("--interval", "1s")
		awaitMoment(t, p, moment, rnd)
		t.Logf("round %d: killed (moment %q) at revision %d", round, moment, h.Acked())
		p.Kill()
		if err := os.Remove(filepath.Join(c.Bucket.Dir, "leader", "compactor.json")); !errors.Is(err, fs.ErrNotExist) {
			c.must(err) // the lock's holder is dead, so don't wait for it to expire
		}
		if round%2 == 1 {
			node.Kill()
			if rnd.IntN(2) == 0 {
				node.Wipe()
			}
			node.Start("--with-elector").AwaitActive()
		}
	}
	l.More(t, ctx, 30)
	l.Stop()
	c.growOld()
	c.compactOnce()
	c.conclude(ctx, h, w, cl)
	c.verify(ctx)
}

// compactOnce runs a compactor with --once, as a timer would.
func (c *site) compactOnce() {
	c.t.Helper()
	if code := c.Compactor("compactor-1").Run("--once"); code != 0 {
		c.t.Fatalf("netsy-compactor --once: exit status %d", code)
	}
}

// growOld backdates the chunks and snapshots by two hours.
func (c *site) growOld() {
	c.t.Helper()
	old := time.Now().Add(-2 * time.Hour)
	for _, dir := range []string{"chunks", "snapshots"} {
		names, err := filepath.Glob(filepath.Join(c.Bucket.Dir, dir, "*.netsy"))
		c.must(err)
		for i, name := range names {
			c.must(os.Chtimes(name, old, old.Add(time.Duration(i)))) // distinct times give distinct versions
		}
	}
}

// verify reads the whole bucket as an operator does.
func (c *site) verify(ctx context.Context) {
	c.t.Helper()
	store := c.Bucket.Open()
	r, err := verify.Run(ctx, verify.Options{Store: store, ClusterID: c.ID})
	c.must(err)
	for _, f := range r.Findings {
		if f.Severity != verify.Note {
			c.t.Errorf("verify: %v", f)
		}
	}
	if r.Totals.Snapshots < 2 || r.Totals.Tombstones == 0 {
		c.t.Errorf("nothing was freed: %+v", r.Totals)
	}
	c.t.Logf("%+v", r.Totals)
}
