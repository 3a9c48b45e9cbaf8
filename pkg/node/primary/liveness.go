package primary

import (
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// silenceLimit is how long a voter may be unresponsive, or make no progress storing records, before the Primary
	// drops it.
	silenceLimit = fitness.SilenceLimit
	// livenessCheckInterval is how often the Primary checks for silent voters while no acks arrive.
	livenessCheckInterval = 500 * time.Millisecond

	// A node that was dropped a second time must answer for firstProbation before it votes again. Each further drop
	// doubles that time, up to longestProbation.
	firstProbation   = 2 * time.Second
	longestProbation = time.Minute
	// forgetAfter is how long a drop counts against a node.
	forgetAfter = 3 * longestProbation

	// minorityWait is how long a Primary that has lost most of its voters stays in mode object-storage. They may be the
	// larger side of a partition, which can elect a Primary only in that mode.
	minorityWait = 30 * time.Second
)

// replicaLiveness tracks which nodes respond to the Primary. It only influences who should vote, so safety does not
// depend on it. The caller supplies the time.
type replicaLiveness struct {
	nodes map[registry.NodeRef]*nodeLiveness
	unfit func(nodeID string) bool // see Config.Unfit

	// The results of the last call of observe.
	silent       []registry.NodeRef // nodes that have not answered for silenceLimit
	onProbation  []registry.NodeRef // nodes that may not become voters yet
	mostVoters   int                // the largest number of voters within minorityWait
	mostVotersAt time.Time
}

type nodeLiveness struct {
	receipt    record.Revision // the node's last ack
	quietSince time.Time       // when the node stopped responding or acknowledging; zero if it has not
	heardSince time.Time       // when the node last became responsive; zero while it is not
	drops      int
	droppedAt  time.Time
}

// observe updates the liveness of the replicas, and of the voters that have not connected in this term. The argument
// sent is the last revision that was sent to the replicas.
func (a *replicaLiveness) observe(replicas []Replica, voters []registry.NodeRef, sent record.Revision, now time.Time) {
	for _, f := range replicas {
		a.expect(f.Ref)
	}
	for _, v := range voters {
		a.expect(v)
	}
	if len(voters) >= a.mostVoters || now.Sub(a.mostVotersAt) >= minorityWait {
		a.mostVoters, a.mostVotersAt = len(voters), now
	}
	a.silent, a.onProbation = a.silent[:0], a.onProbation[:0]
	for ref, n := range a.nodes {
		if now.Sub(n.droppedAt) >= forgetAfter {
			n.drops = 0
		}
		var f Replica
		if i := slices.IndexFunc(replicas, func(f Replica) bool { return f.Ref == ref }); i >= 0 {
			f = replicas[i]
		} else if n.drops == 0 && !slices.Contains(voters, ref) {
			delete(a.nodes, ref)
			continue
		}
		if n.observe(f, sent, now) {
			a.silent = append(a.silent, ref)
		}
		if a.unfit != nil && a.unfit(ref.NodeID) {
			n.heardSince = time.Time{} // a verdict that comes and goes must not cause a swap each time
		}
		if n.heardSince.IsZero() || now.Sub(n.heardSince) < probation(n.drops) {
			a.onProbation = append(a.onProbation, ref)
		}
	}
}

func (a *replicaLiveness) expect(ref registry.NodeRef) {
	if a.nodes[ref] == nil {
		a.nodes[ref] = &nodeLiveness{}
	}
}

// observe records the node's state, and reports whether the node is silent.
func (n *nodeLiveness) observe(f Replica, sent record.Revision, now time.Time) (silent bool) {
	switch {
	case f.Healthy && (f.Receipt >= sent || f.Receipt > n.receipt):
		n.quietSince = time.Time{}
	case n.quietSince.IsZero():
		n.quietSince = now
	}
	n.receipt = f.Receipt
	silent = !n.quietSince.IsZero() && now.Sub(n.quietSince) >= silenceLimit
	switch {
	case !f.Healthy || silent:
		n.heardSince = time.Time{}
	case n.heardSince.IsZero():
		n.heardSince = now
	}
	return silent
}

// dropped records that a node was dropped from the voters, unless it has not acknowledged anything in this term.
func (a *replicaLiveness) dropped(ref registry.NodeRef, now time.Time) {
	if n := a.nodes[ref]; n != nil && n.receipt > 0 {
		n.drops, n.droppedAt, n.heardSince = n.drops+1, now, time.Time{}
	}
}

// probation returns how long a node must be responsive before it votes again. There is no probation after the first
// drop, because an ordinary restart also causes a drop.
func probation(drops int) time.Duration {
	if drops < 2 {
		return 0
	}
	return min(firstProbation<<min(drops-2, 10), longestProbation)
}
