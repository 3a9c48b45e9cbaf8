package registry

import (
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Mode determines how writes are committed.
type Mode string

const (
	ModeObjectStorage Mode = "object-storage"
	ModeQuorum        Mode = "quorum"

	// ModeLocal is for display only: the single voter acknowledges writes from its own disk (see Local). cluster.json
	// stores ModeQuorum in that case.
	ModeLocal Mode = "local"
)

// QuorumMajority is the value of Durability.Quorum that means a majority.
const QuorumMajority = -1

// NodeRef identifies a node together with one incarnation of its data directory.
type NodeRef struct {
	NodeID      string `json:"node_id"`
	Incarnation string `json:"incarnation"`
}

// IsZero reports whether no node is named.
func (r NodeRef) IsZero() bool { return r == NodeRef{} }

func (r NodeRef) String() string {
	if r.IsZero() {
		return "none"
	}
	return r.NodeID + "/" + r.Incarnation
}

// Durability is the rule for acknowledging writes. It also determines the promises that an election needs.
type Durability struct {
	Mode   Mode      `json:"mode"`
	Quorum int       `json:"quorum"` // acks that a commit needs, or QuorumMajority
	Voters []NodeRef `json:"voters"`
	Local  *Local    `json:"local,omitempty"` // nil unless a lone node acknowledges from its own disk
}

// Clone returns a deep copy.
func (d Durability) Clone() Durability {
	d.Voters = slices.Clone(d.Voters)
	if d.Local != nil {
		l := *d.Local
		d.Local = &l
	}
	return d
}

// HasQuorum reports whether writes under d commit by the acks of other nodes.
func (d Durability) HasQuorum() bool { return d.Mode == ModeQuorum && d.Local == nil }

// Equal reports whether d and o are the same rule.
func (d Durability) Equal(o Durability) bool {
	return d.Mode == o.Mode && d.Quorum == o.Quorum && slices.Equal(d.Voters, o.Voters) &&
		(d.Local == nil) == (o.Local == nil) && (d.Local == nil || *d.Local == *o.Local)
}

func (d Durability) validate() error {
	switch {
	case d.Mode != ModeObjectStorage && d.Mode != ModeQuorum && d.Mode != ModeRetired:
		return fmt.Errorf("unknown mode %q", d.Mode)
	case d.Quorum < QuorumMajority:
		return fmt.Errorf("quorum is %d, expected -1 or more", d.Quorum)
	case d.Mode == ModeQuorum && len(d.Voters) == 0:
		return fmt.Errorf("mode %q without voters", d.Mode)
	}
	if l := d.Local; l != nil && (l.Node.NodeID == "" || l.Node.Incarnation == "" || l.Epoch < 1 || l.Window <= 0 || l.AcceptLossAfter < 0) {
		return fmt.Errorf("local is %+v, expected a node, an epoch and a window", *l)
	}
	seen := map[string]bool{}
	for _, v := range d.Voters {
		if v.NodeID == "" || v.Incarnation == "" {
			return fmt.Errorf("a voter without node_id or incarnation")
		}
		if seen[v.NodeID] {
			return fmt.Errorf("voter %q appears twice", v.NodeID)
		}
		seen[v.NodeID] = true
	}
	return nil
}

// EpochStart is the position of an epoch's first record, its seal.
type EpochStart struct {
	Epoch    record.Epoch    `json:"epoch"`
	Revision record.Revision `json:"revision"`
}

// Cluster is one version of cluster.json, the document that decides who may write the history, and by which rule.
//
// In a running cluster it is mostly changed by two processes, each by compare-and-swap:
//
//   - The leading elector raises ElectorTerm when it begins to lead, which makes its predecessor's writes fail. In an
//     election it raises Epoch, and names the Primary.
//   - The Primary changes Durability, and records how far its history may reach (see Registry.UpdateAsPrimary). Its
//     writes fail once the document names another epoch or Primary.
//
// A Cluster remembers the version that it was read from, which is the condition of the next write, and the fields of
// other releases, which that write carries over. So change a copy of one that was read, instead of building a new one.
type Cluster struct {
	ClusterID   string
	HistoryID   string // random, set at creation; empty if only earlier releases have written the document
	Trust       Trust
	Encrypted   bool   // every process needs a master key; permanent once a file is encrypted
	Seq         int64  // grows by one with each write
	WriteID     string // random, new with each write
	ElectorTerm int64  // incremented whenever an elector becomes leader
	Epoch       record.Epoch
	Primary     NodeRef // zero while a term is being prepared

	// LeaseTimeout exceeds the duration of every read lease that may still be valid, whichever elector granted it. It
	// is 0 until an elector sets it.
	LeaseTimeout time.Duration

	CompactionRevision record.Revision
	Origin             record.Revision // last revision of the initial history; 0 if the cluster began empty
	Durability         Durability
	Loss               Loss // the most recently accepted loss, if any
	Move               Move // zero unless the cluster is moving or has moved

	// Reserved is the revision up to which a quorum may acknowledge writes, however far the object log is behind. Earlier
	// versions keep the field, and ignore it.
	Reserved record.Revision
	// DeferredSeal is the last epoch whose Primary may have served before its seal was in the object log. Earlier
	// versions keep this field too.
	DeferredSeal record.Epoch
	// DeferredStarts lists where the epochs of that Primary's history begin, from the end of the
	// object log to its seal. Release 0.5.0 keeps the field, but doesn't update it when it defers a
	// seal.
	DeferredStarts []EpochStart
	// LeaseFreeEpoch is the last epoch whose Primary has promised to use no read lease under a rule
	// with a quorum. See LeaseFree. Earlier versions keep this field.
	LeaseFreeEpoch record.Epoch
	// Logged is a position that the object log has reached: its end, after a clean stop. See Floor. Earlier versions keep
	// this field.
	Logged record.Pos

	version objectstore.Version
	stored  storedCluster // as last read or written
}

// LeaseFree reports whether the Primary uses no read lease for as long as this version is current.
// An election that replaces this very version need not wait for leases.
func (c *Cluster) LeaseFree() bool {
	return c.LeaseFreeEpoch == c.Epoch && !c.Primary.IsZero() && c.Durability.HasQuorum()
}

// Version returns the object store's token for this version of the document.
func (c *Cluster) Version() objectstore.Version { return c.version }

// validate rejects values that no version of Netsy writes.
func (c *Cluster) validate() error {
	bad := func(field, format string, args ...any) error {
		return &DamagedError{Key: ClusterKey, Field: field, Err: fmt.Errorf(format, args...)}
	}
	switch {
	case c.Seq < 1:
		return bad("seq", "is %d, expected 1 or more", c.Seq)
	case c.WriteID == "":
		return bad("write_id", "is empty")
	case c.ElectorTerm < 0:
		return bad("office", "is negative: %d", c.ElectorTerm)
	case c.Epoch < 0:
		return bad("epoch", "is negative: %d", c.Epoch)
	case c.LeaseTimeout < 0:
		return bad("lease_timeout_nanos", "is negative: %d", int64(c.LeaseTimeout))
	case c.CompactionRevision < 0:
		return bad("compaction_revision", "is negative: %d", c.CompactionRevision)
	case c.Reserved < 0:
		return bad("reserved_revision", "is negative: %d", c.Reserved)
	case c.DeferredSeal < 0:
		return bad("deferred_seal_epoch", "is negative: %d", c.DeferredSeal)
	case !ascending(c.DeferredStarts):
		return bad("deferred_epoch_starts", "is %v, expected positive epochs and revisions that ascend", c.DeferredStarts)
	case c.Logged.Epoch < 0:
		return bad("logged_epoch", "is negative: %d", c.Logged.Epoch)
	case c.Logged.Revision < 0:
		return bad("logged_revision", "is negative: %d", c.Logged.Revision)
	case c.Origin < 0:
		return bad("origin", "is negative: %d", c.Origin)
	case c.Loss.After < 0 || c.Loss.Until < c.Loss.After:
		return bad("loss", "goes from revision %d to %d", c.Loss.After, c.Loss.Until)
	case (c.Primary.NodeID == "") != (c.Primary.Incarnation == ""):
		return bad("primary", "names only one of node_id and incarnation")
	case c.Epoch == 0 && !c.Primary.IsZero():
		return bad("primary", "is %s in epoch 0, before the first term", c.Primary)
	}
	if err := c.Durability.validate(); err != nil {
		return bad("durability", "%w", err)
	}
	return nil
}

func ascending(starts []EpochStart) bool {
	var last EpochStart
	for _, s := range starts {
		if s.Epoch <= last.Epoch || s.Revision <= last.Revision {
			return false
		}
		last = s
	}
	return true
}
