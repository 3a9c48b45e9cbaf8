package elector

import (
	"time"

	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// replacement returns the Primary's condition if a better node could take over now, and otherwise
// the zero value. A Primary that fewer nodes reach than its successor counts as cut off.
func (v *view) replacement() fitness.Condition {
	own := v.conds[v.cluster.Primary.NodeID]
	if own.Flawless() {
		return fitness.Condition{}
	}
	for _, s := range v.successors() {
		switch successorRules.decide(succession{view: v, heir: s, own: own, next: v.conds[s.NodeId]}) {
		case depose:
			return own
		case deposeCutOff:
			reason := "fewer nodes reach it than " + s.NodeId
			return fitness.Condition{Grade: fitness.CutOff, Resource: fitness.Network, Reason: reason}
		}
	}
	return fitness.Condition{}
}

// successors returns the fittest nodes that could win an election. A Primary that may be active is
// deposed only if the election needs no node whose disk or network is as bad as its own, because
// such a node might not promise, or not pass its records on.
func (v *view) successors() []*peerpb.NodeState {
	c := &v.cluster
	if s := v.primary().state; peer.RefOf(s) == c.Primary && !activePrimary(s, c) {
		return prospects(c.Durability, v.heard, v.conds)
	}
	reliable := func(s *peerpb.NodeState) bool {
		own := v.conds[s.NodeId]
		passesOn := own.Resource == fitness.Bucket && mayPromise(s)
		fitter := own.Grade < max(v.conds[c.Primary.NodeID].Grade, fitness.Slow) && ineligible(s) == nil
		return (passesOn || fitter) && s.GetReadiness().GetCode() != "loading"
	}
	return prospects(c.Durability, filter(v.heard, reliable), v.conds)
}

// succession is the input of successorRules: a node that could take the Primary's place.
type succession struct {
	*view
	heir      *peerpb.NodeState
	own, next fitness.Condition // of the Primary, and of the heir
}

func (s succession) tooSoon() bool { return !s.replacements.allowed(s.now) }
func (s succession) fitter() bool  { return max(s.next.Grade, s.next.Rank().Grade) < s.own.Grade }

func (s succession) vacant() bool {
	return !isPrimary(s.primary().state, &s.cluster) && !s.unheardButFollowed()
}

func (s succession) bucketUnproven() bool {
	probes := s.heir.GetVitals().GetBucket()
	return s.testsSuccessors() && (!probes.GetCurrent() || probes.GetBad())
}

func (s succession) reachedByMore() bool {
	_, strands := fitness.Stranded(s.heir, s.heard)
	return !s.own.Grade.Unfit() && s.next.Rank().Grade == fitness.Fit && strands < s.own.Strands
}

func (v *view) unheardButFollowed() bool { return v.primary().state == nil && v.mostNodesFollow() }

// testSuccessorsFor is long enough for failing probes of the bucket to lower a node's rank.
const testSuccessorsFor = 10 * time.Second

// testsSuccessors reports whether the nodes must show that they can write to the bucket.
func (v *view) testsSuccessors() bool {
	return v.unheardButFollowed() && v.now.Sub(v.primary().lastContact) < testSuccessorsFor
}

const (
	firstReplacementPause   = 15 * time.Second
	longestReplacementPause = 10 * time.Minute
)

// replacements limits the rate at which unfit Primaries are replaced.
type replacements struct {
	last  time.Time
	pause time.Duration
}

func (r *replacements) allowed(now time.Time) bool { return now.Sub(r.last) >= r.pause }

func (r *replacements) made(now time.Time) {
	r.last, r.pause = now, min(max(2*r.pause, firstReplacementPause), longestReplacementPause)
}

// sawFitPrimary resets the pause between replacements if the Primary is fit after that pause has elapsed.
func (r *replacements) sawFitPrimary(now time.Time) {
	if r.allowed(now) {
		r.pause = 0
	}
}
