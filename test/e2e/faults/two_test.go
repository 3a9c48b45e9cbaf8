//go:build linux

package faults

import (
	"slices"
	"testing"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// machine is a node and an elector that fail together.
type machine struct{ node, elector *cluster.Member }

// machineOf returns the machine that a node runs on.
func (c *site) machineOf(node *cluster.Member) machine {
	return machine{node, c.Electors()[slices.Index(c.Nodes(), node)]}
}

// losses are the ways in which one of two machines is lost. back brings it back.
var losses = []struct {
	name string
	lose func(c *site, m machine) (back func())
}{
	{"killed", func(c *site, m machine) func() {
		m.node.Kill()
		m.elector.Kill()
		return c.StartAll
	}},
	{"wiped", func(c *site, m machine) func() {
		m.elector.Kill()
		m.node.Wipe()
		return c.StartAll
	}},
	{"cut off", func(c *site, m machine) func() {
		links := c.isolating(m.node, m.elector)
		c.Network.Cut(links...)
		m.node.SetBucketFault(cluster.Hanging)
		m.elector.SetBucketFault(cluster.Hanging)
		return func() {
			c.Network.Heal(links...)
			c.Bucket.SetFault(cluster.NoFault)
		}
	}},
}

// TestTwo loses each of two machines in every way, and checks that writes continue on the other.
func TestTwo(t *testing.T) {
	t.Parallel()
	for _, loss := range losses {
		t.Run(loss.name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, twoNodes)
			c.useEtcdAPI()
			c.startAll()
			c.AwaitVoters()
			u := c.use(t)
			u.more(50)
			for range max(1, *runs) {
				for _, node := range c.Nodes() {
					back := loss.lose(c, c.machineOf(node))
					u.more(50)
					back()
					c.AwaitVoters()
				}
			}
			u.conclude()
		})
	}
}
