package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/sleep"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/node"
)

const (
	// explainAfter is how long after its start a node that isn't ready looks at the network. Joining takes less.
	explainAfter = 5 * time.Second

	// explainTimeout bounds the wait for a node behind a firewall that drops packets.
	explainTimeout = 3 * time.Second
)

// explainIsolation says once, soon after the start, which of the other nodes can't be reached. With --bucket the
// addresses are guesses, and nobody has been asked to open a firewall, so that is the likely reason for not being ready.
func (d *process) explainIsolation(ctx context.Context, readiness func() node.Readiness) {
	if sleep.For(ctx, explainAfter) != nil || readiness().OK() {
		return
	}
	reg := registry.New(d.store, d.Cluster.ClusterID)
	nodes, _, err := reg.NewNodeList().Refresh(ctx)
	if err != nil {
		return // the node reports object storage itself
	}
	// Machines that have died stay registered for minutes, but soon stop being voters.
	if c, err := reg.Cluster(ctx); err == nil && !c.Primary.IsZero() {
		nodes = slices.DeleteFunc(nodes, func(n registry.Node) bool {
			return n.Ref() != c.Primary && !slices.Contains(c.Durability.Voters, n.Ref())
		})
	}
	var wg sync.WaitGroup
	for _, n := range nodes {
		if n.NodeID != d.NodeID {
			wg.Go(func() {
				if why := d.whyUnreachable(ctx, n.NodeID, n.PeerAddress()); why != "" && ctx.Err() == nil {
					d.log.Warn(why, "event", logevent.PeerUnreachable, "node_id", n.NodeID, "address", n.PeerAddress())
				}
			})
		}
	}
	wg.Wait()
}

// whyUnreachable returns the cause and the cure if the node doesn't answer at its address, else "".
func (d *process) whyUnreachable(ctx context.Context, nodeID, address string) string {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	const otherAddress = "start each node with --advertise-peer HOST:PORT, an address at which the others reach it"
	err := d.network().Handshake(ctx, address, identity.ExpectNode(d.Cluster.ClusterID, nodeID))
	dial, _ := errors.AsType[*net.OpError](err)
	switch {
	case err == nil:
		return ""
	case errors.Is(err, identity.ErrWrongName):
		return fmt.Sprintf("another node than %s answers at %s, so the machines' addresses aren't unique: %s", nodeID, address, otherAddress)
	case dial != nil && dial.Op == "dial":
		_, peer, _ := net.SplitHostPort(d.AdvertisePeer)
		_, election, _ := net.SplitHostPort(d.AdvertiseElection)
		return fmt.Sprintf("can't reach node %s at %s (%v): if it runs, open TCP ports %s and %s between the machines, or %s",
			nodeID, address, dial.Err, peer, election, otherAddress)
	}
	return fmt.Sprintf("node %s doesn't answer at %s (%v): if it runs, %s", nodeID, address, err, otherAddress)
}
