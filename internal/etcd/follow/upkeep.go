package follow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/metric"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/etcd/remote"
	"github.com/netsy-io/netsy/internal/history/replay"
)

const (
	compareEvery = 24 * time.Hour
	compareRetry = time.Hour // after a failure, because each attempt reads all of etcd
)

// keepUp compares and compacts while this follower is up to date. So a bucket whose etcd is lost,
// or has been restored, never shrinks.
func (f *Follower) keepUp(ctx context.Context) {
	var (
		tried      time.Time
		compareErr error
	)
	for wait.For(ctx, f.o.UpkeepInterval) == nil {
		r := f.Report()
		if r.Writer != f.id || r.Error != "" || r.Lags(time.Now()) {
			continue
		}
		if time.Since(r.Compared) > compareEvery && time.Since(tried) > compareRetry {
			tried = time.Now()
			compareErr = f.compare(ctx, r)
		}
		if errors.Is(compareErr, ErrDiverged) {
			f.differences <- compareErr
			return
		}
		err := errors.Join(compareErr, f.compact(ctx))
		if ctx.Err() != nil {
			return
		}
		f.o.Metrics.upkeepFails.Set(metric.Bool(err != nil))
		f.note(func(r *Report) { r.UpkeepError = message(err) })
	}
}

func (f *Follower) compare(ctx context.Context, r Report) error {
	keys, err := Compare(ctx, f.o.Etcd, replay.Source{Store: f.o.Store}, r.Revision, func(_, _ int64) {})
	switch {
	case err == nil:
		f.o.Logger.Info("the bucket equals etcd", "event", logevent.EtcdFollowCompared, "revision", r.Revision, "keys", keys)
		f.note(func(r *Report) { r.Compared = time.Now().UTC() })
	case !errors.Is(err, ErrDiverged) && ctx.Err() == nil:
		f.o.Logger.Warn("the bucket could not be compared with etcd", "event", logevent.EtcdFollowFailed, "error", err)
		err = fmt.Errorf("comparing with etcd: %w", err)
	}
	return err
}

func (f *Follower) compact(ctx context.Context) error {
	compacted, err := remote.Compacted(ctx, f.o.Etcd.Conn)
	if err != nil {
		return err
	}
	return f.o.Compact(ctx, compacted)
}
