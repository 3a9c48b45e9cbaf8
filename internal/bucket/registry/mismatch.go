package registry

import (
	"cmp"
	"fmt"

	"github.com/netsy-io/netsy/pkg/record"
)

// This file decides whether a bucket still holds the history that a process has seen. People empty buckets, put
// old copies back, and point nodes at another cluster's bucket. The rules here are pure; DESIGN.md explains them.

// ClusterVersion identifies a version of cluster.json well enough to tell whether another version can have followed it. A field
// with its zero value is unknown, and never causes a mismatch.
type ClusterVersion struct {
	ID          string       `json:"id"` // of the history
	Epoch       record.Epoch `json:"epoch"`
	Primary     string       `json:"primary"` // node id of that epoch's Primary
	ElectorTerm int64        `json:"office"`  // the elector's term
	Seq         int64        `json:"seq"`     // known only together with ElectorTerm
}

// changes counts the writes to cluster.json other than those by which an elector begins to lead. Seq alone would not
// do: electors that restart on an old copy raise it until the copy looks new.
func (m ClusterVersion) changes() int64 { return m.Seq - m.ElectorTerm }

// CompareVersions reports how cluster.json, which is now at mark now, contradicts a version that was seen before it was read.
// It returns nil if now can be that version or a later one.
func CompareVersions(seen, now ClusterVersion) *MismatchError {
	switch {
	case seen.ID != "" && now.ID != "" && seen.ID != now.ID:
		return Mismatchf(MismatchOther, "cluster.json is of history %s, not of %s", now.ID, seen.ID)
	case now.Epoch < seen.Epoch:
		return Mismatchf(MismatchOlder, "cluster.json is at epoch %d, but was at epoch %d", now.Epoch, seen.Epoch)
	case now.Epoch > seen.Epoch:
		return nil
	case seen.Primary != "" && now.Primary != "" && seen.Primary != now.Primary:
		return Mismatchf(MismatchOther, "cluster.json names %s as Primary of epoch %d, which was %s", now.Primary, now.Epoch, seen.Primary)
	case seen.ElectorTerm == 0 || now.ElectorTerm == 0:
		return nil
	case now.ElectorTerm < seen.ElectorTerm || now.changes() < seen.changes():
		return Mismatchf(MismatchOlder, "cluster.json is an earlier version than seq %d (office %d) of epoch %d", seen.Seq, seen.ElectorTerm, seen.Epoch)
	}
	return nil
}

// Advance returns what is known once now has been seen, too. A mark that contradicts m changes nothing.
func (m ClusterVersion) Advance(now ClusterVersion) ClusterVersion {
	if CompareVersions(m, now) != nil {
		return m
	}
	now.ID = cmp.Or(now.ID, m.ID)
	if now.Epoch == m.Epoch {
		now.Primary = cmp.Or(now.Primary, m.Primary)
		if now.ElectorTerm == 0 {
			now.ElectorTerm, now.Seq = m.ElectorTerm, m.Seq
		}
	}
	return now
}

// ClusterGone is the mismatch of a bucket without cluster.json, for a process that has seen one.
func ClusterGone(seen ClusterVersion) *MismatchError {
	return Mismatchf(MismatchMissing, "there is no cluster.json, but the cluster had reached epoch %d", seen.Epoch)
}

// LoggedRevision describes a revision that a node knows to have been in the object log, and what the bucket has of it now.
type LoggedRevision struct {
	Pos    record.Pos
	Leader string          // who wrote the node's own record there; empty: it is purged
	Purged record.Revision // the node has only the state up to here

	Found       *record.Record  // the log's record at that revision; nil: none
	Snapshot    record.Revision // the newest one; 0: none
	AnyChunk    bool            // the log has a chunk
	LaterChunks bool            // the log has a chunk that begins after the revision
}

// CompareLog reports how the object log contradicts what a node knows of it, or nil.
func CompareLog(l LoggedRevision) *MismatchError {
	switch {
	case l.Snapshot >= l.Pos.Revision: // the compactor may have freed the slot
		return nil
	case l.Found == nil && (l.LaterChunks || !l.AnyChunk || l.Purged > l.Snapshot):
		return Mismatchf(MismatchHole, "the object log has lost revision %d", l.Pos.Revision)
	case l.Found == nil:
		return Mismatchf(MismatchShort, "the object log ends before revision %d, which it had", l.Pos.Revision)
	case l.Found.Epoch != l.Pos.Epoch || l.Leader != "" && l.Found.LeaderID != l.Leader:
		return Mismatchf(MismatchOther, "the object log has another record at revision %d than it had", l.Pos.Revision)
	}
	return nil
}

// Mismatch says how a bucket differs from what was seen. The values are sent between processes.
type Mismatch string

const (
	MismatchMissing Mismatch = "missing" // cluster.json is gone
	MismatchOlder   Mismatch = "older"   // cluster.json went back
	MismatchHole    Mismatch = "hole"    // the object log has lost records, and a Primary can't upload them again
	MismatchShort   Mismatch = "short"   // the object log has lost its end, which the next Primary uploads again
	MismatchOther   Mismatch = "other"   // the bucket holds a history that this process doesn't know
)

// StopsNode reports whether a node that finds this mismatch must not be Primary.
func (k Mismatch) StopsNode() bool { return k != "" && k != MismatchShort }

// StopsCluster reports whether no node may be elected while one reports this mismatch. Another history stops only the
// node that reports it: a forgotten disk must not stop a cluster that is in order.
func (k Mismatch) StopsCluster() bool { return k.StopsNode() && k != MismatchOther }

// Cause says in a few words what somebody did to the bucket.
func (k Mismatch) Cause() string {
	switch k {
	case MismatchMissing:
		return "the bucket was emptied, or is the wrong one"
	case MismatchOlder:
		return "an old copy of the bucket was put back"
	case MismatchOther:
		return "the bucket holds another history"
	}
	return "chunks were deleted, or an old copy of the bucket was put back"
}

// Rescue says what to do about it.
func (k Mismatch) Rescue() string {
	switch k {
	case MismatchOther:
		return "check storage in the cluster file; if the nodes' data is right: netsyctl cluster recover; if the bucket is, move the data directory away"
	case MismatchShort:
		return "start all nodes, and the next Primary uploads what is missing; if one is gone for good: netsyctl cluster recover"
	}
	return "keep the data directories; put the bucket's newest version back, or rebuild it from the nodes: netsyctl cluster recover"
}

// MismatchError is a mismatch between a bucket and what a process has seen of it. It lasts until somebody acts.
type MismatchError struct {
	Kind   Mismatch
	Detail string
}

// Mismatchf makes an Error.
func Mismatchf(k Mismatch, format string, args ...any) *MismatchError {
	return &MismatchError{Kind: k, Detail: fmt.Sprintf(format, args...)}
}

func (e *MismatchError) Error() string {
	return e.Kind.Cause() + ": " + e.Detail + "; " + e.Kind.Rescue()
}
