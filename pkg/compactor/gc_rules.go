package compactor

import (
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// These pure functions decide which objects may be freed. Each step that they return is safe by itself, in any order
// and after any delay. See DESIGN.md.

// limits holds the inputs of the rules.
type limits struct {
	second    record.Revision // the second-newest intact snapshot, or 0
	now       time.Time       // lower bound for the store's time
	retention time.Duration
	keep      int
	policy    retentionPolicy
	kept      *retained // what the policy keeps by the store's dates; may be nil
}

// limits returns the limits for a list of snapshots, at a time that the store's clock has reached.
func (o *Options) limits(list []classified, now time.Time) limits {
	if o.keepAll {
		return limits{now: now} // without a second snapshot, nothing is superseded
	}
	var usable []datedSnapshot
	for _, s := range list {
		if s.state != corrupt {
			usable = append(usable, datedSnapshot{Revision: s.Revision, Stored: s.Modified})
		}
	}
	policy := retentionPolicy{Window: o.RestoreWindow, Days: o.KeepDaily}
	kept := policy.Keep(usable, now)
	kept.keepBounds(o.gaps)
	return limits{second: secondIntact(list), now: now, retention: o.Retention, keep: o.Keep, policy: policy, kept: &kept}
}

// freeUpTo returns the revision up to which chunks may be freed. A pass lists no slots beyond it, so the chunks that
// are kept for restores cost it no requests.
func (l *limits) freeUpTo() record.Revision {
	if l.kept == nil {
		return l.second
	}
	return min(l.second, l.kept.ChunksAfter)
}

// slot is a listed object under chunks/.
type slot struct {
	first record.Revision
	next  record.Revision // first revision of the next listed object, or 0 if there is none
	info  objectstore.Info
}

// facts holds the information read from a chunk. It applies to the object version in the field info, which may be newer
// than the version in the listing.
type facts struct {
	first      record.Revision
	info       objectstore.Info
	header     datafile.Header
	startsTerm bool // not set for a tombstone
}

// superseded reports whether two intact snapshots cover all of the slot's revisions, and no restore needs them. The
// next listed slot gives an upper bound for the chunk's end. The last listed chunk has no such bound, and so is always
// kept.
func (l *limits) superseded(s slot) bool { return s.next > 0 && s.next-1 <= l.freeUpTo() }

// old reports whether the retention period has passed since the given modification time.
func (l *limits) old(modified time.Time) bool {
	return !l.now.IsZero() && !modified.After(l.now.Add(-l.retention))
}

// candidate reports whether the listing suggests that a slot can be freed, so that its facts are worth reading.
func (l *limits) candidate(s slot) bool { return l.superseded(s) && l.old(s.info.Modified) }

// Action is the operation that a Step performs.
type Action string

// Each action is conditional on Step.Version.
const (
	DeleteChunk    Action = "delete"    // frees the slot
	Tombstone      Action = "tombstone" // overwrites the chunk with its header, which keeps the slot taken
	DeleteSnapshot Action = "delete snapshot"
	DeletePin      Action = "delete pin"
)

// Step frees one object.
type Step struct {
	Action  Action              `json:"action"`
	Key     string              `json:"key"`
	Size    int64               `json:"size"`
	Version objectstore.Version `json:"-"`
	header  datafile.Header     // the header to write if the action is Tombstone
}

func (s Step) String() string { return fmt.Sprintf("%s %s", s.Action, s.Key) }

// freeChunk returns the step that frees a slot, if it is eligible. A chunk in which a term begins becomes a tombstone,
// and is never deleted.
func (l *limits) freeChunk(s slot, f facts) (Step, bool) {
	switch {
	case !l.superseded(s), !l.old(f.info.Modified), f.header.Tombstone():
		return Step{}, false
	case f.startsTerm:
		return Step{Action: Tombstone, Key: s.info.Key, Size: f.info.Size, Version: f.info.Version, header: f.header}, true
	default:
		return Step{Action: DeleteChunk, Key: s.info.Key, Size: f.info.Size, Version: f.info.Version}, true
	}
}

// freeChunks applies freeChunk to the slots in page whose facts are known.
func (l *limits) freeChunks(page []slot, known map[record.Revision]facts) (steps []Step) {
	for _, s := range page {
		if f, ok := known[s.first]; ok {
			if step, ok := l.freeChunk(s, f); ok {
				steps = append(steps, step)
			}
		}
	}
	return steps
}

// freeSnapshots returns the steps that delete old snapshots below the second-newest intact snapshot. It keeps the
// newest l.keep snapshots that are not known to be corrupt, and the snapshots retained for restores. The list must be
// in ascending order.
//
// An operator who copies snapshots onto themselves, as to change their storage class, gives them all the same date in
// the store. So a snapshot also stays if the policy keeps it by the dates in the headers.
func (l *limits) freeSnapshots(list []classified) (steps []Step) {
	byHeader := l.policy.Keep(datedByHeader(list), l.now)
	usable := 0
	for _, s := range slices.Backward(list) {
		if s.state != corrupt {
			usable++
		}
		isRecent := s.state != corrupt && usable <= max(l.keep, 2)
		isRetained := byHeader.Snapshots[s.Revision] || (l.kept != nil && l.kept.Snapshots[s.Revision])
		if s.Revision < l.second && !isRecent && !isRetained && l.old(s.Modified) {
			steps = append(steps, Step{Action: DeleteSnapshot, Key: objectlog.SnapshotKey(s.Revision), Size: s.Size, Version: s.Version})
		}
	}
	slices.Reverse(steps)
	return steps
}

// freePins returns the steps that delete expired pins.
func freePins(pins []bucket.Pin, now time.Time) (steps []Step) {
	for _, p := range pins {
		if p.Expired(now) {
			steps = append(steps, Step{Action: DeletePin, Key: p.Key, Size: p.Size, Version: p.Version})
		}
	}
	return steps
}

// keepBounds keeps the snapshots on both sides of the gaps in the restore window. The first proves
// the chunks before a gap, and the second is the base of those after it.
func (k retained) keepBounds(gaps []registry.Gap) {
	for _, g := range gaps {
		if g.Before > k.ChunksAfter {
			k.Snapshots[g.After] = true
			k.Snapshots[g.Before] = true
		}
	}
}
