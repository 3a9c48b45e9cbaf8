//go:build linux

package upgrade

import (
	"fmt"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestTooOld upgrades a cluster whose release can't run beside this version. A node waits until all old ones have
// stopped, and an old node that returns is left out until it is upgraded too.
func TestTooOld(t *testing.T) { fromEach(t, tooOld, upgradeAtOnce) }

func upgradeAtOnce(t *testing.T, old version) {
	const keys = 20
	c := newClusterWithCA(t, cluster.Nodes(3), cluster.Electors(1))
	primary := c.startAll(old)
	for i := range keys {
		_, err := primary.Client().PutIf(c.ctx, fmt.Sprint("key/", i), "v", 0)
		c.must(err)
	}
	replicas, elector := cluster.Except(c.Nodes(), primary), c.Elector("elector-1")
	early, late := replicas[0], replicas[1]

	early.Stop()
	c.as(now, early).Start().AwaitOutput(logevent.OldNode)
	late.Kill() // its registration stays
	primary.Stop()
	elector.Stop()
	c.as(now, elector).Start()
	c.as(now, primary).Start()
	c.awaitReady()

	late.Start()
	elector.AwaitOutput("a release before 0.11.0")
	c.AwaitState("the old node has no vote", func(s cluster.State) bool { return !s.IsVoter(late) })
	late.Kill()
	c.as(now, late).Start()
	c.awaitReady()

	for _, m := range c.Nodes() {
		cl := m.Client()
		for i := range keys {
			if r, err := cl.Get(c.ctx, fmt.Sprint("key/", i)); err != nil || len(r.Kvs) != 1 {
				t.Fatalf("%s: key %d is lost: %v, %v", m, i, r, err)
			}
		}
	}
}
