package findings

import (
	"slices"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/quorum"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// Need says whether recovery is the right thing to do.
type Need int

const (
	// Unneeded: in object-storage mode everything acknowledged is in the object log.
	Unneeded Need = iota
	// PrimaryAnswers: a node is Primary, or about to be, or handing over.
	PrimaryAnswers
	// EnoughAnswer: the voters that answer suffice for an election.
	EnoughAnswer
	// Needed: too few voters answer; without them no election can be held.
	Needed
)

// Decision is what Decide makes of the answers.
type Decision struct {
	Verdict Need
	Primary registry.NodeRef // the node of PrimaryAnswers

	Promises  int                // voters that must answer for an election; quorum mode only
	Answering []registry.NodeRef // voters that answer, in the incarnation that is a voter
	Missing   []registry.NodeRef // voters that don't

	Healthy []quorum.Copy // of all healthy nodes that answer

	Best     registry.NodeRef // of all that answer, whose tail is highest; zero: none answers
	BestTail record.Pos
}

// Decide judges by the durability rule in cluster.json and by who answers. It is
// pure. A voter that answers counts even if it isn't healthy: what it holds isn't
// lost, and mending it is the way. One that comes back in another incarnation has
// lost what it held.
func Decide(d registry.Durability, answers []clusterview.Answer) Decision {
	var dec Decision
	for _, a := range answers {
		if a.PrimaryState != peerpb.PrimaryState_PRIMARY_STATE_REPLICA && dec.Primary.IsZero() {
			dec.Primary = a.Node
		}
		if dec.Best.IsZero() || dec.BestTail.Less(a.Tail) {
			dec.Best, dec.BestTail = a.Node, a.Tail
		}
		if a.Health == peerpb.Health_HEALTH_HEALTHY {
			dec.Healthy = append(dec.Healthy, quorum.Copy{Node: a.Node, Tail: a.Tail})
		}
	}
	if d.Mode == registry.ModeQuorum {
		dec.Promises = quorum.NeededPromises(d)
		for _, v := range d.Voters {
			if slices.ContainsFunc(answers, func(a clusterview.Answer) bool { return a.Node == v }) {
				dec.Answering = append(dec.Answering, v)
			} else {
				dec.Missing = append(dec.Missing, v)
			}
		}
	}
	switch {
	case d.Mode != registry.ModeQuorum:
		dec.Verdict = Unneeded
	case !dec.Primary.IsZero():
		dec.Verdict = PrimaryAnswers
	case quorum.EnoughPromises(d, dec.Answering):
		dec.Verdict = EnoughAnswer
	default:
		dec.Verdict = Needed
	}
	return dec
}
