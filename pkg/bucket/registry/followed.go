package registry

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Followed describes a history that followers copy, or have copied, from a running etcd. It is zero
// for any other history. pkg/migrate/follow/DESIGN.md has the rules.
type Followed struct {
	Since     time.Time `json:"since"`
	Encrypted bool      `json:"encrypted,omitempty"`
	Writer    string    `json:"writer,omitempty"`  // the one process that may send chunks
	Taken     time.Time `json:"taken,omitzero"`    // when it became the writer
	Stopped   string    `json:"stopped,omitempty"` // why nothing may be added, for ever
	Gaps      []Gap     `json:"gaps,omitempty"`    // ascending; the first precedes the first snapshot
	Retaken   Gap       `json:"retaken,omitzero"`  // the last snapshot of etcd, if it has left no gap
	Handover  Handover  `json:"handover,omitzero"`
}

// IsZero reports whether no follower has claimed the bucket.
func (f Followed) IsZero() bool { return f.Since.IsZero() }

// Gap is a range of etcd's revisions that the bucket lacks. Its bounds are exclusive, and are the
// revisions of snapshots.
type Gap struct {
	After  record.Revision `json:"after"`
	Before record.Revision `json:"before"`
	Ended  time.Time       `json:"ended"`
	Cause  string          `json:"cause,omitempty"`
}

// Handover is what a cutover adds to a followed history.
type Handover struct {
	Key        string          `json:"key"` // holds the last chunk until that is in its slot
	Epoch      record.Epoch    `json:"epoch"`
	Compaction record.Revision `json:"compaction_revision"`
}

// maxGaps bounds the document, and the snapshots that are kept for the gaps' bounds.
const maxGaps = 16

// AddGap appends a gap. It absorbs those that it touches, such as one whose snapshot was never
// stored. Beyond maxGaps, the two oldest become one.
func (f *Followed) AddGap(g Gap) {
	if g.After == g.Before {
		f.Retaken = g
		return
	}
	f.Retaken = Gap{}
	gaps := slices.Clone(f.Gaps)
	for n := len(gaps); n > 0 && gaps[n-1].Before > g.After; n-- {
		g.After = min(g.After, gaps[n-1].After)
		gaps = gaps[:n-1]
	}
	if len(gaps) == maxGaps {
		gaps[2].After = gaps[1].After
		gaps = slices.Delete(gaps, 1, 2)
	}
	f.Gaps = append(gaps, g)
}

// Origin returns the snapshot after which the log has no gap, given the newest snapshot. A gap is
// recorded before its snapshot is stored.
func (f Followed) Origin(newest record.Revision) (origin record.Revision) {
	for _, g := range f.Gaps {
		if g.After < newest {
			origin = min(g.Before, newest)
		}
	}
	return origin
}

// Lacks reports whether a revision is in a gap.
func (f Followed) Lacks(revision record.Revision) bool {
	return slices.ContainsFunc(f.Gaps, func(g Gap) bool { return g.After < revision && revision < g.Before })
}

// Follows reports whether the history is followed, and still belongs to etcd.
func (c Cutover) Follows() bool { return !c.Followed.IsZero() && c.State != CutoverDone }

// Garbled reports whether err is about a document that is not even JSON, and so of no later release.
func Garbled(err error) bool {
	damaged, ok := errors.AsType[*DamagedError](err)
	return ok && damaged.Field == ""
}

// RestoreFollowed writes a copy in place of a cluster.json that is missing or garbled. The result
// names no writer, because the copy's may have been replaced.
func RestoreFollowed(ctx context.Context, store objectstore.Store, c Cutover) error {
	c.Followed.Writer = ""
	b, info, err := objectstore.ReadAll(ctx, store, ClusterKey, maxDocument)
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		return putCutover(ctx, store, c, objectstore.IfAbsent())
	case err != nil:
		return readError(ClusterKey, err)
	}
	if _, err := parseObject(ClusterKey, b); !Garbled(err) {
		return ErrConflict
	}
	return putCutover(ctx, store, c, objectstore.IfMatch(info.Version))
}
