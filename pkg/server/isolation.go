package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// ErrSuperseded is returned by a node with Options.ExitIfSuperseded after another node has replaced it.
var ErrSuperseded = errors.New("another member has taken over")

// successorInterval is the time between checks for a successor. While the node is healthy, the checks make no requests
// to the bucket.
const successorInterval = 2 * time.Second

// lookout finds out whether a node is cut off from a Primary that is running.
type lookout struct {
	clusterID, nodeID string
	store             objectstore.Store
	network           Network
}

func (proc *process) lookout() lookout {
	return lookout{clusterID: proc.Cluster.ClusterID, nodeID: proc.NodeID, store: proc.store, network: proc.network()}
}

// awaitSuccessor returns ErrSuperseded if n has served without ever reaching a peer, and a Primary that it can't reach
// is now running. That happens on platforms that freeze instances and don't connect them. A node that has reached a peer
// is only partitioned, and keeps waiting for the network.
func (l lookout) awaitSuccessor(ctx context.Context, n *node.Node) error {
	reachable := func(m *pb.Member) bool {
		return m.NodeId != l.nodeID && len(m.PeerUrls) > 0 && l.nodeAnswers(ctx, m.NodeId, registry.Address(m.PeerUrls[0]))
	}
	for err := n.AwaitLeader(ctx); err == nil; err = wait.For(ctx, successorInterval) {
		if slices.ContainsFunc(n.ClusterState().GetMembers(), reachable) {
			break
		}
		if r := n.Readiness(); r.OK() && r.Warning.Code != node.CodeNoElector {
			continue
		}
		if p, ok := l.unreachablePrimary(ctx); ok && showsRunning(l.renewedLock(ctx), p.NodeID) {
			return fmt.Errorf("%w: %s is the Primary, and can't be reached at %s", ErrSuperseded, p.NodeID, p.PeerAddress())
		}
	}
	return nil
}

// unreachablePrimary returns the Primary that the bucket names, if it is another node and doesn't answer.
func (l lookout) unreachablePrimary(ctx context.Context) (p registry.Node, ok bool) {
	reg := registry.New(l.store, l.clusterID)
	c, err := reg.Cluster(ctx)
	if err != nil || c.Primary.IsZero() || c.Primary.NodeID == l.nodeID {
		return p, false
	}
	p, err = reg.Node(ctx, c.Primary.NodeID)
	return p, err == nil && !p.Gone && !l.nodeAnswers(ctx, p.NodeID, p.PeerAddress())
}

// handshakeTimeout bounds the wait for a node behind a firewall that drops packets.
const handshakeTimeout = 3 * time.Second

// nodeAnswers reports whether the node answers at address.
func (l lookout) nodeAnswers(ctx context.Context, nodeID, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	return l.network.Handshake(ctx, address, identity.ExpectNode(l.clusterID, nodeID)) == nil
}

// renewedLock waits for the leading elector to renew its lock, and returns the lock's status. It returns nil if no
// elector renews the lock in time.
func (l lookout) renewedLock(ctx context.Context) *leaderlock.Status {
	ctx, cancel := context.WithTimeout(ctx, leaderlock.DefaultTimeout)
	defer cancel()
	first, _ := leaderlock.ReadStatus(ctx, l.store, bucket.ElectorLockKey, l.clusterID) // after an error, any version counts as new
	for wait.For(ctx, time.Second) == nil {
		if now, err := leaderlock.ReadStatus(ctx, l.store, bucket.ElectorLockKey, l.clusterID); err == nil && now.Renewal != first.Renewal {
			return &now
		}
	}
	return nil
}

// showsRunning reports whether a renewed lock shows that the node is running. A Primary that doesn't answer may be
// dead, and then it has not replaced this node.
func showsRunning(lock *leaderlock.Status, nodeID string) bool {
	return lock != nil && (leaderlock.NodeOf(lock.LeaderID) == nodeID || (lock.Connectivity != nil && slices.Contains(lock.Connectivity.Nodes, nodeID)))
}
