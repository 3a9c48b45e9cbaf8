//go:build linux

package faults

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// TestElectorGone kills and stops electors until none is left, while clients write and read
// everywhere. The Primary must stay, and nothing may fail. The test isn't parallel, because a
// starved cluster may rightly let a write time out.
func TestElectorGone(t *testing.T) {
	for name, opts := range map[string][]cluster.Option{"one node": withCA(1, 1), "three": withCA(3, 2)} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, opts...)
			u := c.serve()
			for how, end := range map[string]func(*cluster.Member){
				"killed":  (*cluster.Member).Kill,
				"stopped": (*cluster.Member).Stop,
			} {
				for range c.Electors() {
					c.KeepsPrimary("the leading elector was "+how, func() {
						end(c.AwaitLeader())
						u.more(300)
					})
				}
				c.KeepsPrimary("the electors came back", func() {
					c.StartAll()
					c.AwaitLeader() // after a kill, the old lock must expire first
					u.more(50)
				})
			}
			for _, o := range u.unanswered() {
				c.ErrorUnlessStalled(u.h.When(o), "%v failed, want no failure from the loss of electors", o)
			}
			u.conclude()
		})
	}
}

// TestNodeAndElectorKilled kills both and starts them again, in either order.
func TestNodeAndElectorKilled(t *testing.T) {
	t.Parallel()
	c := newCluster(t, withCA(1, 1)...)
	elector := c.Elector("elector-1").Start()
	node := c.Node("node-1").Start()
	node.AwaitActive()
	u := c.use(t)
	for _, electorFirst := range []bool{true, false} {
		u.more(50)
		node.Kill()
		elector.Kill()
		if electorFirst {
			elector.Start()
			c.AwaitLeader()
			node.Start()
		} else {
			node.Start()
			node.AwaitHealth("/healthz", "is up, without a Primary", func(h proc.Health) bool { return h.OK && !h.HasLeader })
			elector.Start()
		}
		node.AwaitActive()
	}
	u.more(50)
	u.conclude()
}

// TestTwoElectors kills the leading elector. The other must start a new elector term, keep the current Primary, and
// replace it when it is killed too.
func TestTwoElectors(t *testing.T) {
	t.Parallel()
	c := newCluster(t, withCA(1, 2)...)
	c.StartAll()
	node := c.Node("node-1")
	before := node.AwaitActive()
	u := c.use(t)
	u.more(50)

	first := c.AwaitLeader()
	electorTerm := c.awaitElectorTerm(0)
	killed := time.Now()
	first.Kill()
	other := c.AwaitLeader()
	electorTerm = c.awaitElectorTerm(electorTerm)
	u.more(50)
	if after := node.AwaitActive(); after.Epoch != before.Epoch {
		c.ErrorUnlessStalled(cluster.Since(killed), "the Primary's epoch went from %d to %d, though only an elector was killed", before.Epoch, after.Epoch)
	}
	restarted := time.Now()
	first.Start()
	node.Kill()
	node.Start()
	if after := node.AwaitActive(); after.Epoch <= before.Epoch {
		t.Errorf("the new term has epoch %d, the one before had %d", after.Epoch, before.Epoch)
	}
	if got := c.AwaitLeader(); got != other {
		c.ErrorUnlessStalled(cluster.Since(restarted), "%s leads, but %s did and is alive", got, other)
	}
	if j, err := c.State(); err != nil || j.ElectorTerm != electorTerm {
		c.ErrorUnlessStalled(cluster.Since(restarted), "elector term %d, want %d still (%v)", j.ElectorTerm, electorTerm, err)
	}
	u.more(50)
	u.conclude()
}

// awaitElectorTerm waits until an elector term beyond old has begun, and returns its number.
func (c *site) awaitElectorTerm(old int64) int64 {
	c.t.Helper()
	return c.AwaitState("a new elector term has begun", func(s cluster.State) bool { return s.ElectorTerm > old }).ElectorTerm
}
