package restore

import (
	"context"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/bootstrap"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// extent describes the end of a bucket's history.
type extent struct {
	record.Pos                 // of the last record, unless its object is unreadable
	reached    record.Revision // a revision that certainly exists
	written    time.Time       // when the last object was made
	jumpEnd    record.Revision // as in Past
}

// furthest returns the extent of a bucket, and the later of the local time and the store's time. Unlike
// objectlog.FindEnd, it tolerates gaps and damage, which are common reasons for a restore.
func furthest(ctx context.Context, st objectstore.Store) (end extent, now time.Time, err error) {
	snapshots, err := bucket.Snapshots(ctx, st)
	if err != nil {
		return end, now, err
	}
	var last objectlog.File
	if n := len(snapshots); n > 0 {
		last = snapshots[n-1]
	}
	chunks, err := bucket.ChunksAfter(ctx, st, last.Revision)
	if err != nil {
		return end, now, err
	}
	if len(chunks) > 0 {
		last = chunks[len(chunks)-1]
	}
	end.Revision, end.reached, end.written = last.Revision, last.Revision, last.Modified
	if now = time.Now(); last.Modified.After(now) {
		now = last.Modified
	}
	if last.Key == "" {
		return end, now, nil
	}
	var h datafile.Header
	err = retry.Request(ctx, func() (err error) {
		h, err = objectlog.ReadHeader(ctx, st, last.Key)
		return err
	})
	switch err := objectlog.SingleOut(ctx, st, last.Key, err); {
	case bucket.UnreadableOrRefused(err): // a jump's margin covers the revisions of any chunk
	case err != nil:
		return end, now, err
	case len(chunks) > 0:
		end.Pos = record.Pos{Epoch: h.Epoch, Revision: last.Revision + record.Revision(max(h.RecordsCount-1, 0))}
	default:
		end.Epoch = h.Epoch
		if bootstrap.EndsWithJump(h.LeaderID, h.Epoch) {
			end.jumpEnd = last.Revision
		}
	}
	if !h.CreatedAt.IsZero() { // unlike the object's date, it is the same in a copy of the bucket
		end.written = h.CreatedAt
	}
	return end, now, nil
}

// past adds the extent to what else is known of the history.
func (e extent) past(known Past) Past {
	known.Written, known.jumpEnd = e.written, e.jumpEnd
	return known.With(e.Pos)
}

// JumpTarget returns the revision at which an etcd begins that replaces a bucket's cluster. Unlike a node, etcd has
// no limit on revisions that a jump could approach.
func JumpTarget(ctx context.Context, st objectstore.Store, known Past) (record.Revision, error) {
	end, now, err := furthest(ctx, st)
	if err != nil {
		return 0, err
	}
	return end.past(known).revisionAbove(now)
}
