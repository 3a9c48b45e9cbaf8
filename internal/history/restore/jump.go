package restore

import (
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/record"
)

// Jump says when a new cluster goes on far above the revisions of the cluster that it replaces, with all earlier
// history marked as compacted. Clients that cache by revision then list again. See "The jump" in DESIGN.md.
type Jump int

// The choices.
const (
	JumpNever        Jump = iota
	JumpIfKubernetes      // if the history holds keys that kube-apiserver wrote
	JumpAlways
)

// Due reports whether a history jumps, given whether it holds Kubernetes' keys.
func (j Jump) Due(kubernetes bool) bool {
	return j == JumpAlways || j == JumpIfKubernetes && kubernetes
}

// Past is what is known of the cluster that a new one replaces.
type Past struct {
	Revision record.Revision // the highest that is known to have been used
	Epoch    record.Epoch    // likewise
}

// With returns the past that also includes a position.
func (p Past) With(pos record.Pos) Past {
	return Past{Revision: max(p.Revision, pos.Revision), Epoch: max(p.Epoch, pos.Epoch)}
}

// A source can't tell what its own cluster writes after the restore, or what another cluster that was restored from it
// has shown to clients. So revisions and epochs also follow the clock, faster than clusters use them up.
const (
	revisionsPerSecond = 2000 // at this rate maxJump is reached in the year 2078
	epochsPerSecond    = 10

	// maxJump leaves a quarter of the revisions that a node can store.
	maxJump record.Revision = 3 << 40
)

var clockStart = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// ticks returns what a counter shows now that began at clockStart, and grows by perSecond each second.
func ticks(now time.Time, perSecond int64) int64 {
	return max(int64(now.Sub(clockStart)/(time.Second/time.Duration(perSecond))), 0)
}

// EpochAbove returns an epoch above all that clients may have seen by now.
func (p Past) EpochAbove(now time.Time) record.Epoch {
	return max(p.Epoch+1, record.Epoch(ticks(now, epochsPerSecond)))
}

// Above returns where a jump ends that is made now. It is pure.
func (p Past) Above(now time.Time) (record.Pos, error) {
	if p.Revision >= maxJump {
		return record.Pos{}, fmt.Errorf("revisions can't jump above %d: a jump must end below %d", p.Revision, maxJump)
	}
	seen := p.Revision + registry.MostReserved // no Primary acknowledges further beyond the log
	to := record.Pos{Epoch: p.EpochAbove(now), Revision: max(seen, record.Revision(ticks(now, revisionsPerSecond)))}
	if to.Revision >= maxJump {
		return record.Pos{}, fmt.Errorf("revisions would jump to %d, and must stay below %d: is it really %s? Check this machine's clock",
			to.Revision, maxJump, now.UTC().Format(time.RFC3339))
	}
	return to, nil
}

// JumpTo returns a new draft in dir, with the state of d at the position to. It ends as the history does after an
// accepted loss: with the start of an epoch, and the records that use up revisions, all compacted. The revisions
// before those take no room, because a snapshot holds only the state up to where it is compacted.
func JumpTo(d *snapshot.Draft, to record.Pos, dir string) (*snapshot.Draft, error) {
	first := to.Revision - 2
	if last := d.Info().Last; first <= last.Revision || to.Epoch <= last.Epoch {
		return nil, fmt.Errorf("restore: a history that ends at %v can't jump to %v", last, to)
	}
	var prev record.KeyState
	err := d.Each(func(r *record.Record) error {
		if string(r.Key) == record.EpochStartKey {
			prev = record.KeyState{CreateRevision: r.CreateRevision, ModRevision: r.Revision, Version: r.Version}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	start := record.EpochStart(first, to.Epoch, leaderID, prev, time.Now())
	return d.Reduced(dir, append([]record.Record{start}, record.Skipped(start, to.Revision)...))
}

// Jumped replaces d by a draft that has jumped above past. It closes d in any case.
func Jumped(d *snapshot.Draft, past Past, now time.Time, dir string) (*snapshot.Draft, error) {
	to, err := past.With(d.Info().Last).Above(now)
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	jumped, err := JumpTo(d, to, dir)
	_ = d.Close() // a file without a name, which is no longer needed
	return jumped, err
}
