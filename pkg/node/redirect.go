package node

import (
	"time"

	"github.com/netsy-io/netsy/pkg/etcdapi"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// A route is the destination of the requests that need the Primary. With the zero value, those requests wait.
type route struct {
	primary  etcdapi.Primary
	redirect bool // fail the request, so that the client retries it on another node
}

// route returns the current route, or the zero value and a channel that is closed at the next change.
//
// A node redirects only if it can't serve and another node would do better. In an election, or under a fault that all
// nodes share, none would. An unfit node that can serve may be a client's only endpoint.
func (n *Node) route() (route, <-chan struct{}) {
	p, changed := n.state.leader()
	return route{p, n.replacement.peersAreBetter.Load() && n.stalled()}, changed
}

// stalled reports whether the node lacks a Primary or a working disk, so that requests would time out.
func (n *Node) stalled() bool {
	since, degraded := n.state.leaderlessSince(), n.state.currentDegradation()
	return !since.IsZero() && time.Since(since) >= leaderlessGrace ||
		degraded != nil && degraded.with == disk ||
		n.vitals.disk.Running() >= leaderlessGrace
}

// compareWithPeers records whether other nodes would serve clients better. They would if f shows that this machine is
// at fault, or if this node is still loading while another node is the active Primary.
func (n *Node) compareWithPeers(f machineFault) {
	atFault := f.Code != "" && f.Code != codeNeverJoined && !n.alone()
	better := atFault || n.loading.Load() && n.vitals.reportsActive(n.ClusterState().Primary.GetNodeId())
	if n.replacement.peersAreBetter.Store(better); better {
		n.state.update(func(*state) {}) // wakes the requests that wait for a Primary
	}
}

// unfitReplica returns why a load balancer should prefer other nodes, or nil. An unfit Primary stays in service, because
// all requests depend on it anyway.
func (n *Node) unfitReplica() *pb.Unfit {
	if term, _ := n.state.current(); term != nil {
		return nil
	}
	return n.vitals.unfit(n.o.NodeID)
}
