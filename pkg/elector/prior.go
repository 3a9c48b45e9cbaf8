package elector

import (
	"cmp"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// prior is the input of priorRules: the leader's view, and the previous Primary's state, if it has answered.
type prior struct {
	*view
	answer *peerpb.NodeState
}

// judge decides whether a new term may begin: it returns proceed, keep, tell or hold. Reads under a
// lease are linearizable only if this decision is correct. The safety of writes does not depend on it.
func (p prior) judge() action {
	switch a := priorRules.decide(p); {
	case a != depose:
		return cmp.Or(a, hold)
	case p.leasesOver() || p.cluster.LeaseFree():
		return proceed
	}
	return hold
}

// hasPrimary reports whether the Primary is serving its term, according to its heartbeats, and need not be replaced.
func (v *view) hasPrimary() bool {
	p := prior{v, v.primary().state}
	return p.serving() && p.judge() == keep
}

func (v *view) firstTerm() bool  { return v.cluster.Epoch == 0 }
func (v *view) leasesOver() bool { return v.leases.over(v.now) }
func (p prior) answered() bool   { return fromPrimary(p.answer, &p.cluster) }
func (p prior) serving() bool    { return isPrimary(p.answer, &p.cluster) }
func (p prior) untold() bool     { return p.mayStart() && p.announced.seq != p.cluster.Seq }

func (p prior) outranked() bool { return p.replacement().Grade.Unfit() }

func (p prior) justTold() bool {
	return p.mayStart() && p.now.Sub(p.announced.at) < p.opt.PrimaryPriorTimeout
}

// mayStart reports whether the Primary has not begun its term, but still can.
func (p prior) mayStart() bool {
	epoch := int64(p.cluster.Epoch)
	return p.answered() && p.answer.ServedEpoch < epoch && p.answer.PromisedEpoch <= epoch
}

// steppedDown never goes stale, because a node never serves an epoch twice.
func (p prior) steppedDown() bool {
	return p.answered() && record.Epoch(p.answer.ServedEpoch) == p.cluster.Epoch && !inTerm(p.answer)
}

// drained reports whether no read lease can be in use, provided that the leader grants no more. Only the Primary that
// cluster.json names can have one, so it is enough that this Primary has stepped down. The argument is the state of the
// node in the elector's own process, which may have stopped before a heartbeat could say so.
func (v *view) drained(own *peerpb.NodeState) bool {
	return v.leasesOver() || prior{v, own}.steppedDown() || prior{v, v.primary().lastState}.steppedDown()
}

func (v *view) promisedNext() bool {
	return v.anyNode(func(n contact) bool { return record.Epoch(n.state.GetPromisedEpoch()) == v.cluster.Epoch+1 })
}

// mostNodesFollow reports whether the Primary and its replicas outnumber the other nodes. A node with a
// bad link to the Primary doesn't count, because it could not connect again.
func (v *view) mostNodesFollow() bool {
	replicas := 0
	for _, s := range v.heard {
		if record.Epoch(s.GetFollowingEpoch()) == v.cluster.Epoch && !s.GetVitals().GetLinks()[v.cluster.Primary.NodeID].GetBad() {
			replicas++
		}
	}
	return replicas > 0 && 1+replicas > len(v.heard)-replicas
}

// lostByVoters reports whether the voters that follow no Primary are enough for an election.
func (v *view) lostByVoters() bool {
	var lost []registry.NodeRef
	for _, s := range v.heard {
		if s.GetFollowingEpoch() == 0 && peer.RefOf(s) != v.cluster.Primary {
			lost = append(lost, peer.RefOf(s))
		}
	}
	return quorum.EnoughPromises(v.cluster.Durability, lost)
}

// hastePause is how long the leader gives refusing Primaries the leases' timeout, after one that it
// had deposed turned out to be running.
const hastePause = 10 * time.Minute

// lost reports whether a lease-free Primary is lost to both the leader and the voters.
func (v *view) lost() bool {
	n, registered := v.nodes[v.cluster.Primary.NodeID]
	neverHeard := registered && n.lastState == nil && v.now.Sub(n.lastContact) >= lateGrace // a new leader
	paused := v.now.Sub(v.hasty) < hastePause
	return v.cluster.LeaseFree() && (n.unreachable || neverHeard) && !paused && v.lostByVoters()
}

// primaryMayReturn reports whether the Primary was serving when it fell silent, and could continue.
func (v *view) primaryMayReturn() bool {
	n := v.primary()
	return n.state == nil && isPrimary(n.lastState, &v.cluster) && !v.promisedNext()
}

// fromPrimary reports whether s is complete, and comes from the incarnation that c names.
func fromPrimary(s *peerpb.NodeState, c *registry.Cluster) bool {
	complete := s.GetPrimaryState() != peerpb.PrimaryState_PRIMARY_STATE_UNSPECIFIED
	return complete && !c.Primary.IsZero() && peer.RefOf(s) == c.Primary
}

// isPrimary reports whether s shows that c's Primary is starting, active or draining in c's epoch, and not broken.
func isPrimary(s *peerpb.NodeState, c *registry.Cluster) bool {
	return fromPrimary(s, c) && record.Epoch(s.ServedEpoch) == c.Epoch && inTerm(s) && !broken(s)
}

func inTerm(s *peerpb.NodeState) bool {
	return s.PrimaryState != peerpb.PrimaryState_PRIMARY_STATE_REPLICA
}

// broken reports whether a Primary considers itself degraded. Loading is normal during a start, and a draining Primary
// will end its term by itself.
func broken(a *peerpb.NodeState) bool {
	return a.Health == peerpb.Health_HEALTH_DEGRADED && a.PrimaryState != peerpb.PrimaryState_PRIMARY_STATE_DRAINING
}

// activePrimary reports whether s is the Primary that c names, and is active.
func activePrimary(s *peerpb.NodeState, c *registry.Cluster) bool {
	return isPrimary(s, c) && s.PrimaryState == peerpb.PrimaryState_PRIMARY_STATE_ACTIVE
}
