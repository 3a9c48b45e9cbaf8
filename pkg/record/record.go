// Package record defines Record, the unit of Netsy's history, and the types that locate one: Revision, Epoch and Pos.
// It imports no other Netsy package and does no I/O.
package record

import (
	"fmt"
	"strconv"
	"time"
)

// Revision numbers a change of the store, as etcd's revisions do. Revision 1 is
// the first epoch start of a new cluster; each client write adds exactly one.
type Revision int64

// Key returns the fixed-width form used in object keys, so that bucket listings are in numeric order.
func (r Revision) Key() string { return fmt.Sprintf("%019d", int64(r)) }

// ParseRevisionKey is the inverse of Revision.Key.
func ParseRevisionKey(s string) (Revision, error) {
	if len(s) != 19 {
		return 0, fmt.Errorf("record: revision key %q is not 19 digits", s)
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 || s[0] == '+' || s[0] == '-' {
		return 0, fmt.Errorf("record: revision key %q is not a number", s)
	}
	return Revision(n), nil
}

// Epoch identifies a Primary's term. Each term has a higher epoch than the one before.
type Epoch int64

// Pos identifies a record and the history before it: two copies of the history that contain the same Pos are identical
// up to that point.
type Pos struct {
	Epoch    Epoch
	Revision Revision
}

// Less orders positions as elections do: by epoch, then by revision.
func (p Pos) Less(q Pos) bool {
	if p.Epoch != q.Epoch {
		return p.Epoch < q.Epoch
	}
	return p.Revision < q.Revision
}

func (p Pos) String() string { return fmt.Sprintf("%d@%d", p.Revision, p.Epoch) }

// Place is a record's location in the history. Revisions start at 1, and Sub orders the records that share one.
type Place struct {
	Revision Revision
	Sub      int32
}

// Less reports whether p precedes q in the history.
func (p Place) Less(q Place) bool {
	return p.Revision < q.Revision || (p.Revision == q.Revision && p.Sub < q.Sub)
}

// Follows reports whether p comes immediately after q, with no gap.
func (p Place) Follows(q Place) bool {
	return p == Place{q.Revision + 1, 0} || (p == Place{q.Revision, q.Sub + 1} && q.Revision > 0)
}

func (p Place) String() string { return fmt.Sprintf("%d/%d", p.Revision, p.Sub) }

// Record is one change to one key. Records are immutable, because the store, the object log and watches share them
// without copying.
type Record struct {
	Revision Revision
	Sub      int32 // order within one revision, from 0
	Epoch    Epoch // the term in which the revision was assigned

	Key   []byte
	Value []byte

	Created bool // the key did not exist before
	Deleted bool // a tombstone: Value, Version and Lease are empty

	CreateRevision Revision // the revision at which the key was last created; also set in a tombstone
	PrevRevision   Revision // the revision of the key's previous record; 0 if Created
	Version        int64    // 1 when created, +1 with each put; 0 for a tombstone
	Lease          int64    // 0 if the key has no lease

	DEK int64 // id of the key that encrypted Value; 0 if not encrypted

	CreatedAt    time.Time // from the Primary's clock; used only for display and retention
	CompactedAt  time.Time // zero if not compacted
	ReplicatedAt time.Time // zero if not replicated yet
	LeaderID     string    // node id of the Primary that assigned the revision
}

// Pos returns the record's position.
func (r *Record) Pos() Pos { return Pos{Epoch: r.Epoch, Revision: r.Revision} }

// Place returns the record's location in the history.
func (r *Record) Place() Place { return Place{Revision: r.Revision, Sub: r.Sub} }

// Size returns the combined length of the key and value, which size thresholds are based on.
func (r *Record) Size() int { return len(r.Key) + len(r.Value) }
