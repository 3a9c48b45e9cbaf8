//go:build linux

package upgrade

import (
	"fmt"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestLossWindowAndBack kills a node that acknowledges writes from its own disk. An old elector must elect no Primary
// without that disk, and an old node must find every write on it.
func TestLossWindowAndBack(t *testing.T) {
	t.Parallel()
	c := newClusterWithCA(t)
	node, other := c.Node("node-1"), c.Node("node-2")
	c.as(first, c.Elector("elector-1")).Start().AwaitReady()
	c.Set("durability.window", "1m") // the old version refuses a setting that it doesn't know
	c.as(now, node).Start()
	c.AwaitState("node-1 acknowledges from its own disk", func(s cluster.State) bool {
		return s.Durability.Mode == "quorum" && len(s.Durability.Voters) == 1
	})
	c.awaitReady()
	cl := node.Client()
	const keys = 100
	for i := range keys {
		_, err := cl.PutIf(c.ctx, fmt.Sprintf("key/%d", i), "v", 0)
		c.must(err)
	}
	node.Kill()

	c.as(now, other).Start()
	<-time.After(5 * time.Second) // three times the duration of an election
	if j, err := c.State(); err != nil || j.Primary.NodeID != "node-1" {
		t.Fatalf("elected without the disk: %+v, %v", j, err)
	}
	c.Set("durability", nil)
	c.as(first, node).Start()
	c.awaitReady()
	for _, m := range c.Nodes() {
		cl := m.Client()
		for i := range keys {
			if r, err := cl.Get(c.ctx, fmt.Sprintf("key/%d", i)); err != nil || len(r.Kvs) != 1 {
				t.Fatalf("%s: key %d is lost: %v, %v", m, i, r, err)
			}
		}
	}
}
