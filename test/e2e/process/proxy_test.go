//go:build linux

package process

import (
	"net"
	"testing"

	"github.com/netsy-io/netsy/internal/base/testutil/freeport"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// TestProxy: the processes reach each other where the environment names a proxy, which is there
// for object storage.
func TestProxy(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	nobody := "http://" + freeport.Addr(t)
	for _, id := range []string{"node-1", "node-2"} {
		n := c.node(id)
		n.env["HTTP_PROXY"], n.env["HTTPS_PROXY"] = nobody, nobody
		for name, addr := range map[string]string{
			"NETSY_ADVERTISE_CLIENT": n.client, "NETSY_ADVERTISE_PEER": n.peer, "NETSY_ADVERTISE_ELECTION": n.election,
		} {
			_, port, _ := net.SplitHostPort(addr)
			n.env[name] = net.JoinHostPort("LOCALHOST", port) // Go uses no proxy for localhost and 127.0.0.1
		}
	}
	first := c.startNode("node-1", "--with-elector")
	c.awaitActive(t.Context(), first, "node-1") // an elector reached its node
	second := c.startNode("node-2")
	second.AwaitHealth(t.Context(), c.node("node-2").health, "/readyz", "follows the Primary", func(h proc.Health) bool { return h.OK })
	if _, err := c.client("node-2").Get(t.Context(), "k"); err != nil { // it asks the Primary
		t.Error(err)
	}
}
