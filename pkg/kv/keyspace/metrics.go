package keyspace

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Metrics holds the Prometheus metrics of a Keyspace.
type Metrics struct {
	oldRangeSeconds prometheus.Histogram
	published       prometheus.Gauge
	keys            prometheus.Gauge
	valueBytes      prometheus.Gauge
	valueEvictions  prometheus.Counter
	listsYielded    prometheus.Counter
	stateSeconds    prometheus.Gauge
}

// NewMetrics makes the metrics and registers them with r, if r isn't nil.
func NewMetrics(r prometheus.Registerer) *Metrics {
	with := promauto.With(r)
	return &Metrics{
		oldRangeSeconds: with.NewHistogram(prometheus.HistogramOpts{
			Name: "netsy_mvcc_old_revision_range_duration_seconds", Help: "Duration of reads at a past revision.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2.5, 12), // 0.1 ms to 2.4 s
		}),
		published:      with.NewGauge(prometheus.GaugeOpts{Name: "netsy_mvcc_published_revision", Help: "Newest committed revision visible to reads."}),
		keys:           with.NewGauge(prometheus.GaugeOpts{Name: "netsy_mvcc_keys", Help: "Live keys."}),
		valueBytes:     with.NewGauge(prometheus.GaugeOpts{Name: "netsy_mvcc_value_cache_bytes", Help: "Memory used by cached values of live keys."}),
		valueEvictions: with.NewCounter(prometheus.CounterOpts{Name: "netsy_mvcc_value_evictions_total", Help: "Values of live keys evicted from memory."}),
		listsYielded:   with.NewCounter(prometheus.CounterOpts{Name: "netsy_mvcc_lists_yielded_seconds_total", Help: "Time that long lists waited because writes were late."}),
		stateSeconds:   with.NewGauge(prometheus.GaugeOpts{Name: "netsy_mvcc_state_load_duration_seconds", Help: "Duration of the last load from the disk into memory."}),
	}
}
