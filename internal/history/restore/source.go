package restore

import (
	"context"
	"errors"
	"time"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/kv/kube"
	"github.com/netsy-io/netsy/pkg/objectstore"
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
	var last bucket.File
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
	switch h, err := objectlog.ReadHeader(ctx, st, last.Key); {
	case objectlog.Damaged(err) || bucket.Gone(err):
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

func findKubernetes(r *record.Record) error {
	if kube.Wrote(r.Key, r.Value) {
		return errFound
	}
	return nil
}

// holdsKubernetes reports whether a restored history contains Kubernetes keys. If the argument later is true, it also
// checks the writes after the restore target, because a kube-apiserver may have started after that point.
func holdsKubernetes(ctx context.Context, d *snapshot.Draft, source objectstore.Store, later bool) (bool, error) {
	err := d.Each(findKubernetes)
	if err == nil && later {
		v := replay.Visitor{Reset: func(replay.Base) error { return nil }, Record: findKubernetes}
		if _, readErr := replay.Read(ctx, replay.Source{Store: source}, Target{}, v); errors.Is(readErr, errFound) {
			return true, nil
		}
		return false, ctx.Err() // ignore damage at the end of the log, which must not prevent a restore to an earlier moment
	}
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}
