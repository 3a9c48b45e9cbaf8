package restore

import (
	"context"
	"errors"
	"time"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/kv/kube"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// extent holds an upper and a lower bound on the end of a bucket's history.
type extent struct {
	record.Pos                 // upper bound on all records
	reached    record.Revision // a revision that certainly exists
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
	end.Revision, end.reached = last.Revision, last.Revision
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
	case bucket.Unreadable(err):
		end.Revision += registry.MostAheadByQuorum // no chunk holds this many revisions
	case err != nil:
		return end, now, err
	case len(chunks) > 0:
		end.Pos = record.Pos{Epoch: h.Epoch, Revision: last.Revision + record.Revision(max(h.RecordsCount-1, 0))}
	default:
		end.Epoch = h.Epoch
	}
	return end, now, nil
}

var errFound = errors.New("a key of Kubernetes was found")

// endsWithKubernetes reports whether the newest part of a history contains Kubernetes keys. It ignores
// damage there, which must not prevent a restore to an earlier moment.
func endsWithKubernetes(ctx context.Context, source objectstore.Store) (bool, error) {
	_, err := replay.Read(ctx, replay.Source{Store: source}, Target{}, replay.Visitor{
		Reset: func(replay.Base) error { return nil },
		Record: func(r *record.Record) error {
			if kube.Wrote(r.Key, r.Value) {
				return errFound
			}
			return nil
		},
	})
	return errors.Is(err, errFound), ctx.Err()
}
