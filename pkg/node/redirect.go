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
// A node redirects only if it can't serve and its own machine is at fault. In an election, or under a fault that all
// nodes share, no other node would do better. An unfit node that can serve may be a client's only endpoint.
func (n *Node) route() (route, <-chan struct{}) {
	p, changed := n.state.leader()
	return route{p, n.replacement.atFault.Load() && n.stalled()}, changed
}

// stalled reports whether the node lacks a Primary or a working disk, so that requests would time out.
func (n *Node) stalled() bool {
	since, degraded := n.state.leaderlessSince(), n.state.currentDegradation()
	return !since.IsZero() && time.Since(since) >= leaderlessGrace ||
		degraded != nil && degraded.with == disk ||
		n.vitals.disk.Running() >= leaderlessGrace
}

// recordFault records whether f shows this machine to be worse than its peers.
func (n *Node) recordFault(f machineFault) {
	atFault := f.Code != "" && f.Code != codeNeverJoined && !n.alone()
	if n.replacement.atFault.Store(atFault); atFault {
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
