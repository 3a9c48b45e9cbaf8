package restore

import (
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

// Past is what is known of a history that a new cluster replaces. In a jump, the new cluster continues far above that
// history, with everything before marked as compacted, so that clients which cache by revision list again. See "The
// jump" in DESIGN.md.
type Past struct {
	Revision record.Revision // the highest that is known
	Epoch    record.Epoch    // the highest that is known
	Written  time.Time       // when the history last grew; zero if unknown
	InFile   bool            // the history is a file, to which no cluster can write

	jumpEnd record.Revision // of the jump with which the history ends, or zero
}

// With returns a copy of p whose revision and epoch are at least those of pos.
func (p Past) With(pos record.Pos) Past {
	p.Revision, p.Epoch = max(p.Revision, pos.Revision), max(p.Epoch, pos.Epoch)
	return p
}

// The source bucket can't reveal the writes that its cluster makes after the restore, or the writes of other clusters
// restored from the same bucket. A jump therefore follows the clock, at rates that exceed those at which clusters
// consume revisions and epochs.
const (
	revisionsPerSecond = 2000 // at this rate maxJump is reached in the year 2078
	epochsPerSecond    = 10
)

const (
	// jumpMargin is the least distance of a jump. It outlasts eleven days at a thousand writes a second.
	jumpMargin record.Revision = 1_000_000_000

	// jumpStep is the unit in which a jump leads the clock. It is two margins, so that a history which has just
	// jumped is days away from a change in the number of steps.
	jumpStep = 2 * jumpMargin

	// maxJump leaves a quarter of a node's revision range for use after the jump.
	maxJump record.Revision = 3 << 40
)

var clockStart = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// ticks returns the time from clockStart to now, in units of 1/perSecond seconds.
func ticks(now time.Time, perSecond int64) int64 {
	return max(int64(now.Sub(clockStart)/(time.Second/time.Duration(perSecond))), 0)
}

func clockRevision(at time.Time) record.Revision {
	return record.Revision(ticks(at, revisionsPerSecond))
}

// EpochAbove returns an epoch higher than any epoch that clients may have seen by the given time.
func (p Past) EpochAbove(now time.Time) record.Epoch {
	return max(p.Epoch+1, record.Epoch(ticks(now, epochsPerSecond)))
}

// revisionAbove returns the revision at which a jump ends: the clock's, plus the fewest steps that would have put the
// clock a margin above the history at its last write. Counted then, the steps stay the same once the history has
// stopped, so the later of two jumps from it ends higher.
func (p Past) revisionAbove(now time.Time) (record.Revision, error) {
	if clockRevision(now) >= maxJump {
		return 0, fmt.Errorf("revisions would jump to %d, and must stay below %d: is it really %s? Check this machine's clock",
			clockRevision(now), maxJump, now.UTC().Format(time.RFC3339))
	}
	written := p.Written
	if written.IsZero() || written.After(now) {
		written = now
	}
	// A file's own jump has the margin and the steps already. With another step, a later restore of the bucket from
	// which the file was made would end two billion lower.
	if p.InFile && p.jumpEnd == p.Revision {
		return p.Revision + max(clockRevision(now)-clockRevision(written), revisionsPerSecond), nil
	}
	shortfall := max(p.Revision+jumpMargin-clockRevision(written), 0)
	steps := (shortfall + jumpStep - 1) / jumpStep
	return clockRevision(now) + steps*jumpStep, nil
}

// Above returns the position at which a new cluster begins after a jump at the given time.
func (p Past) Above(now time.Time) (record.Pos, error) {
	to, err := p.revisionAbove(now)
	if err != nil {
		return record.Pos{}, err
	}
	if max(p.Revision, to) >= maxJump {
		return record.Pos{}, fmt.Errorf("revisions can't jump above %d: a jump must end below %d", p.Revision, maxJump)
	}
	return record.Pos{Epoch: p.EpochAbove(now), Revision: to}, nil
}
