// Package restore builds a snapshot of a bucket's history up to a revision or a time, from which a new cluster can
// start. It never modifies the source bucket.
package restore

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket/bootstrap"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Aliases for the replay types used in Options and Result.
type (
	Target   = replay.Target
	Point    = replay.Point
	Progress = replay.Progress
)

// Options configures Make. Source and Target are required.
type Options struct {
	Source   objectstore.Store
	Tail     replay.Tail // if nil, the history ends with the object log
	Target   Target
	Dir      string         // directory for the draft; defaults to os.TempDir()
	Progress func(Progress) // of the reading
	Reducing func(snapshot.Progress)

	// StateOnly drops the history before the last revision, even without a jump.
	StateOnly bool

	Auth Auth
	Jump bool // end the snapshot with a jump
	Past Past // what is known of the source beyond its data files

	// JumpTo, unless it is zero, is the end of the jump that an earlier attempt has chosen.
	JumpTo record.Pos
}

// Result describes the draft that Make built.
type Result struct {
	snapshot.Info
	Kept     record.Pos      // the last record from the source; Info.Last also counts what Make has added
	Later    bool            // the source has revisions after Kept
	Base     record.Revision // revision of the base snapshot, or 0 if none
	Chunks   int             // chunks read after the base, including those needed only for the proof
	At       Point           // the last record
	Next     *Point          // the first excluded record, or nil if none is known
	FromNode bool            // a node has supplied everything after the end of the object log

	// Warnings describes clock errors that may have shifted a target time.
	Warnings []string
}

// leaderID identifies restore as the writer in the snapshot's header.
const leaderID = "restore"

// Make builds the snapshot as a draft, which the caller must close. It returns an *AccessError, and errors from
// replay.Read and from the local disk.
func Make(ctx context.Context, o Options) (_ *snapshot.Draft, _ Result, err error) {
	if o.Target.IsZero() {
		return nil, Result{}, errors.New("restore: a revision or a time is needed")
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("restore: %w", err)
		}
	}()
	build := snapshot.BuildOptions{Dir: o.Dir, Progress: o.Reducing}
	if o.StateOnly {
		build.Compaction = snapshot.Everything
	}
	seed := NewSeed(o.Jump, build)
	defer seed.Close()
	spool := replay.NewSpool(o.Source, o.Dir)
	defer spool.Discard()
	src := replay.Source{Store: spool, Tail: o.Tail, Check: true, Progress: o.Progress}
	access := NewAccess(seed)
	read, err := replay.Read(ctx, src, o.Target, replay.Visitor{Reset: access.Begin, Record: access.Add})
	if err != nil {
		return nil, Result{}, err
	}
	kept, _ := seed.Last()
	if isEnd := o.Target.Revision == 0 && read.Next == nil; !isEnd {
		if err := access.Settle(ctx, src, o.Auth); err != nil {
			return nil, Result{}, err
		}
	}
	end, now, err := furthest(ctx, o.Source)
	if err != nil {
		return nil, Result{}, err
	}
	later := read.Next != nil || end.reached > kept.Revision
	past := end.past(o.Past)
	var d *snapshot.Draft
	if maker := bootstrap.Maker(leaderID, past.EpochAbove(now)); o.Jump && o.JumpTo != (record.Pos{}) {
		d, err = seed.JumpTo(maker, o.JumpTo)
	} else {
		d, err = seed.Finish(maker, past, now)
	}
	if err != nil {
		return nil, Result{}, err
	}
	return d, Result{
		Info: d.Info(), Kept: kept, Later: later,
		Base: read.Base.Revision, Chunks: read.Chunks, At: read.At, Next: read.Next, FromNode: read.FromNode, Warnings: read.Warnings,
	}, nil
}
