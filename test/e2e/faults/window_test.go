//go:build linux

package faults

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// lossWindow lets a lone node lose so much with its disk.
func lossWindow(window, acceptAfter time.Duration) func(map[string]any) {
	return func(cfg map[string]any) {
		cfg["durability"] = map[string]any{"window": window.String(), "accept_loss_after": acceptAfter.String()}
	}
}

// awaitLocal waits until the Primary acknowledges from its own disk.
func (c *cluster) awaitLocal() {
	c.t.Helper()
	id := c.awaitActive()
	proc.Until(c.t, c.ctx, id+" acknowledges from its own disk", func(ctx context.Context) error {
		h, err := proc.AskHealth(ctx, c.members[id].health, "/readyz")
		if err == nil && h.Term.Durability != "local" {
			err = fmt.Errorf("durability is %q", h.Term.Durability)
		}
		return err
	})
}

// TestLossWindow: a node that may lose writes with its disk loses none while it has that, however often it is killed and
// whatever the bucket does, nor when others join.
func TestLossWindow(t *testing.T) {
	c := newCluster(t, lossWindow(5*time.Second, 0), "node-1", "elector-1", "elector-2")
	c.startAll()
	c.awaitLocal()
	u := c.use(t)
	u.more(200)
	for range 3 {
		c.kill("node-1")
		c.start("node-1")
		c.awaitLocal()
		u.more(100)
	}
	c.kill(c.leadingElector())
	u.more(50)
	for _, m := range []mood{refusing, losing, slow, unreachable, late} {
		t.Logf("the bucket is %s", m)
		c.members["node-1"].store.is(m)
		if u.more(5); m == unreachable || m == late {
			<-time.After(7 * time.Second) // the window is over
		}
		c.members["node-1"].store.is(well)
		u.more(20)
	}
	c.add("node-2")
	c.start("node-2")
	u.more(20)
	u.at(t, "node-2")
	c.awaitVoters()
	u.more(50)
	c.kill(c.awaitActive())
	u.more(50)
	for _, id := range c.names(nil) {
		if !c.members[id].Running() {
			c.start(id)
		}
	}
	u.conclude()
}

// TestLostDiskOfALoneNode: its disk costs no more than the window. The cluster goes on when the operator's time is over, uses no
// lost revision again, and a disk that comes back brings nothing back.
func TestLostDiskOfALoneNode(t *testing.T) {
	const window = 3 * time.Second
	for _, successor := range []string{"node-1", "node-2"} {
		t.Run("go on with "+successor, func(t *testing.T) {
			c := newCluster(t, lossWindow(window, 10*time.Second), "node-1", "elector-1")
			c.startAll()
			c.awaitLocal()
			h := check.NewHistory()
			l := load.New(h, c.client("node-1"), "before")
			l.Work, l.Pace = []load.Job{load.Create, load.Create, load.Create}, pace
			l.Start(t)
			<-time.After(3 * window)
			l.More(t, c.ctx, 10)
			c.kill("node-1")
			l.Abort()

			disk := c.members["node-1"].data
			c.must(os.Rename(disk, disk+".lost"))
			if successor != "node-1" {
				c.add(successor)
			}
			gone := time.Now()
			c.start(successor)
			if id := c.awaitActive(); id != successor {
				t.Fatalf("%s is Primary", id)
			}
			if d := time.Since(gone); d < 10*time.Second {
				t.Errorf("the disk was given up after %v", d)
			}
			after, cl := check.NewHistory(), c.client(successor)
			state := load.ReadAll(t, c.ctx, after, cl)
			lost, faults := check.Lost(h.Ops(), state, window)
			for _, f := range faults {
				t.Error(check.Broken, f)
			}
			if t.Logf("%d writes of %d are lost", lost, h.Count(func(o check.Op) bool { return o.Outcome == check.Done })); lost == 0 {
				t.Error("nothing was on the disk alone, so that this shows nothing")
			}
			if rev := load.Sentinel(t, c.ctx, after, cl); rev <= h.Acked() {
				t.Errorf("revision %d is used again: %d was acknowledged before", rev, h.Acked())
			}
			if successor == "node-1" {
				return
			}
			c.must(os.Rename(disk+".lost", disk))
			c.start("node-1")
			c.awaitVoters()
			state = load.ReadAll(t, c.ctx, after, cl)
			if again := load.ReadAll(t, c.ctx, after, c.client("node-1")); fmt.Sprint(again) != fmt.Sprint(state) {
				t.Errorf("%s node-1 shows %v, %s %v", check.Broken, again, successor, state)
			}
			if now, _ := check.Lost(h.Ops(), state, window); now != lost {
				t.Errorf("%s %d writes were lost, and %d are now", check.Broken, lost, now)
			}
		})
	}
}
