//go:build linux

package faults

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestGracefulRestart stops the only node with SIGTERM while clients write, a few times. It also
// kills the node once, with the elector if that is embedded.
func TestGracefulRestart(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string][]cluster.Option{
		"bucket":           {cluster.Nodes(1)},
		"separate elector": withCA(1, 1),
		"embedded elector": withCA(1, 0, cluster.NodeArgs("--with-elector")),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, opts...)
			u, node := c.serve(), c.Node("node-1")
			node.Kill()
			node.Start().AwaitActive()
			for range 3 {
				u.more(50)
				node.Stop()
				notChosenWhileStopping(t, node)
				node.Start().AwaitActive()
			}
			u.more(50)
			u.conclude()
		})
	}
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
