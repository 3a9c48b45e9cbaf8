package follow

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/netsy-io/netsy/internal/base/metric"
)

// Metrics are a Follower's metrics.
type Metrics struct {
	synced atomic.Pointer[time.Time]

	revision, writer, stopped, upkeepFails prometheus.Gauge
	gaps                                   prometheus.Counter
}

// NewMetrics registers the metrics, unless r is nil. The lag starts to grow at once.
func NewMetrics(r prometheus.Registerer) *Metrics {
	f := promauto.With(r)
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	m := &Metrics{
		revision:    gauge("netsy_follower_revision", "The last of etcd's revisions that is in the bucket."),
		writer:      gauge("netsy_follower_writer", "1 while this follower writes to the bucket, and 0 while it stands by."),
		stopped:     gauge("netsy_follower_stopped", "1 once following has stopped, because etcd's history is not the bucket's."),
		upkeepFails: gauge("netsy_follower_upkeep_failing", "1 if the last comparison with etcd, or the last pass of the compactor, has failed."),
		gaps: f.NewCounter(prometheus.CounterOpts{
			Name: "netsy_follower_gaps_total", Help: "Gaps in the history after which this follower has continued from a snapshot of etcd.",
		}),
	}
	m.synced.Store(new(time.Now()))
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "netsy_follower_lag_seconds",
		Help: "The bucket has every write to etcd that is older than this. A follower that stands by learns it up to six intervals late.",
	}, func() float64 { return time.Since(*m.synced.Load()).Seconds() })
	return m
}

func (m *Metrics) set(r Report) {
	m.revision.Set(float64(r.Revision))
	m.writer.Set(metric.Bool(r.Writer != ""))
	if !r.Synced.IsZero() {
		m.synced.Store(&r.Synced)
	}
}
