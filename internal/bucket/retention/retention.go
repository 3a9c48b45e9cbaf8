// Package retention decides how far back a bucket's history reaches: which snapshots and chunks must stay, so that
// earlier moments can be restored. The rule is pure. It only ever keeps more than a cluster needs to run, so the
// compactor applies it on top of its own rules. pkg/compactor/DESIGN.md explains it.
package retention

import (
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

// Day is the period of daily snapshots. Days begin at midnight UTC.
const Day = 24 * time.Hour

// Policy says how far back history must reach. The zero Policy keeps nothing.
type Policy struct {
	Window time.Duration // every moment of this period before the present can be restored
	Days   int           // the first snapshot of today and of each of this many days before is kept
}

// Snapshot is a snapshot that is not known to be corrupt.
type Snapshot struct {
	Revision record.Revision
	Stored   time.Time // by the store's clock
}

// Kept is what a Policy keeps.
type Kept struct {
	Snapshots map[record.Revision]bool
	// ChunksAfter is the revision after which every chunk must stay.
	ChunksAfter record.Revision
}

// checkpointsPerWindow is how many snapshots are kept within the window, however many a busy cluster writes. More
// would cost a copy of the data each; fewer would make restores read more chunks, and keep chunks for longer.
const checkpointsPerWindow = 4

// Period returns the length of the periods whose first snapshots are checkpoints. Without a window it is a day.
func (p Policy) Period() time.Duration {
	if p.Window <= 0 {
		return Day
	}
	return min(p.Window/checkpointsPerWindow, Day)
}

// Keep applies the policy to snapshots, which ascend by revision. now is a time that the store's clock has reached.
//
// A checkpoint is the first snapshot in each quarter of the window's length. The window is restored from its base, the
// newest checkpoint that was stored before the window began, and the chunks after that. Periods are fixed on the
// calendar, so later snapshots never change which one is the first, and the base only moves forward. That is why a
// deletion that was planned long ago is still right.
func (p Policy) Keep(snapshots []Snapshot, now time.Time) Kept {
	k := Kept{Snapshots: map[record.Revision]bool{}}
	if p.Days > 0 {
		since := now.Truncate(Day).Add(-time.Duration(p.Days) * Day)
		for _, s := range firstOfEach(Day, snapshots) {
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
func firstOfEach(period time.Duration, snapshots []Snapshot) (first []Snapshot) {
	for i, s := range snapshots {
		if i == 0 || !s.Stored.Truncate(period).Equal(snapshots[i-1].Stored.Truncate(period)) {
			first = append(first, s)
		}
	}
	return first
}
