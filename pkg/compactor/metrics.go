package compactor

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Metrics holds a compactor's Prometheus metrics.
type Metrics struct {
	passes      *prometheus.CounterVec
	duration    prometheus.Histogram
	succeeded   prometheus.Gauge
	beyond      prometheus.Gauge
	beyondBytes prometheus.Gauge
	newest      prometheus.Gauge
	written     prometheus.Counter
	freed       *prometheus.CounterVec
	freedBytes  prometheus.Counter
	corrupt     prometheus.Gauge
	damaged     prometheus.Gauge
}

// NewMetrics creates the metrics, and registers them unless reg is nil.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	f := promauto.With(reg)
	name := func(n, help string) prometheus.Opts {
		return prometheus.Opts{Namespace: "netsy", Subsystem: "compactor", Name: n, Help: help}
	}
	gauge := func(n, help string) prometheus.Gauge { return f.NewGauge(prometheus.GaugeOpts(name(n, help))) }
	counter := func(n, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts(name(n, help)))
	}
	m := &Metrics{
		passes: f.NewCounterVec(prometheus.CounterOpts(name("passes_total", "Passes, by result: done, no_cluster, busy, lock_lost, failed.")), []string{"result"}),
		duration: f.NewHistogram(prometheus.HistogramOpts{
			Namespace: "netsy", Subsystem: "compactor", Name: "pass_duration_seconds", Help: "Duration of successful passes.",
			Buckets: prometheus.ExponentialBuckets(0.01, 4, 10), // 10 ms to 44 min: from an idle pass to hundreds of gigabytes
		}),
		succeeded:   gauge("last_success_timestamp_seconds", "When the last successful pass ended."),
		beyond:      gauge("log_revisions", "Revisions beyond the newest snapshot."),
		beyondBytes: gauge("log_bytes", "Bytes of chunks beyond the newest snapshot."),
		newest:      gauge("snapshot_revision", "Revision of the newest intact snapshot."),
		written:     counter("snapshots_written_total", "Snapshots written and verified."),
		freed:       f.NewCounterVec(prometheus.CounterOpts(name("freed_total", "Objects freed, by method: delete, tombstone, delete snapshot, delete pin.")), []string{"how"}),
		freedBytes:  counter("freed_bytes_total", "Bytes of the objects freed."),
		corrupt:     gauge("snapshots_corrupt", "Corrupt snapshots not yet superseded by two intact ones."),
		damaged:     gauge("chunks_damaged", "Damaged superseded chunks that the last pass left in place."),
	}
	for _, o := range []Outcome{Done, NoCluster, Busy, LockLost} { // export zeros, so that rate() sees the first increment
		m.passes.WithLabelValues(resultOf(Report{Outcome: o}, nil))
	}
	m.passes.WithLabelValues(failed)
	return m
}

const failed = "failed"

// resultOf returns the value of the result label for a pass.
func resultOf(r Report, err error) string {
	if err != nil {
		return failed
	}
	return strings.ReplaceAll(string(r.Outcome), " ", "_")
}
