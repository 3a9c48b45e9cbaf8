package primary

import (
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/record"
)

// ruleInputs holds the inputs for choosing a durability rule.
type ruleInputs struct {
	self     registry.NodeRef
	quorum   int                // as configured; -1 means a majority, 0 disables commits by acks
	voters   []registry.NodeRef // as listed in cluster.json
	replicas []Replica
	caught   map[registry.NodeRef]bool
	removed  []registry.NodeRef // voters whose removal was requested
	local    *registry.Local    // the loss window; nil unless one is configured and this is the only node
	leaving  bool               // the Primary steps down and gives up its vote

	handingOver bool // the Primary steps down, and stays a voter
	logOnly     bool // see Config.LogOnly

	silent, onProbation []registry.NodeRef       // see replicaLiveness
	unfit               func(nodeID string) bool // see Config.Unfit
	mostVoters          int                      // see replicaLiveness
	counting            bool                     // writes are currently committed by acks
}

// wanted returns the rule that cluster.json should have: who votes, and whether acks commit writes. The voters are the
// fit nodes that answer. A replica becomes a voter once it has caught up. A voter that doesn't answer keeps its vote for a
// moment, but only while the other voters can commit without it.
//
// Any choice is safe, because the ledger decides when a rule may be recorded.
func (s *ruleInputs) wanted() registry.Durability {
	d := registry.Durability{Mode: registry.ModeObjectStorage, Quorum: s.quorum, Voters: s.nextVoters()}
	if !s.counting || !s.canCommit(d) {
		d.Voters = slices.DeleteFunc(d.Voters, func(v registry.NodeRef) bool {
			return v != s.self && !slices.ContainsFunc(s.replicas, func(f Replica) bool { return f.Ref == v && s.reliable(f) })
		})
	}
	switch {
	case s.leaving || s.handingOver || s.logOnly:
	case s.canCommit(d) && 2*len(d.Voters) >= s.mostVoters:
		d.Mode = registry.ModeQuorum
	case s.local != nil && slices.Equal(d.Voters, []registry.NodeRef{s.self}):
		d.Mode, d.Quorum, d.Local = registry.ModeQuorum, 0, s.local
	}
	return d
}

func (s *ruleInputs) nextVoters() []registry.NodeRef {
	voters := []registry.NodeRef{}
	for _, v := range s.voters {
		if !s.gone(v) {
			voters = append(voters, v)
		}
	}
	var joining []registry.NodeRef
	if !slices.Contains(voters, s.self) && !s.leaving {
		joining = append(joining, s.self)
	}
	for _, f := range s.replicas {
		if s.reliable(f) && !slices.Contains(voters, f.Ref) && !s.dismissed(f.Ref) && !slices.Contains(s.onProbation, f.Ref) {
			joining = append(joining, f.Ref)
		}
	}
	slices.SortFunc(joining, func(a, b registry.NodeRef) int { return strings.Compare(a.String(), b.String()) })
	return append(voters, joining...)
}

// dismissed reports whether the node is silent or unfit, or its removal was requested.
func (s *ruleInputs) dismissed(v registry.NodeRef) bool {
	return slices.Contains(s.removed, v) || slices.Contains(s.silent, v) || (s.unfit != nil && s.unfit(v.NodeID))
}

// gone reports whether v should no longer vote. That includes a voter whose node has connected with another
// incarnation, which means that its disk was lost.
func (s *ruleInputs) gone(v registry.NodeRef) bool {
	if v.NodeID == s.self.NodeID {
		return s.leaving || v != s.self
	}
	return s.dismissed(v) ||
		slices.ContainsFunc(s.replicas, func(f Replica) bool { return f.Connected && f.Ref.NodeID == v.NodeID && f.Ref != v })
}

// reliable reports whether f can be expected to send acks.
func (s *ruleInputs) reliable(f Replica) bool { return f.Connected && f.Healthy && s.caught[f.Ref] }

// mayInherit reports whether f is eligible to be the next Primary. If the recorded rule lets acks commit writes, f must
// be a voter.
func (s *ruleInputs) mayInherit(f Replica, recorded registry.Durability) bool {
	return s.reliable(f) && !s.dismissed(f.Ref) && (recorded.Mode != registry.ModeQuorum || votes(recorded, f.Ref))
}

func votes(d registry.Durability, ref registry.NodeRef) bool { return slices.Contains(d.Voters, ref) }

// canCommit reports whether the current replicas could commit writes under d.
func (s *ruleInputs) canCommit(d registry.Durability) bool {
	acks := map[registry.NodeRef]record.Revision{}
	for _, f := range s.replicas {
		if s.reliable(f) {
			acks[f.Ref] = 1
		}
	}
	return quorum.Committed(d, s.self, 1, acks) == 1
}
