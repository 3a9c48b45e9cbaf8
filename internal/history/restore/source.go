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

// extent brackets the end of a bucket's history.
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
		end.Revision += registry.MostAheadByQuorum // more than a chunk holds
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

// holdsKubernetes reports whether a restored history contains Kubernetes keys. If later is set, it also checks the
// writes after the target, because a kube-apiserver may have started since.
func holdsKubernetes(ctx context.Context, d *snapshot.Draft, source objectstore.Store, later bool) (bool, error) {
	err := d.Each(findKubernetes)
	if err == nil && later {
		v := replay.Visitor{Reset: func(replay.Base) error { return nil }, Record: findKubernetes}
		if _, readErr := replay.Read(ctx, replay.Source{Store: source}, Target{}, v); errors.Is(readErr, errFound) {
			return true, nil
		}
		return false, ctx.Err() // a damaged end of the log must not prevent a restore to a moment before it
	}
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}
