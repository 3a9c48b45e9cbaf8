package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/leaderlock"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/node"
)

const (
	// explainAfter is how long a node may be unready after its start before it diagnoses the network. Joining normally
	// takes less.
	explainAfter = 5 * time.Second

	// explainTimeout bounds the wait for a node behind a firewall that drops packets.
	explainTimeout = 3 * time.Second
)

// explainIsolation logs the unreachable nodes once, if this node isn't ready soon after its start. With --bucket the
// addresses are guessed and the firewall may still be closed, so the network is the likely cause.
func (proc *process) explainIsolation(ctx context.Context, readiness func() node.Readiness) {
	if wait.For(ctx, explainAfter) != nil {
		return
	}
	if readiness().OK() {
		return
	}
	reg := registry.New(proc.store, proc.Cluster.ClusterID)
	nodes, _, err := reg.NewNodeList().Refresh(ctx)
	if err != nil {
		return // the node reports storage errors itself
	}
	// Machines that have died stay registered for minutes, but soon stop being voters.
	if c, err := reg.Cluster(ctx); err == nil && !c.Primary.IsZero() {
		nodes = slices.DeleteFunc(nodes, func(n registry.Node) bool {
			return n.Ref() != c.Primary && !slices.Contains(c.Durability.Voters, n.Ref())
		})
	}
	reasons := make([]string, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		if n.NodeID != proc.NodeID {
			wg.Go(func() { reasons[i] = proc.whyUnreachable(ctx, n.NodeID, n.PeerAddress()) })
		}
	}
	wg.Wait()
	if cmp.Or(reasons...) == "" {
		return
	}
	lock := proc.renewedLock(ctx)
	for i, n := range nodes {
		why := reasons[i]
		if why == "" || ctx.Err() != nil {
			continue
		}
		if !showsRunning(lock, n.NodeID) {
			why = fmt.Sprintf("node %s doesn't answer at %s, and no elector receives its heartbeats, so its machine is probably down: see netsyctl status",
				n.NodeID, n.PeerAddress())
		}
		proc.log.Warn(why, "event", logevent.PeerUnreachable, "node_id", n.NodeID, "address", n.PeerAddress())
	}
}

// renewedLock waits for the leading elector to renew its lock, and returns the lock's status. It returns nil if no
// elector renews the lock in time.
func (proc *process) renewedLock(ctx context.Context) *leaderlock.Status {
	ctx, cancel := context.WithTimeout(ctx, leaderlock.DefaultTimeout)
	defer cancel()
	first, _ := leaderlock.ReadStatus(ctx, proc.store, bucket.ElectorLockKey, proc.Cluster.ClusterID) // after an error, any version counts as new
	for wait.For(ctx, time.Second) == nil {
		if now, err := leaderlock.ReadStatus(ctx, proc.store, bucket.ElectorLockKey, proc.Cluster.ClusterID); err == nil && now.Version != first.Version {
			return &now
		}
	}
	return nil
}

// showsRunning reports whether a renewed lock shows that the node is running. An unreachable node indicates a network
// problem only if the node is known to be running.
func showsRunning(lock *leaderlock.Status, nodeID string) bool {
	return lock != nil && (leaderlock.NodeOf(lock.LeaderID) == nodeID || (lock.Connectivity != nil && slices.Contains(lock.Connectivity.Nodes, nodeID)))
}

// whyUnreachable returns the likely cause and fix if the node doesn't answer at address, and otherwise "".
func (proc *process) whyUnreachable(ctx context.Context, nodeID, address string) string {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	const otherAddress = "start each node with --advertise-peer HOST:PORT, an address at which the others reach it"
	err := proc.network().Handshake(ctx, address, identity.ExpectNode(proc.Cluster.ClusterID, nodeID))
	dial, _ := errors.AsType[*net.OpError](err)
	switch {
	case err == nil:
		return ""
	case errors.Is(err, identity.ErrWrongName):
		return fmt.Sprintf("a node other than %s answers at %s, so the machines' addresses aren't unique: %s", nodeID, address, otherAddress)
	case errors.As(err, new(*net.DNSError)):
		return fmt.Sprintf("the name of node %s can't be resolved in time (%v): check this machine's DNS servers, or %s",
			nodeID, err, otherAddress)
	case dial != nil && dial.Op == "dial":
		_, peer, _ := net.SplitHostPort(proc.AdvertisePeer)
		_, election, _ := net.SplitHostPort(proc.AdvertiseElection)
		return fmt.Sprintf("can't reach node %s at %s (%v): open TCP ports %s and %s between the machines, or %s",
			nodeID, address, dial.Err, peer, election, otherAddress)
	}
	return fmt.Sprintf("node %s doesn't answer at %s (%v): %s", nodeID, address, err, otherAddress)
}
