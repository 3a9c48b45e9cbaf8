package node

import (
	"context"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// learn records the contents of cluster.json, which come from the elector or from the node's own read. It ignores a
// state that is older than the one it has.
func (n *Node) learn(cs *pb.ClusterState) {
	if cs.ClusterId != n.o.ClusterID {
		n.log.Error("ignoring the state of another cluster", "event", logevent.ClusterStateRefused, "cluster_id", cs.ClusterId)
		return
	}
	n.state.update(func(s *state) {
		if supersedes(cs, s.cluster) {
			if isNewTerm(cs, s.cluster) {
				n.termsSeen.Add(1)
				n.recordElection(cs, s.cluster)
			}
			s.cluster = cs
		}
	})
}

// supersedes reports whether the cluster state cs replaces the previously known state. Seq is compared only within one
// epoch of one history, because the numbering may restart in a bucket that was rebuilt.
func supersedes(cs, last *pb.ClusterState) bool {
	otherHistory := cs.HistoryId != "" && last.HistoryId != "" && cs.HistoryId != last.HistoryId
	return otherHistory || cs.Epoch > last.Epoch || (cs.Epoch == last.Epoch && cs.Seq >= last.Seq)
}

// named returns the epoch for which cs names this incarnation of the node as Primary, or 0 if it doesn't. It also
// returns 0 while the bucket contradicts the node's history.
func (n *Node) named(cs *pb.ClusterState) record.Epoch {
	if n.witness.Kind().StopsNode() {
		return 0
	}
	if p := cs.Primary; p != nil && p.NodeId == n.o.NodeID && p.Incarnation == n.mvcc.Incarnation() {
		return record.Epoch(cs.Epoch)
	}
	return 0
}

// runRoles is the node's state machine. When the node is named Primary of an epoch that it has not served, runRoles serves
// that term until the epoch is over. When another node is named, runRoles follows that node. It runs in one goroutine, so
// the node never has two roles at once. The two contexts end the Primary's role and the replica's role respectively.
func (n *Node) runRoles(serving, following context.Context) error {
	for {
		changed := n.state.Changed()
		healthy, cs := n.health.Assess().Own.Healthy(), n.ClusterState()
		epoch := n.named(cs)
		es := n.mvcc.ElectionState()
		if n.fatal() != nil {
			return n.fatal()
		}
		// If a start failed before it marked the epoch as served, the node tries again once it is healthy. Becoming
		// healthy changes the state, and so wakes this loop.
		if serving.Err() == nil && epoch > es.Served && epoch >= es.Promised && healthy {
			if err := n.serveTerm(serving, epoch); err != nil {
				return err
			}
			continue
		}
		if l, address, ok := n.primaryToFollow(); ok && n.loader.isPreloaded() {
			if err := n.serveAsReplica(following, l, address); err != nil {
				return err
			}
			if following.Err() == nil {
				continue
			}
		}
		select {
		case <-following.Done():
			return nil
		case <-changed:
		case q := <-n.adoptions:
			q.done <- n.adopt(following, q)
		}
	}
}

// isNewTerm reports whether the cluster state cs names a Primary, while the previous state had no Primary or a
// different epoch.
func isNewTerm(cs, last *pb.ClusterState) bool {
	return cs.Primary != nil && (last.Primary == nil || cs.Epoch != last.Epoch)
}
