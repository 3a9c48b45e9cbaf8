package kvbase

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/record"
)

// Pos orders all records of the history. It has the revision in the high bits and the sub in the low bits.
type Pos int64

const (
	// SubBits is the number of low bits that hold the sub.
	SubBits = 20
	// MaxSub limits a revision to about a million records.
	MaxSub = 1<<SubBits - 1
	// MaxRevision leaves the bit below the sign free, which the log uses in the ids of its rows. At a thousand writes a second it lasts 139 years.
	MaxRevision record.Revision = 1<<(62-SubBits) - 1
)

// PackPos returns an error if rev or sub is out of range. Revisions begin at 1.
func PackPos(rev record.Revision, sub int32) (Pos, error) {
	if rev < 1 || rev > MaxRevision {
		return 0, fmt.Errorf("mvcc: revision %d is outside 1..%d", rev, MaxRevision)
	}
	if sub < 0 || sub > MaxSub {
		return 0, fmt.Errorf("mvcc: sub %d of revision %d is outside 0..%d", sub, rev, MaxSub)
	}
	return Pos(rev)<<SubBits | Pos(sub), nil
}

func (p Pos) Revision() record.Revision { return record.Revision(p >> SubBits) }
func (p Pos) Sub() int32                { return int32(p & MaxSub) }

// FirstOf and LastOf return the first and last position of a revision. They are used as range bounds, so they clamp
// revisions that are out of range.
func FirstOf(rev record.Revision) Pos {
	switch {
	case rev < 1:
		return 0
	case rev > MaxRevision:
		return Pos(MaxRevision+1) << SubBits
	}
	return Pos(rev) << SubBits
}

func LastOf(rev record.Revision) Pos {
	switch {
	case rev < 1:
		return 0
	case rev > MaxRevision:
		rev = MaxRevision
	}
	return Pos(rev)<<SubBits | MaxSub
}
