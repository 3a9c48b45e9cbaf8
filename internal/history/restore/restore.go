// Package restore makes one snapshot of a bucket's history up to a revision or a time:
// what a new cluster can begin with. It changes nothing in the bucket that it reads.
package restore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/bootstrap"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// The reader's types that Options and Result use.
type (
	Target   = replay.Target
	Point    = replay.Point
	Progress = replay.Progress
)

// Options of Make. Source and Target are needed.
type Options struct {
	Source   objectstore.Store
	Tail     replay.Tail // nil: the history ends where the object log does
	Target   Target
	Dir      string // for the draft, of the size of the result; "" = os.TempDir()
	Progress func(Progress)

	Jump Jump
	Past Past // what the caller knows of the source's cluster, beyond what its data files show
}

// Result says what the draft is.
type Result struct {
	snapshot.Info
	Kept     record.Pos // of the last record from the source; without a jump that is Info.Last
	Later    bool       // the source has revisions after Kept
	Jumped   bool
	Base     record.Revision // the snapshot that it begins with; 0: none
	Chunks   int             // that were read beyond it, of the result or to prove them
	At       Point           // the last record
	Next     *Point          // the first that isn't in it any more; nil: none is known
	FromNode bool            // a node has supplied everything after the end of the object log

	// Warnings say where a wrong clock may have moved the end of a restore to a time.
	Warnings []string
}

// leaderID says in the header who made the snapshot.
const leaderID = "restore"

// Make makes the draft, which the caller closes. Errors: those of replay.Read, and the local disk's.
func Make(ctx context.Context, o Options) (_ *snapshot.Draft, _ Result, err error) {
	if o.Target.IsZero() {
		return nil, Result{}, errors.New("restore: a revision or a time is needed")
	}
	var d *snapshot.Draft
	discard := func() error {
		if d == nil {
			return nil
		}
		return d.Close()
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("restore: %w", errors.Join(err, discard()))
		}
	}()
	src := replay.Source{Store: o.Source, Tail: o.Tail, Check: true, Progress: o.Progress}
	read, err := replay.Read(ctx, src, o.Target, replay.Visitor{
		Reset: func(replay.Base) (err error) {
			if err = discard(); err == nil {
				d, err = snapshot.NewDraft(o.Dir)
			}
			return err
		},
		Record: func(r *record.Record) error { return d.Write(r) },
	})
	if err != nil {
		return nil, Result{}, err
	}
	end, now, err := furthest(ctx, o.Source)
	if err != nil {
		return nil, Result{}, err
	}
	past := o.Past.With(end.Pos)
	kept, err := d.Finish(datafile.Header{LeaderID: bootstrap.Maker(leaderID, past.EpochAbove(now)), CreatedAt: time.Now(), Purged: read.Base.Purged})
	if err != nil {
		return nil, Result{}, err
	}
	res := Result{
		Kept: kept.Last, Later: read.Next != nil || end.reached > kept.Last.Revision, Jumped: o.Jump == JumpAlways,
		Base: read.Base.Revision, Chunks: read.Chunks, At: read.At, Next: read.Next, FromNode: read.FromNode, Warnings: read.Warnings,
	}
	if o.Jump == JumpIfKubernetes {
		if res.Jumped, err = holdsKubernetes(ctx, d, o.Source, res.Later); err != nil {
			return nil, Result{}, err
		}
	}
	if res.Jumped {
		if d, err = Jumped(d, past, now, o.Dir); err != nil {
			return nil, Result{}, err
		}
	}
	res.Info = d.Info()
	return d, res, nil
}
