//go:build linux

package faults

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// moments lists the log events after which a node is killed. An empty string means after a few more acknowledged
// writes.
var moments = []string{
	"", "", "", // weighted, because kills under load are the ones that can lose writes
	"event=node_serving", "event=primary_starting", "event=caught_up", "event=preflight_sealed", "event=primary_active",
}

// TestKilledNode repeatedly kills the node: under load, just after startup, and while it takes over the log. Some
// restarts have an empty data directory.
func TestKilledNode(t *testing.T) {
	t.Parallel()
	c, rnd := newCluster(t, cluster.Nodes(1)), random(t)
	u, node := c.serve(), c.Node("node-1")
	for round := range rounds(16) {
		moment := moments[round%len(moments)]
		wipe := rnd.IntN(3) == 0
		if moment == "" {
			u.more(1 + rnd.Int64N(100))
		}
		awaitMoment(t, node, moment, rnd)
		t.Logf("round %d: killed (moment %q, wiping %v) at revision %d", round, moment, wipe, u.h.Acked())
		node.Kill()
		if wipe {
			node.Wipe()
		}
		node.Start()
	}
	node.AwaitActive()
	u.more(50)
	u.conclude()
}

// awaitMoment waits until the starting node logs the given event.
func awaitMoment(t testing.TB, m *cluster.Member, moment string, rnd *rand.Rand) {
	t.Helper()
	if moment != "" {
		m.AwaitOutput(moment)
	}
	// Add jitter, so that rounds of the same kind differ.
	<-time.After(time.Duration(rnd.IntN(20)) * time.Millisecond)
}
