//go:build linux

package process

import (
	"testing"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/load"
)

// TestEmbeddedElector runs a whole cluster in one process.
func TestEmbeddedElector(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	ctx := t.Context()
	node := c.Node("node-1").Start("--with-elector")
	node.AwaitActive()
	h, cl := check.NewHistory(), node.Client()
	w := load.Watch(t, cl, 1)
	l := load.Start(t, h, cl, "w")
	l.More(t, ctx, 50)
	node.Kill()
	node.Start("--with-elector").AwaitActive()
	l.More(t, ctx, 50)
	node.Stop()
	node.Start("--with-elector").AwaitActive()
	l.More(t, ctx, 50)
	l.Stop()
	c.conclude(ctx, h, w, cl)
}
