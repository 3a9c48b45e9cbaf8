package node

import (
	"slices"
	"sync"
	"time"

	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/traffic"
	"github.com/netsy-io/netsy/pkg/record"
)

// maxElections is how many elections a node remembers.
const maxElections = 6

// activity holds the data that a node records only for netsyctl status and the status page.
type activity struct {
	clients traffic.Clients

	mu        sync.Mutex
	elections []*pb.SeenElection
}

// recordElection records the new term that the cluster state cs names. The argument last is the previous cluster state.
func (n *Node) recordElection(cs, last *pb.ClusterState) {
	self := cs.Primary.NodeId == n.o.NodeID && cs.Primary.Incarnation == n.mvcc.Incarnation()
	aboutToServe := self && record.Epoch(cs.Epoch) > n.mvcc.ElectionState().Served
	if last.Seq == 0 && !aboutToServe {
		return // the first state after a start may name a Primary that was elected long ago
	}
	a := &n.activity
	a.mu.Lock()
	defer a.mu.Unlock()
	a.elections = append(a.elections, &pb.SeenElection{Epoch: cs.Epoch, Primary: cs.Primary.NodeId, SeenUnix: time.Now().Unix()})
	a.elections = a.elections[max(0, len(a.elections)-maxElections):]
}

// addActivity adds the node's clients and recent elections to s.
func (n *Node) addActivity(s *pb.NodeState) {
	a := &n.activity
	s.Clients = a.clients.Report()
	s.Clients.WithoutUser = a.clients.Userless(n.mvcc.Snapshot().Auth().LacksUser)
	wait := n.hub.LongWait()
	s.Clients.WaitingWatches, s.Clients.WatchWaitNanos = int64(wait.Watches), int64(wait.Longest)
	for _, l := range n.sockets.listeners {
		if l.TLS != nil { // all listeners share the same certificate files
			s.Clients.CertificateExpiresUnix, s.Clients.CaExpiresUnix = l.TLS.NotAfter()
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	s.Elections = slices.Clone(a.elections)
}
