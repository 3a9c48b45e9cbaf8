//go:build linux

package faults

import (
	"context"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestFailoverAtADistance puts 500 ms between the nodes, at the default settings. A new connection
// then takes longer than a node may be silent.
func TestFailoverAtADistance(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Nodes(3))
	c.Network.Delay(250*time.Millisecond, cluster.Links(c.Members(), c.Members())...)
	c.Node("node-1").Start().AwaitReady() // so that it is both Primary and leading elector
	c.startAll()
	c.AwaitVoters()
	c.awaitStandby()
	time.Sleep(10 * time.Second) // for the spare connections, which no page shows
	old, began := c.AwaitPrimary(), time.Now()
	old.Kill()
	primary := c.AwaitNewPrimary(old)
	replica := cluster.Except(c.Nodes(), old, primary)[0].Etcd()
	c.Await("the replica takes a write", func(ctx context.Context) error {
		_, err := replica.Put(ctx, "key", "value")
		return err
	})
	t.Logf("writes resumed %v after %s was killed", time.Since(began), old)
}
