package restore

import (
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

// Jump is the policy for revision jumps. In a jump, a new cluster continues far above the revisions of the cluster that
// it replaces, with all earlier history marked as compacted. This forces clients that cache by revision to relist. See
// "The jump" in DESIGN.md.
type Jump int

// Jump policies.
const (
	JumpNever        Jump = iota
	JumpIfKubernetes      // jump only if the history holds keys that kube-apiserver wrote
	JumpAlways
)

// Due reports whether to jump, given whether the history contains Kubernetes keys.
func (j Jump) Due(kubernetes bool) bool {
	return j == JumpAlways || (j == JumpIfKubernetes && kubernetes)
}

// Past holds the highest revision and epoch that the replaced cluster is known to have used.
type Past struct {
	Revision record.Revision
	Epoch    record.Epoch
}

// With returns a copy of p whose revision and epoch are at least those of pos.
func (p Past) With(pos record.Pos) Past {
	return Past{Revision: max(p.Revision, pos.Revision), Epoch: max(p.Epoch, pos.Epoch)}
}

// The source bucket can't reveal the writes that its cluster makes after the restore, or the writes of other clusters
// restored from the same bucket. A jump therefore also has a lower bound derived from the clock. The bound grows at the
// following rates, which are faster than clusters consume revisions and epochs.
const (
	revisionsPerSecond = 2000 // at this rate maxJump is reached in the year 2078
	epochsPerSecond    = 10

	// maxJump leaves a quarter of a node's revision range for use after the jump.
	maxJump record.Revision = 3 << 40
)

var clockStart = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// ticks returns the time from clockStart to now, in units of 1/perSecond seconds.
func ticks(now time.Time, perSecond int64) int64 {
	return max(int64(now.Sub(clockStart)/(time.Second/time.Duration(perSecond))), 0)
}

// EpochAbove returns an epoch higher than any epoch that clients may have seen by the given time.
func (p Past) EpochAbove(now time.Time) record.Epoch {
	return max(p.Epoch+1, record.Epoch(ticks(now, epochsPerSecond)))
}

// Above returns the target position of a jump made at the given time.
func (p Past) Above(now time.Time) (record.Pos, error) {
	if p.Revision >= maxJump {
		return record.Pos{}, fmt.Errorf("revisions can't jump above %d: a jump must end below %d", p.Revision, maxJump)
	}
	seen := p.Revision + registry.MostReserved // a Primary never acknowledges revisions further than this past the end of the log
	to := record.Pos{Epoch: p.EpochAbove(now), Revision: max(seen, record.Revision(ticks(now, revisionsPerSecond)))}
	if to.Revision >= maxJump {
		return record.Pos{}, fmt.Errorf("revisions would jump to %d, and must stay below %d: is it really %s? Check this machine's clock",
			to.Revision, maxJump, now.UTC().Format(time.RFC3339))
	}
	return to, nil
}
