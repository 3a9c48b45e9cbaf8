package compactor

import (
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// The rules of what may go. They are pure: everything they need is in their arguments.
// Each step they give is right by itself, in any order and however late it is carried
// out: see DESIGN.md.

// limits are what they judge by.
type limits struct {
	second    record.Revision // the second-newest sound snapshot; 0: there is none
	now       time.Time       // by the store's clock, or before
	retention time.Duration
	keep      int
	kept      *retained // what restores need beyond that; nil: nothing
}

// limits returns the limits for a list of snapshots, at a time that the store's clock has reached.
func (o *Options) limits(list []classified, now time.Time) limits {
	var usable []datedSnapshot
	for _, s := range list {
		if s.state != corrupt {
			usable = append(usable, datedSnapshot{Revision: s.Revision, Stored: s.Modified})
		}
	}
	kept := retentionPolicy{Window: o.RestoreWindow, Days: o.KeepDaily}.Keep(usable, now)
	return limits{second: secondSound(list), now: now, retention: o.Retention, keep: o.Keep, kept: &kept}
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
	next  record.Revision // first of the next listed object; 0: none is listed
	info  objectstore.Info
}

// facts are what a chunk itself says. They are of the version in info, which may be
// newer than the listed one.
type facts struct {
	first      record.Revision
	info       objectstore.Info
	header     datafile.Header
	startsTerm bool // unless it is a tombstone
}

// superseded says whether two sound snapshots hold all of the slot's revisions, and no restore needs it. A chunk
// ends before the next slot that is listed: the slots in between, if any, are freed ones.
// What the last one listed ends with is not known from the listing: it stays.
func (l *limits) superseded(s slot) bool { return s.next > 0 && s.next-1 <= l.freeUpTo() }

// old says whether retention has passed since modified.
func (l *limits) old(modified time.Time) bool {
	return !l.now.IsZero() && !modified.After(l.now.Add(-l.retention))
}

// candidate says whether a slot is worth reading what freeing it takes.
func (l *limits) candidate(s slot) bool { return l.superseded(s) && l.old(s.info.Modified) }

// Action is what a step does.
type Action string

// The actions. Each is conditional on the version that was judged.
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
	header  datafile.Header     // of the tombstone
}

func (s Step) String() string { return fmt.Sprintf("%s %s", s.Action, s.Key) }

// freeChunk gives the step that frees a slot, if one is due. A chunk in which a term
// begins is never deleted.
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

// freeChunks gives the steps that free slots, of those whose facts are known.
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

// freeSnapshots gives the steps that delete snapshots: those below the second-newest sound
// one that are old, not among the keep newest of which no damage is known, and not kept
// for restores. list is ascending.
func (l *limits) freeSnapshots(list []classified) (steps []Step) {
	usable := 0
	for _, s := range slices.Backward(list) {
		if s.state != corrupt {
			usable++
		}
		kept := s.state != corrupt && usable <= max(l.keep, 2) || l.kept != nil && l.kept.Snapshots[s.Revision]
		if s.Revision < l.second && !kept && l.old(s.Modified) {
			steps = append(steps, Step{Action: DeleteSnapshot, Key: objectlog.SnapshotKey(s.Revision), Size: s.Size, Version: s.Version})
		}
	}
	slices.Reverse(steps)
	return steps
}

// freePins gives the steps that delete the pins that have expired.
func freePins(pins []bucket.Pin, now time.Time) (steps []Step) {
	for _, p := range pins {
		if p.Expired(now) {
			steps = append(steps, Step{Action: DeletePin, Key: p.Key, Size: p.Size, Version: p.Version})
		}
	}
	return steps
}

// startsTerm says, from a chunk alone, whether a term may begin in it. It is pure.
//
// A term's first chunk holds either records of an earlier epoch, which a starting Primary
// found only in its own copy, or the term's first own record, the epoch start. Of
// several chunks of earlier records all count as beginnings; that costs a tombstone, no
// more. What is never missed is a true beginning.
func startsTerm(h *datafile.Header, first *record.Record) bool {
	return h.Epoch > first.Epoch || string(first.Key) == record.EpochStartKey
}
