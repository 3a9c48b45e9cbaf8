package registry

import (
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

// The jump: a Primary that follows an accepted loss skips every revision that a client may have seen, and marks them
// as compacted. These limits on acknowledgements tell it how far to go. Each skipped revision costs a small record.
const (
	// MostAhead is how many revisions beyond the object log a lone node acknowledges.
	MostAhead = 10_000
	// MostAheadByQuorum is the same for a quorum without a reservation. Earlier versions jump only this far.
	MostAheadByQuorum = 100_000
	// MostReserved is how many revisions beyond the object log a Primary reserves: see Cluster.Reserved.
	MostReserved = 2_500_000
)

// NextReservation returns the value that Cluster.Reserved should have when the object log ends at logged. It grows in
// large steps, to save writes of cluster.json. At least 2.4 million revisions stay reserved, which is 6 h 40 min of 100
// writes a second.
func NextReservation(reserved, logged record.Revision) record.Revision {
	const step = 100_000
	if next := logged + MostReserved; next > reserved+step {
		return next
	}
	return reserved
}

// JumpEnd returns the revision that the jump reaches at least, if the disks that acknowledge under d are lost.
func (d Durability) JumpEnd(logged, reserved record.Revision) record.Revision {
	if d.Alone() != nil {
		return logged + MostAhead
	}
	return max(logged+MostAheadByQuorum, reserved)
}

// Loss is what an accepted loss may have taken: acknowledged writes at revisions after After, up to Until. The
// next Primary uses none of these again.
type Loss struct {
	Node  NodeRef         `json:"node"` // whose disk was given up; of several, the Primary if it was among them
	After record.Revision `json:"after"`
	Until record.Revision `json:"until"`
	At    time.Time       `json:"at"` // when the next Primary found out

	// Epoch is the one in which the loss of a quorum was accepted; 0 for a lone node's, see Local. Until the object log
	// has a record of that epoch or a later one, nodes that were given up can extend it, and After and Until are provisional.
	Epoch record.Epoch `json:"epoch,omitempty"`
}

// AcceptLoss gives up the writes that only lost disks hold, lost's among them. It begins the next epoch without a
// Primary, so that the old one can't change cluster.json any more, under the rule WithoutDisk(survivors). held is the
// last revision that the object log or a survivor has.
func (c *Cluster) AcceptLoss(lost NodeRef, survivors []NodeRef, held record.Revision, now time.Time) {
	c.Epoch++
	c.Primary = NodeRef{}
	if c.Durability.Alone() == nil { // else Local stays, and tells the next Primary
		c.RequireJump(lost, held, now)
	}
	c.Durability = c.Durability.WithoutDisk(survivors)
}

// RequireJump records that a quorum's writes after revision held may be lost, so that the first Primary of c's epoch, or
// of a later one, jumps.
func (c *Cluster) RequireJump(lost NodeRef, held record.Revision, now time.Time) {
	until := max(c.Loss.Until, held+MostAheadByQuorum, c.Reserved)
	c.Loss = Loss{Node: lost, After: held, Until: until, At: now.UTC(), Epoch: c.Epoch}
}

// AtSeal returns the loss as it stands when self, a starting Primary, seals the object log after end. l, d and reserved
// are those of cluster.json. first reports whether self is the first Primary since a loss was accepted: it must then record the
// result before it seals. Until never goes down, so a second loss can't undo a jump that is unfinished.
func (l Loss) AtSeal(d Durability, reserved record.Revision, self NodeRef, end record.Pos) (_ Loss, first bool) {
	if lone, ok := d.Missing(self, end); ok {
		l.Node, l.After, l.Until, first = lone.Node, lone.After, max(l.Until, lone.Until), true
	}
	if end.Epoch < l.Epoch {
		l.After, l.Until, first = end.Revision, max(l.Until, end.Revision+MostAheadByQuorum, reserved), true
	}
	return l, first
}

// Missing returns what the object log, which ends at end, may lack for good when self begins as Primary: ok is
// false if nothing. Nothing is missing while the rule is in force, as the election then had the disk; if self has that
// disk; or if a Primary of a later epoch has written to the log.
func (d Durability) Missing(self NodeRef, end record.Pos) (l Loss, ok bool) {
	if d.Local == nil || d.Alone() != nil || d.Local.Node == self || end.Epoch > d.Local.Epoch {
		return Loss{}, false
	}
	return Loss{Node: d.Local.Node, After: end.Revision, Until: end.Revision + MostAhead}, true
}
