package registry

import (
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

// Local lets the only voter acknowledge writes from its own disk. They reach the object log within
// Window; until then a lost disk loses them. Versions that don't know this field see a quorum of one voter: an
// election needs that node with that disk.
//
// It stays in cluster.json when the loss of the disk is accepted, so that the next Primary knows that the
// object log may lack what was acknowledged. See Missing.
type Local struct {
	Node            NodeRef       `json:"node"`
	Epoch           record.Epoch  `json:"epoch"` // in which it began to acknowledge like this
	Window          time.Duration `json:"window_nanos"`
	AcceptLossAfter time.Duration `json:"accept_loss_after_nanos"` // how long an elector waits for the disk; 0: until an operator accepts the loss
}

// Alone returns Local if it is in force: that node is the only voter. Else nil.
func (d Durability) Alone() *Local {
	if d.Mode == ModeQuorum && d.Local != nil && len(d.Voters) == 1 && d.Voters[0] == d.Local.Node {
		return d.Local
	}
	return nil
}

// Shown is the mode for people: ModeLocal if the only voter acknowledges from its own disk.
func (d Durability) Shown() Mode {
	if d.Alone() != nil {
		return ModeLocal
	}
	return d.Mode
}

// WithoutDisk is the rule with which the loss of disks is accepted: an election needs all of voters (quorum 0: no
// acknowledgements ever commit under it), or if there are none any node. It goes with a new epoch without a Primary.
func (d Durability) WithoutDisk(voters []NodeRef) Durability {
	next := Durability{Mode: ModeObjectStorage, Quorum: QuorumMajority, Voters: []NodeRef{}, Local: d.Local}
	if len(voters) > 0 {
		next.Mode, next.Quorum, next.Voters = ModeQuorum, 0, voters
	}
	return next.Clone()
}
