package registry

import (
	"cmp"
	"encoding/json/jsontext"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// storedCluster is the JSON of cluster.json. Cluster explains the fields.
type storedCluster struct {
	ClusterID          string           `json:"cluster_id"` // with the mark of an encrypted cluster
	HistoryID          string           `json:"history_id,omitzero"`
	Trust              Trust            `json:"trust,omitzero"`
	Seq                int64            `json:"seq"`
	WriteID            string           `json:"write_id"`
	ElectorTerm        int64            `json:"office"`
	Epoch              record.Epoch     `json:"epoch"`
	Primary            storedPrimary    `json:"primary"`
	LeaseTimeout       time.Duration    `json:"lease_timeout_nanos"`
	CompactionRevision record.Revision  `json:"compaction_revision"`
	Origin             record.Revision  `json:"origin"`
	Durability         storedDurability `json:"durability"`
	Loss               Loss             `json:"loss,omitzero"`
	Move               Move             `json:"move,omitzero"`
	Reserved           record.Revision  `json:"reserved_revision,omitzero"`
	DeferredSeal       record.Epoch     `json:"deferred_seal_epoch,omitzero"`
	DeferredStarts     []EpochStart     `json:"deferred_epoch_starts,omitzero"`
	LeaseFreeEpoch     record.Epoch     `json:"lease_free_epoch,omitzero"`
	LoggedEpoch        *record.Epoch    `json:"logged_epoch,omitzero"` // stored with LoggedRevision, even if it is 0
	LoggedRevision     record.Revision  `json:"logged_revision,omitzero"`

	// A cluster doesn't depend on these two, so they stay raw, and damage in them stops nothing.
	Settings jsontext.Value `json:"settings,omitzero"`
	Cutover  jsontext.Value `json:"cutover,omitzero"`

	Unknown jsontext.Value `json:",embed"`
}

// requiredOfCluster lists the fields that every release has written.
var requiredOfCluster = []jsontext.Pointer{
	"/seq", "/write_id", "/office", "/epoch", "/compaction_revision", "/origin",
	"/primary", "/primary/node_id", "/primary/incarnation",
	"/durability", "/durability/mode", "/durability/quorum", "/durability/voters",
}

// The unknown fields of a Primary, a voter or a lone node describe that node, so they are dropped with it.
type (
	storedPrimary struct {
		NodeRef
		Unknown jsontext.Value `json:",embed"`
	}
	storedVoter struct {
		Incarnation string         `json:"incarnation"`
		NodeID      string         `json:"node_id"`
		Unknown     jsontext.Value `json:",embed"`
	}
	storedLocal struct {
		Local
		Unknown jsontext.Value `json:",embed"`
	}
)

func (v storedVoter) ref() NodeRef { return NodeRef{v.NodeID, v.Incarnation} }

type storedDurability struct {
	Local   *storedLocal   `json:"local,omitzero"`
	Mode    Mode           `json:"mode"`
	Quorum  int            `json:"quorum"`
	Voters  []storedVoter  `json:"voters"`
	Unknown jsontext.Value `json:",embed"`
}

func parseCluster(b []byte, v objectstore.Version, clusterID string) (Cluster, error) {
	o, err := parseClusterObject(b, v)
	if err != nil {
		return Cluster{}, err
	}
	marked, err := o.clusterID()
	if err != nil {
		return Cluster{}, err
	}
	if found, _ := encryption.UnmarkID(marked); found != clusterID {
		return Cluster{}, &ClusterMismatchError{Key: ClusterKey, Want: clusterID, Found: found}
	}
	var s storedCluster
	if err := o.decode(&s, requiredOfCluster...); err != nil {
		return Cluster{}, err
	}
	c := s.cluster(v)
	if err := c.validate(); err != nil {
		return Cluster{}, err
	}
	if c.Durability.Mode == ModeRetired {
		return Cluster{}, &RetiredError{c}
	}
	return c, nil
}

func (s storedCluster) cluster(v objectstore.Version) Cluster {
	c := Cluster{
		HistoryID: s.HistoryID, Trust: s.Trust, Seq: s.Seq, WriteID: s.WriteID,
		ElectorTerm: s.ElectorTerm, Epoch: s.Epoch, Primary: s.Primary.NodeRef, LeaseTimeout: s.LeaseTimeout,
		CompactionRevision: s.CompactionRevision, Origin: s.Origin, Durability: s.Durability.rule(), Loss: s.Loss, Move: s.Move,
		Reserved: s.Reserved, DeferredSeal: s.DeferredSeal, DeferredStarts: slices.Clone(s.DeferredStarts), LeaseFreeEpoch: s.LeaseFreeEpoch,
		Logged: record.Pos{Revision: s.LoggedRevision}, version: v, stored: s,
	}
	c.ClusterID, c.Encrypted = encryption.UnmarkID(s.ClusterID)
	if s.LoggedEpoch != nil {
		c.Logged.Epoch = *s.LoggedEpoch
	}
	return c
}

// encode advances c to its next version, and returns the JSON. The caller updates the version token after the write.
func (c *Cluster) encode() []byte {
	c.Seq++
	c.WriteID = newWriteID()
	s := &c.stored
	s.ClusterID, s.Trust = encryption.MarkID(c.ClusterID, c.Encrypted), c.Trust
	s.Seq, s.WriteID = c.Seq, c.WriteID
	s.ElectorTerm, s.Epoch, s.LeaseTimeout = c.ElectorTerm, c.Epoch, c.LeaseTimeout
	s.CompactionRevision, s.Origin, s.Move = c.CompactionRevision, c.Origin, c.Move
	if s.Primary.NodeRef != c.Primary {
		s.Primary = storedPrimary{NodeRef: c.Primary}
	}
	s.Durability = s.Durability.with(c.Durability)

	// No write removes the remaining fields: a zero leaves the stored value.
	s.HistoryID = cmp.Or(c.HistoryID, s.HistoryID)
	s.Reserved = cmp.Or(c.Reserved, s.Reserved)
	s.DeferredSeal = cmp.Or(c.DeferredSeal, s.DeferredSeal)
	s.LeaseFreeEpoch = cmp.Or(c.LeaseFreeEpoch, s.LeaseFreeEpoch)
	if len(c.DeferredStarts) > 0 {
		s.DeferredStarts = slices.Clone(c.DeferredStarts)
	}
	if c.Logged.Revision > 0 {
		s.LoggedEpoch, s.LoggedRevision = new(c.Logged.Epoch), c.Logged.Revision
	}
	if c.Loss.Until > 0 {
		s.Loss = c.Loss
	}
	return encodeObject(s)
}

func (s storedDurability) rule() Durability {
	d := Durability{Mode: s.Mode, Quorum: s.Quorum, Voters: []NodeRef{}}
	for _, v := range s.Voters {
		d.Voters = append(d.Voters, v.ref())
	}
	if s.Local != nil {
		d.Local = new(s.Local.Local)
	}
	return d
}

// with returns the stored form of d. It has the unknown fields of s, and of the nodes that remain.
func (s storedDurability) with(d Durability) storedDurability {
	next := storedDurability{Mode: d.Mode, Quorum: d.Quorum, Voters: []storedVoter{}, Unknown: s.Unknown}
	for _, ref := range d.Voters {
		voter := storedVoter{NodeID: ref.NodeID, Incarnation: ref.Incarnation}
		if i := slices.IndexFunc(s.Voters, func(v storedVoter) bool { return v.ref() == ref }); i >= 0 {
			voter = s.Voters[i]
		}
		next.Voters = append(next.Voters, voter)
	}
	switch {
	case d.Local == nil:
	case s.Local != nil && s.Local.Local == *d.Local:
		next.Local = s.Local
	default:
		next.Local = &storedLocal{Local: *d.Local}
	}
	return next
}
