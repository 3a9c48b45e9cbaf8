package node

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/netsy-io/netsy/pkg/base/metric"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
)

// snapshotGauges describe the newest snapshot that the Primary has seen. They reveal when no compactor is running. They
// also show the progress of a compactor that runs too briefly for its own metrics to be scraped.
type snapshotGauges struct {
	known               *metric.Role // active once this term has found a snapshot
	revision, at, bytes prometheus.Gauge
}

func newSnapshotGauges(reg prometheus.Registerer) snapshotGauges {
	known := metric.NewRole(reg)
	gauge := func(name, help string) prometheus.Gauge {
		return promauto.With(known).NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	return snapshotGauges{
		known:    known,
		revision: gauge("netsy_primary_snapshot_revision", "Revision of the newest snapshot, looked up every 10 minutes; absent while there is none."),
		at:       gauge("netsy_primary_snapshot_timestamp_seconds", "When the newest snapshot was written."),
		bytes:    gauge("netsy_primary_snapshot_bytes", "Size of the newest snapshot."),
	}
}

const (
	// snapshotsEvery is the interval at which the Primary lists the snapshots. It amounts to 144 listings a day.
	snapshotsEvery = 10 * time.Minute
	// snapshotsTimeout bounds one listing, which is not retried.
	snapshotsTimeout = 15 * time.Second
)

// watch updates the gauges until ctx ends.
func (g snapshotGauges) watch(ctx context.Context, snapshots *snapshot.Store, log hclog.Logger) {
	known := false
	defer func() {
		if known {
			g.known.Leave()
		}
	}()
	for {
		if s, ok := newestSnapshot(ctx, snapshots, log); ok {
			g.revision.Set(float64(s.Revision))
			g.at.Set(float64(s.Modified.Unix()))
			g.bytes.Set(float64(s.Size))
			if !known {
				known = true
				g.known.Enter()
			}
		}
		if wait.For(ctx, snapshotsEvery) != nil {
			return
		}
	}
}

// newestSnapshot returns the newest snapshot in the bucket. Only metrics depend on it.
func newestSnapshot(ctx context.Context, snapshots *snapshot.Store, log hclog.Logger) (s snapshot.Listed, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, snapshotsTimeout)
	defer cancel()
	all, err := snapshots.List(ctx)
	if err != nil {
		log.Debug("could not list the snapshots", "error", err)
	}
	if err != nil || len(all) == 0 {
		return s, false
	}
	return all[len(all)-1], true
}
