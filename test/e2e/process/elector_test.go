//go:build linux

package process

import (
	"testing"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// unanswered reports whether an op returned an error.
func unanswered(o check.Op) bool { return o.Err != nil }

// TestElectorGone restarts and kills the elector under write load. The Primary must keep serving, and no write may
// fail.
func TestElectorGone(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	ctx := t.Context()
	elector := c.Elector("elector-1").Start()
	node := c.Node("node-1").Start()
	node.AwaitActive()
	h, cl := check.NewHistory(), node.Client()
	w := load.Watch(t, cl, 1)
	l := load.Start(t, h, cl, "w")
	l.More(t, ctx, 50)

	step := func(what string, do func()) {
		c.KeepsPrimary(what, func() {
			do()
			l.More(t, ctx, 50)
		})
	}
	start := func() {
		elector.Start()
		c.AwaitLeader() // after a kill, the old lock must expire first
	}
	step("the elector stopped", elector.Stop)
	step("the stopped elector came back", start)
	step("the elector was killed", elector.Kill)
	step("the killed elector came back", start)

	for _, o := range h.Ops() {
		if unanswered(o) {
			c.ErrorUnlessStalled(h.When(o), "%v failed, though the Primary was there all the time", o)
		}
	}
	l.Stop()
	c.conclude(ctx, h, w, cl)
}

// TestNodeAndElectorKilled kills both and starts them again, in either order.
func TestNodeAndElectorKilled(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	ctx := t.Context()
	elector := c.Elector("elector-1").Start()
	node := c.Node("node-1").Start()
	node.AwaitActive()
	h, cl := check.NewHistory(), node.Client()
	w := load.Watch(t, cl, 1)
	l := load.Start(t, h, cl, "w")
	for _, electorFirst := range []bool{true, false} {
		l.More(t, ctx, 50)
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
	l.More(t, ctx, 50)
	l.Stop()
	c.conclude(ctx, h, w, cl)
}
