//go:build linux

package faults

import (
	"slices"
	"testing"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// machine is a node, and its elector if that is a process of its own. They fail together.
type machine []*cluster.Member

// machineOf returns the machine that a node runs on.
func (c *site) machineOf(node *cluster.Member) machine {
	if len(c.Electors()) == 0 {
		return machine{node}
	}
	return machine{node, c.Electors()[slices.Index(c.Nodes(), node)]}
}

func (m machine) each(f func(*cluster.Member)) {
	for _, p := range m {
		f(p)
	}
}

// losses are the ways in which one of two machines is lost. back brings it back.
var losses = []struct {
	name string
	lose func(c *site, m machine) (back func())
}{
	{"killed", func(c *site, m machine) func() {
		m.each((*cluster.Member).Kill)
		return c.StartAll
	}},
	{"wiped", func(c *site, m machine) func() {
		m.each((*cluster.Member).Kill)
		m[0].Wipe()
		return c.StartAll
	}},
	{"cut off", func(c *site, m machine) func() {
		links := c.isolating(m...)
		c.Network.Cut(links...)
		m.each(func(p *cluster.Member) { p.SetBucketFault(cluster.Hanging) })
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
			c := newCluster(t, cluster.Nodes(2))
			u := c.serve()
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
