//go:build linux

package process

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"
)

// TestGracefulRestart stops the node with SIGTERM while clients write, a few times.
func TestGracefulRestart(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	ctx := t.Context()
	elector := c.Elector("elector-1").Start()
	node := c.Node("node-1").Start()
	node.AwaitActive()
	h, cl := check.NewHistory(), node.Client()
	w := load.Watch(t, cl, 1)
	l := load.Start(t, h, cl, "w")
	for range 3 {
		l.More(t, ctx, 50)
		node.Stop()
		notChosenWhileStopping(t, node)
		node.Start().AwaitActive()
	}
	l.More(t, ctx, 50)
	l.Stop()
	c.conclude(ctx, h, w, cl)
	node.Stop()
	elector.Stop()
}

// notChosenWhileStopping checks that no election was wasted on a node that was shutting down.
func notChosenWhileStopping(t testing.TB, p *cluster.Member) {
	t.Helper()
	_, after, ok := strings.Cut(p.Out.String(), "event=node_stopping")
	if !ok {
		t.Errorf("%s does not say that it is stopping", p.Name)
	}
	if strings.Contains(after, "event=primary_starting") {
		t.Errorf("%s began a term after it had begun to stop", p.Name)
	}
}
