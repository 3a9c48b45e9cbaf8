package catchup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// loadBatch and loadBatchBytes limit the records passed to the store at a time. An empty store commits each batch
	// separately.
	loadBatch      = 16384
	loadBatchBytes = 14 << 20
)

// load replaces the local copy with the snapshot at rev. If the snapshot is damaged or inaccessible, CatchUp retries without it.
func (l *loader) load(ctx context.Context, rev record.Revision) error {
	l.Logger.Info("loading a snapshot", "event", logevent.SnapshotLoading, "revision", rev, "local_tail", l.Store.Tail().String())
	began := time.Now()
	n, err := l.copySnapshot(ctx, rev)
	switch {
	case objectlog.Corrupt(err), errors.As(err, new(*disklog.LoadError)), errors.As(err, new(*disklog.OrderError)):
		l.markDamaged(rev, err)
		return fmt.Errorf("%w: revision %d: %w", errSnapshotDamaged, rev, err)
	case objectlog.Inaccessible(err):
		l.skipInaccessible(rev, err)
		return fmt.Errorf("%w: revision %d: %w", errSnapshotDamaged, rev, err)
	case errors.Is(err, objectstore.ErrNotFound):
		return fmt.Errorf("%w: revision %d: %w", errSnapshotGone, rev, err)
	case err != nil:
		return fmt.Errorf("catchup: snapshot at revision %d: %w", rev, err)
	}
	l.Metrics.snapshots.Inc()
	l.Logger.Info("loaded a snapshot", "event", logevent.SnapshotLoaded, "revision", rev, "records", n, "seconds", time.Since(began).Seconds())
	return nil
}

func (l *loader) copySnapshot(ctx context.Context, rev record.Revision) (n int64, err error) {
	r, err := l.Snapshots.OpenBatches(ctx, rev, loadBatch, loadBatchBytes)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	into, err := l.Store.BeginLoad(ctx)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, into.Abort()) }() // Abort has no effect after Commit
	last, n, err := l.stage(ctx, r, into)
	if err != nil {
		return n, err
	}
	if err := l.Store.Unconfirmed().Set(rev); err != nil {
		return n, err
	}
	h := r.Header()
	return n, l.locally(ctx, "storing the downloaded snapshot", func() error {
		return into.Commit(ctx, last, h.ReducedTo(last.Revision))
	})
}

// stage copies all records of the snapshot into an mvcc.Load. The records stay invisible until that Load is committed.
func (l *loader) stage(ctx context.Context, r *snapshot.BatchReader, into *mvcc.Load) (last record.Pos, n int64, err error) {
	for {
		recs, err := r.Next()
		if err == io.EOF {
			return last, n, nil
		}
		if err != nil {
			return last, n, err
		}
		if err := into.Add(ctx, recs); err != nil {
			return last, n, err
		}
		last, n = recs[len(recs)-1].Pos(), n+int64(len(recs))
		l.Metrics.records.Add(float64(len(recs)))
		p := r.Progress()
		l.report(fmt.Sprintf("%s of the snapshot's %s", text.Size(p.Bytes), text.Size(p.OfBytes)),
			"records", n, "of", p.OfRecords)
	}
}
