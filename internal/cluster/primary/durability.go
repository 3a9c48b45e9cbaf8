package primary

import (
	"slices"
	"strings"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/quorum"
	"github.com/netsy-io/netsy/pkg/record"
)

// ruleInputs is what the choice of a durability rule depends on.
type ruleInputs struct {
	self      registry.NodeRef
	quorum    int                // as configured; -1: majority; 0: never by acks
	voters    []registry.NodeRef // of cluster.json
	followers []Follower         // of this term
	caught    map[registry.NodeRef]bool
	removed   []registry.NodeRef // to be voters no longer
	local     *registry.Local    // the loss window that a lone node may use; nil: none, or there are others
	leaving   bool               // the Primary itself steps down for good

	handingOver bool // the Primary steps down, and stays a voter
	logOnly     bool // see Config.LogOnly

	silent, onProbation []registry.NodeRef       // see attendance
	unfit               func(nodeID string) bool // see Config.Unfit
	mostVoters          int                      // see attendance
	counting            bool                     // acks commit writes now
}

// wanted returns the rule that cluster.json should have: who votes, and whether acks commit writes. The voters are the
// fit nodes that answer. A follower becomes a voter once it has caught up. A voter that doesn't answer keeps its vote for a
// moment, but only while the other voters can commit without it.
//
// All of this is safe in any combination, because the rule changes only while
// acks commit nothing and everything acknowledged is in the object log.
func (s *ruleInputs) wanted() registry.Durability {
	d := registry.Durability{Mode: registry.ModeObjectStorage, Quorum: s.quorum, Voters: s.nextVoters()}
	if !s.counting || !s.canCommit(d) {
		d.Voters = slices.DeleteFunc(d.Voters, func(v registry.NodeRef) bool {
			return v != s.self && !slices.ContainsFunc(s.followers, func(f Follower) bool { return f.Ref == v && s.sound(f) })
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
	for _, f := range s.followers {
		if s.sound(f) && !slices.Contains(voters, f.Ref) && !s.dismissed(f.Ref) && !slices.Contains(s.onProbation, f.Ref) {
			joining = append(joining, f.Ref)
		}
	}
	slices.SortFunc(joining, func(a, b registry.NodeRef) int { return strings.Compare(a.String(), b.String()) })
	return append(voters, joining...)
}

// dismissed reports whether the node is silent or unfit, or its removal was asked for.
func (s *ruleInputs) dismissed(v registry.NodeRef) bool {
	return slices.Contains(s.removed, v) || slices.Contains(s.silent, v) || s.unfit != nil && s.unfit(v.NodeID)
}

// gone reports whether v is to be a voter no longer. Another incarnation of its node shows that its disk is lost.
func (s *ruleInputs) gone(v registry.NodeRef) bool {
	if v.NodeID == s.self.NodeID {
		return s.leaving || v != s.self
	}
	return s.dismissed(v) ||
		slices.ContainsFunc(s.followers, func(f Follower) bool { return f.Connected && f.Ref.NodeID == v.NodeID && f.Ref != v })
}

// sound: f can be relied on to send acks.
func (s *ruleInputs) sound(f Follower) bool { return f.Connected && f.Healthy && s.caught[f.Ref] }

// mayInherit: f could be the next Primary and hold everything soon. Where acks may have
// acknowledged, by the rule that is recorded, it is a voter.
func (s *ruleInputs) mayInherit(f Follower, recorded registry.Durability) bool {
	return s.sound(f) && !s.dismissed(f.Ref) && (recorded.Mode != registry.ModeQuorum || votes(recorded, f.Ref))
}

func votes(d registry.Durability, ref registry.NodeRef) bool { return slices.Contains(d.Voters, ref) }

// canCommit says whether acks would commit under d as things are.
func (s *ruleInputs) canCommit(d registry.Durability) bool {
	acks := map[registry.NodeRef]record.Revision{}
	for _, f := range s.followers {
		if s.sound(f) {
			acks[f.Ref] = 1
		}
	}
	return quorum.Committed(d, s.self, 1, acks) == 1
}
