package node

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/netsy-io/netsy/internal/base/metric"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
)

// snapshotGauges show the newest snapshot as the Primary last saw it. A compactor that runs
// now and then can't be scraped, and one that doesn't run says nothing: this is how it is noticed.
type snapshotGauges struct {
	known               *metric.Role // something was listed in this term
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
	// snapshotsEvery is between two looks: 144 listings a day.
	snapshotsEvery = 10 * time.Minute
	// snapshotsTimeout bounds one: the next look comes by itself.
	snapshotsTimeout = 15 * time.Second
)

// watchSnapshots looks for the newest snapshot until ctx ends.
func (n *Node) watchSnapshots(ctx context.Context) {
	g := n.meters.snapshots
	known := false
	defer func() {
		if known {
			g.known.Leave()
		}
	}()
	for {
		if s, ok := n.newestSnapshot(ctx); ok {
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

// newestSnapshot is the newest one listed. Nothing depends on it but what is shown.
func (n *Node) newestSnapshot(ctx context.Context) (s snapshot.Listed, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, snapshotsTimeout)
	defer cancel()
	all, err := n.snapshots.List(ctx)
	if err != nil {
		n.log.Debug("can't look for the newest snapshot", "error", err)
	}
	if err != nil || len(all) == 0 {
		return s, false
	}
	return all[len(all)-1], true
}
