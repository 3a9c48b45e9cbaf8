package node

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// findPrimaryEvery is how often a node without an elector looks for the Primary.
const findPrimaryEvery = time.Second

// findPrimary lets a node that the leading elector can't reach follow a new Primary, until ctx
// ends. A node that has never joined waits for the elector, so that a wrong address shows at once.
func (n *Node) findPrimary(ctx context.Context) {
	for wait.ForTick(ctx, findPrimaryEvery) == nil {
		if n.recentContact() || n.learnFromPeers() {
			continue
		}
		// The Primary may be a member that this node doesn't know yet.
		seen, joined := n.witness.Seen()
		if !joined || int64(seen.Epoch) <= n.ClusterState().Epoch || !n.health.Facts().LeftOut() {
			continue
		}
		if err := n.readClusterState(ctx); err != nil {
			n.log.Debug("could not read from the bucket which node is the Primary", "error", err)
		}
	}
}

// learnFromPeers reports whether a member answers this node's probes as the Primary of a later epoch.
func (n *Node) learnFromPeers() bool {
	p, known := n.health.AnsweringPrimary(), n.ClusterState()
	if p.GetServedEpoch() <= known.Epoch || p.GetHistory().GetId() != known.HistoryId {
		return false
	}
	next := proto.CloneOf(known)
	next.Epoch = p.ServedEpoch
	next.Primary = &pb.NodeRef{NodeId: p.NodeId, Incarnation: p.Incarnation}
	next.Objection, next.Shortage = "", ""
	n.learn(next)
	return true
}

// readClusterState reads from the bucket what the elector would have sent, if another node has
// become the Primary.
func (n *Node) readClusterState(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storageTimeout)
	defer cancel()
	c, err := n.witnessed.Cluster(ctx)
	if err != nil {
		return err
	}
	if c.Primary.IsZero() || c.Primary.NodeID == n.o.NodeID {
		return nil
	}
	nodes, _, err := n.witnessed.NewNodeList().Refresh(ctx)
	if err != nil {
		return err
	}
	members, err := n.witnessed.Members(ctx)
	if err != nil {
		return err
	}
	peerNode{n}.ClusterState(peer.ClusterState(n.o.ClusterID, &c, &members, nodes))
	return nil
}
