//go:build linux

package process

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"
)

// TestTwoElectors kills the leading elector. The other must start a new elector term, keep the current Primary, and
// replace it when it is killed too.
func TestTwoElectors(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Electors(2))
	ctx := t.Context()
	c.follow()
	c.StartAll()
	node := c.Node("node-1").Start()
	before := node.AwaitActive()
	h, cl := check.NewHistory(), node.Client()
	w := load.Watch(t, cl, 1)
	l := load.Start(t, h, cl, "w")
	l.More(t, ctx, 50)

	first := c.AwaitLeader()
	electorTerm := c.awaitElectorTerm(0)
	killed := time.Now()
	first.Kill()
	other := c.AwaitLeader()
	electorTerm = c.awaitElectorTerm(electorTerm)
	l.More(t, ctx, 50)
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
	l.More(t, ctx, 50)
	l.Stop()
	c.conclude(ctx, h, w, cl)
}

// awaitElectorTerm waits until an elector term beyond old has begun, and returns its number.
func (c *site) awaitElectorTerm(old int64) int64 {
	c.t.Helper()
	return c.AwaitState("a new elector term has begun", func(s cluster.State) bool { return s.ElectorTerm > old }).ElectorTerm
}
