// Package quorum holds the arithmetic that safety rests on: when a write is committed, when a
// Primary has proven that its epoch goes on, and when an election may choose. Any two of
// them that could contradict each other share a voter.
package quorum

import (
	"slices"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

// acksNeeded returns R: how many voters beside the Primary must acknowledge a record before
// it is committed, if the Primary is a voter itself. ok is false where acknowledgements can't
// commit at all: they are switched off, or there are fewer than two voters.
func acksNeeded(d registry.Durability) (r int, ok bool) {
	v := len(d.Voters)
	switch {
	case v < 2 || d.Quorum == 0:
		return 0, false
	case d.Quorum == registry.QuorumMajority:
		return v / 2, true
	default:
		return d.Quorum, d.Quorum < v
	}
}

// Committed returns the newest revision that is on the disks of R voters and of the Primary
// itself; acks has what each node acknowledged. A Primary that is no voter, in this incarnation,
// needs one acknowledgement more. Nodes and incarnations that are no voters don't count.
func Committed(d registry.Durability, self registry.NodeRef, own record.Revision, acks map[registry.NodeRef]record.Revision) record.Revision {
	need, ok := acksNeeded(d)
	if !ok {
		return 0
	}
	if !slices.Contains(d.Voters, self) {
		need++
	}
	var others []record.Revision
	for _, v := range d.Voters {
		if v != self {
			others = append(others, acks[v])
		}
	}
	if len(others) < need {
		return 0
	}
	slices.SortFunc(others, func(a, b record.Revision) int { return int(b - a) })
	return min(own, others[need-1])
}

// Own is what a node knows of its own copy when it may acknowledge from its disk alone.
type Own struct {
	Proven record.Revision // durable here before it was shown that the epoch goes on
	Logged record.Revision // in the object log
	Late   bool            // something that was taken a whole window ago isn't in the object log
}

// CommittedAlone returns the newest revision that a lone node has committed by its own disk; 0 if it may not, or must
// wait for the object log. No other node's promise stands behind such a commit, hence the proof, which
// must be newer than the copy on the disk.
func CommittedAlone(d registry.Durability, self registry.NodeRef, own Own) record.Revision {
	if l := d.Alone(); l == nil || l.Node != self || own.Late {
		return 0
	}
	return min(own.Proven, own.Logged+registry.MostAhead)
}

// Proven reports whether those who answered a round prove, together with the Primary, that no later
// Primary had acknowledged anything by then. None of them had promised a later epoch, and an election
// needs the promise of at least one of them.
func Proven(d registry.Durability, self registry.NodeRef, answered []registry.NodeRef) bool {
	acks := make(map[registry.NodeRef]record.Revision, len(answered))
	for _, a := range answered {
		acks[a] = 1
	}
	return Committed(d, self, 1, acks) == 1
}

// NeededPromises returns how many of the V voters must promise an epoch before an election may choose:
// V-R, and at least one. A commit is on R+1 voters, so V-R promises always include one of them, and
// leave too few for an older Primary to commit again. In object-storage mode every acknowledged write
// is in the object log, so the promise of the node that is chosen is enough.
func NeededPromises(d registry.Durability) int {
	if d.Mode != registry.ModeQuorum {
		return 1
	}
	v, r := len(d.Voters), d.Quorum
	if r == registry.QuorumMajority {
		r = v / 2
	}
	return max(v-r, 1)
}

// EnoughPromises reports whether those who promised are enough under the rule in cluster.json. In quorum
// mode only voters count, each in the incarnation that is a voter: one that lost its disk has lost
// what it acknowledged.
func EnoughPromises(d registry.Durability, promised []registry.NodeRef) bool {
	if d.Mode != registry.ModeQuorum {
		return len(promised) >= NeededPromises(d)
	}
	return len(d.Voters)-len(Missing(d, promised)) >= NeededPromises(d)
}

// Missing returns the voters that did not answer.
func Missing(d registry.Durability, answered []registry.NodeRef) []registry.NodeRef {
	have := make(map[registry.NodeRef]bool, len(answered))
	for _, a := range answered {
		have[a] = true
	}
	var missing []registry.NodeRef
	for _, v := range d.Voters {
		if !have[v] {
			missing = append(missing, v)
		}
	}
	return missing
}
