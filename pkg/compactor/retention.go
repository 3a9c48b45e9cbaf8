package compactor

import (
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

// This file decides how far back a bucket's history reaches: which snapshots and chunks must stay, so that
// earlier moments can be restored. The rule is pure. It only ever keeps more than a cluster needs to run, so the
// compactor applies it on top of its own rules. pkg/compactor/DESIGN.md explains it.

// day is the period of daily snapshots. Days begin at midnight UTC.
const day = 24 * time.Hour

// retentionPolicy says how far back history must reach. The zero Policy keeps nothing.
type retentionPolicy struct {
	Window time.Duration // every moment of this period before the present can be restored
	Days   int           // the first snapshot of today and of each of this many days before is kept
}

// datedSnapshot is a snapshot that is not known to be corrupt.
type datedSnapshot struct {
	Revision record.Revision
	Stored   time.Time // by the store's clock
}

// retained is what a Policy keeps.
type retained struct {
	Snapshots map[record.Revision]bool
	// ChunksAfter is the revision after which every chunk must stay.
	ChunksAfter record.Revision
}

// checkpointsPerWindow is how many snapshots are kept within the window, however many a busy cluster writes. More
// would cost a copy of the data each; fewer would make restores read more chunks, and keep chunks for longer.
const checkpointsPerWindow = 4

// Period returns the length of the periods whose first snapshots are checkpoints. Without a window it is a day.
func (p retentionPolicy) Period() time.Duration {
	if p.Window <= 0 {
		return day
	}
	return min(p.Window/checkpointsPerWindow, day)
}

// Keep applies the policy to snapshots, which ascend by revision. now is a time that the store's clock has reached.
//
// A checkpoint is the first snapshot in each quarter of the window's length. The window is restored from its base, the
// newest checkpoint that was stored before the window began, and the chunks after that. Periods are fixed on the
// calendar, so later snapshots never change which one is the first, and the base only moves forward. That is why a
// deletion that was planned long ago is still right.
func (p retentionPolicy) Keep(snapshots []datedSnapshot, now time.Time) retained {
	k := retained{Snapshots: map[record.Revision]bool{}}
	if p.Days > 0 {
		since := now.Truncate(day).Add(-time.Duration(p.Days) * day)
		for _, s := range firstOfEach(day, snapshots) {
			if !s.Stored.Before(since) {
				k.Snapshots[s.Revision] = true
			}
		}
	}
	if p.Window <= 0 {
		if n := len(snapshots); n > 0 {
			k.ChunksAfter = snapshots[n-1].Revision
		}
		return k
	}
	checkpoints := firstOfEach(p.Period(), snapshots)
	for i := len(checkpoints) - 1; i >= 0; i-- {
		s := checkpoints[i]
		k.Snapshots[s.Revision] = true
		if !s.Stored.After(now.Add(-p.Window)) {
			k.ChunksAfter = s.Revision
			break
		}
	}
	return k
}

// firstOfEach returns the first snapshot of each period.
func firstOfEach(period time.Duration, snapshots []datedSnapshot) (first []datedSnapshot) {
	for i, s := range snapshots {
		if i == 0 || !s.Stored.Truncate(period).Equal(snapshots[i-1].Stored.Truncate(period)) {
			first = append(first, s)
		}
	}
	return first
}
