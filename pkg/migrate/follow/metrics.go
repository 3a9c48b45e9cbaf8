package follow

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/netsy-io/netsy/pkg/base/metric"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
)

// Metrics are a Follower's metrics.
type Metrics struct {
	synced atomic.Pointer[time.Time]

	revision, writer, stopped, damaged, upkeepFails prometheus.Gauge
	gaps                                            prometheus.Counter
}

// NewMetrics registers the metrics, unless r is nil. The lag starts to grow at once.
func NewMetrics(r prometheus.Registerer) *Metrics {
	f := promauto.With(r)
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	m := &Metrics{
		revision:    gauge("netsy_follower_revision", "The last of etcd's revisions that is in the bucket."),
		writer:      gauge("netsy_follower_writer", "1 while this follower writes to the bucket, and 0 while it is a spare."),
		stopped:     gauge("netsy_follower_stopped", "1 once following has stopped, because etcd's history is not the bucket's."),
		damaged:     gauge("netsy_follower_damaged", "1 while lost or damaged objects keep the latest state from being restored."),
		upkeepFails: gauge("netsy_follower_upkeep_failing", "1 if the last check, comparison or compaction has failed, or the bucket has old users."),
		gaps: f.NewCounter(prometheus.CounterOpts{
			Name: "netsy_follower_gaps_total", Help: "Gaps in the history after which this follower has continued from a snapshot of etcd.",
		}),
	}
	m.synced.Store(new(time.Now()))
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "netsy_follower_lag_seconds",
		Help: "The bucket has every write to etcd that is older than this. A spare follower learns it up to six intervals late.",
	}, func() float64 { return time.Since(*m.synced.Load()).Seconds() })
	return m
}

func (m *Metrics) set(r etcdfollower.Report) {
	m.revision.Set(float64(r.Revision))
	m.writer.Set(metric.Bool(r.Writer != ""))
	m.damaged.Set(metric.Bool(r.Damaged))
	m.upkeepFails.Set(metric.Bool(r.UpkeepError != "" || r.OldUsers))
	if !r.Synced.IsZero() {
		m.synced.Store(&r.Synced)
	}
}
