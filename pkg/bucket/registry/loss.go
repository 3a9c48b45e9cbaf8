package registry

import (
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

// After an accepted loss, the next Primary jumps: it skips every revision that a client may have seen, and marks them
// as compacted. These limits on acknowledged revisions determine the size of the jump. Each skipped revision costs a
// small record.
const (
	// MostAhead is how many revisions beyond the object log a lone node acknowledges.
	MostAhead = 10_000
	// MostAheadByQuorum is the same for a quorum without a reservation. Earlier versions jump only this far.
	MostAheadByQuorum = 100_000
	// MostReserved is how many revisions beyond the object log a Primary reserves: see Cluster.Reserved.
	MostReserved = 2_500_000
)

// NextReservation returns the value that Cluster.Reserved should have, given its current value and the last revision in
// the object log. The value grows in large steps, to save writes of cluster.json. At least 2.4 million revisions stay
// reserved, which lasts 6 h 40 min at 100 writes a second.
func NextReservation(reserved, logged record.Revision) record.Revision {
	const step = 100_000
	if next := logged + MostReserved; next > reserved+step {
		return next
	}
	return reserved
}

// JumpEnd returns the minimum revision to jump to if the disks that acknowledge writes under d are lost.
func (d Durability) JumpEnd(logged, reserved record.Revision) record.Revision {
	if d.Alone() != nil {
		return logged + MostAhead
	}
	return max(logged+MostAheadByQuorum, reserved)
}

// Loss records an accepted loss: acknowledged writes in the revisions (After, Until] may be gone. The next Primary
// reuses none of these revisions.
type Loss struct {
	Node  NodeRef         `json:"node"` // the node whose disk was lost, preferably the Primary; zero if only chunks were lost
	After record.Revision `json:"after"`
	Until record.Revision `json:"until"`
	At    time.Time       `json:"at"` // when the next Primary learned of the loss

	// Others names the other nodes whose disks were lost, separated by spaces. It is only for display.
	Others string `json:"other_nodes,omitempty"`

	// Epoch is the epoch in which the loss of a quorum was accepted, or 0 for the loss of a lone node (see Local).
	// Until the object log has a record of that epoch or a later one, the abandoned nodes can still extend it, so After
	// and Until are provisional.
	Epoch record.Epoch `json:"epoch,omitempty"`
}

// AcceptLoss abandons the writes that exist only on lost disks, and attributes the loss to the given node. It begins a
// new epoch without a Primary, so that the old Primary can no longer change cluster.json, and sets the rule to
// WithoutDisk(survivors). The argument held is the last revision in the object log or on a survivor.
func (c *Cluster) AcceptLoss(lost NodeRef, survivors []NodeRef, held record.Revision, now time.Time) {
	c.Epoch++
	c.Primary = NodeRef{}
	if c.Durability.Alone() == nil { // otherwise the next Primary learns of the loss from Local
		c.RequireJump(lost, held, now)
	}
	c.Durability = c.Durability.WithoutDisk(survivors)
}

// RequireJump records that a quorum's writes after the given revision may be lost. The first Primary of c's epoch, or
// of a later epoch, then skips the revisions that those writes may have used.
func (c *Cluster) RequireJump(lost NodeRef, held record.Revision, now time.Time) {
	until := max(c.Loss.Until, held+MostAheadByQuorum, c.Reserved)
	c.Loss = Loss{Node: lost, After: held, Until: until, At: now.UTC(), Epoch: c.Epoch}
}

// AtSeal returns the updated loss when a starting Primary seals the object log. The argument self is that Primary, and
// the argument end is the log's last position. The receiver and the other arguments come from cluster.json.
//
// The boolean result is true for the first Primary since a loss was accepted. That Primary must record the updated loss
// before it seals. Loss.Until never decreases, so a second loss can't undo an unfinished jump.
func (l Loss) AtSeal(d Durability, reserved record.Revision, self NodeRef, end record.Pos) (_ Loss, first bool) {
	if lone, ok := d.Missing(self, end); ok {
		l.Node, l.After, l.Until, first = lone.Node, lone.After, max(l.Until, lone.Until), true
		l.Others = ""
	}
	if end.Epoch < l.Epoch {
		l.After, l.Until, first = end.Revision, max(l.Until, end.Revision+MostAheadByQuorum, reserved), true
	}
	return l, first
}

// Missing returns the revisions that a lone node may have acknowledged and lost, given the new Primary and the last
// position in the object log. It returns false if nothing can be lost, which is the case if:
//
//   - d.Local is still in effect, so the election included the lone node's disk;
//   - the new Primary has that disk; or
//   - a Primary of a later epoch has written to the log.
func (d Durability) Missing(self NodeRef, end record.Pos) (l Loss, ok bool) {
	if d.Local == nil || d.Alone() != nil || d.Local.Node == self || end.Epoch > d.Local.Epoch {
		return Loss{}, false
	}
	return Loss{Node: d.Local.Node, After: end.Revision, Until: end.Revision + MostAhead}, true
}
