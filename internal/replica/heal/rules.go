package heal

import (
	"slices"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

// peerSum is another node's sum at the same revision as this node's.
type peerSum struct {
	sum     uint64
	healthy bool
}

// verdict is what follows from a comparison.
type verdict int

const (
	undecided verdict = iota // there is nothing to compare with
	agrees
	askBucket
	stay // the copy is wrong, but no other node is known to have a right one
	reload
)

// judge compares a node's sum with its peers' sums, and with the bucket's unless that is nil. doubted says that an
// earlier comparison has failed. Only the bucket can condemn a copy, and only while a healthy peer matches the bucket.
// That peer stays, so not all nodes reload, even if it is the bucket that is wrong.
func judge(own uint64, peers []peerSum, bucket *uint64, doubted bool) verdict {
	switch {
	case bucket != nil && *bucket == own:
		return agrees
	case bucket != nil && slices.Contains(peers, peerSum{*bucket, true}):
		return reload
	case bucket != nil:
		return stay
	case doubted || slices.ContainsFunc(peers, func(p peerSum) bool { return p.sum != own }):
		return askBucket
	case len(peers) > 0:
		return agrees
	}
	return undecided
}

// standing decides whether the cluster can do without a node's files.
type standing struct {
	self         registry.NodeRef
	tail, logged record.Pos // of this node
	cluster      registry.Cluster

	primary       registry.NodeRef // a node that says that it is the active Primary, and healthy; zero: none does
	primaryLogged record.Pos
}

// served reports whether another node is the Primary. A Primary never deletes its copy, so one copy always stays.
func (s standing) served() bool {
	return !s.primary.IsZero() && s.primary == s.cluster.Primary && s.primary.NodeID != s.self.NodeID
}

// holders are the disks on which acknowledged writes may depend.
func (s standing) holders() []registry.NodeRef {
	d := s.cluster.Durability
	if d.Local != nil {
		return append(slices.Clone(d.Voters), d.Local.Node)
	}
	return d.Voters
}

// whyKeepCopy returns why the node must not delete its database, or "" if it may.
func whyKeepCopy(s standing) string {
	switch {
	case !s.served():
		return "no other node is a healthy Primary"
	case slices.Contains(s.holders(), s.self):
		return "this node is still a voter"
	case s.primaryLogged.Less(s.tail):
		return "the bucket doesn't have its last writes yet"
	case s.logged.Less(s.tail) && s.tail.Revision <= s.cluster.Loss.Until:
		return "it may hold the only copy of writes whose loss was accepted"
	}
	return ""
}

// mayEmptyAside reports whether the damaged files of the node's earlier incarnations may go. Nobody knows where they end,
// so after any accepted loss they stay.
func mayEmptyAside(s standing) bool {
	earlier := func(r registry.NodeRef) bool { return r.NodeID == s.self.NodeID && r != s.self }
	return s.served() && !slices.ContainsFunc(s.holders(), earlier) && s.cluster.Loss.Until == 0
}

// prospect decides whether a reload would help a node whose disk is full.
type prospect struct {
	free, own, needed int64 // bytes: of the disk, of this node's database, of the Primary's data; needed 0: not known
	tail, snapshot    record.Revision
	running           time.Duration
}

const (
	// margin is the room that a node needs beyond its data, and the least that a reload must gain.
	margin = 16 << 20
	// sameSnapshotAfter keeps a node from loading, again and again, a snapshot that fills its disk.
	sameSnapshotAfter = 10 * time.Minute
)

// whyNoUse returns why a reload would not make room, or "" if it would.
func whyNoUse(p prospect) string {
	switch {
	case p.needed == 0 || p.own < p.needed+margin || p.free+p.own < p.needed+p.needed/4+margin:
		return "a new copy would not fit either: enlarge the disk, remove other files, or delete keys and compact"
	case p.snapshot < p.tail:
		return "a new copy would replay the writes that filled the disk: wait for the next snapshot, or run netsyctl bucket snapshot create"
	case (p.tail == 0 || p.tail == p.snapshot) && p.running < sameSnapshotAfter:
		return "it may have been loaded just now: the node tries again ten minutes after its start"
	}
	return ""
}
