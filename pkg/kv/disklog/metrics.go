package disklog

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/netsy-io/netsy/pkg/record"
)

// Metrics holds the log's Prometheus metrics.
type Metrics struct {
	appendSeconds prometheus.Histogram
	fsyncSeconds  prometheus.Histogram
	commitSeconds prometheus.Histogram
	appendRecords prometheus.Histogram
	appendErrors  prometheus.Counter
	tailRevision  prometheus.Gauge
	valueReads    prometheus.Counter
	compacted     prometheus.Gauge
	purgedRecords prometheus.Counter
	purgeErrors   prometheus.Counter
	sweeps        prometheus.Counter
	vacuumed      prometheus.Counter
	loadedRecords prometheus.Counter
	loads         prometheus.Counter
	loadSeconds   prometheus.Gauge
}

// NewMetrics makes the metrics and registers them with r, if r isn't nil.
func NewMetrics(r prometheus.Registerer) *Metrics {
	with := promauto.With(r)
	gauge := func(name, help string) prometheus.Gauge {
		return with.NewGauge(prometheus.GaugeOpts{Name: "netsy_mvcc_" + name, Help: help})
	}
	counter := func(name, help string) prometheus.Counter {
		return with.NewCounter(prometheus.CounterOpts{Name: "netsy_mvcc_" + name, Help: help})
	}
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		return with.NewHistogram(prometheus.HistogramOpts{Name: "netsy_mvcc_" + name, Help: help, Buckets: buckets})
	}
	seconds := prometheus.ExponentialBuckets(0.0001, 2.5, 12)  // 0.1 ms to 2.4 s
	etcdDisk := func(name, help string) prometheus.Histogram { // uses the same histogram buckets as etcd
		return with.NewHistogram(prometheus.HistogramOpts{Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(0.001, 2, 14)})
	}
	return &Metrics{
		fsyncSeconds:  etcdDisk("etcd_disk_wal_fsync_duration_seconds", "Time to write a batch and sync it: to the journal, or to SQLite if it is large."),
		commitSeconds: etcdDisk("etcd_disk_backend_commit_duration_seconds", "Duration of the SQLite transactions that store records."),
		appendSeconds: histogram("append_duration_seconds", "Time to store a batch durably, including its wait for other writes.", seconds),
		appendRecords: histogram("append_records", "Records in a stored batch.", prometheus.ExponentialBuckets(1, 4, 7)),
		appendErrors:  counter("append_errors_total", "Batches that could not be stored."),
		tailRevision:  gauge("tail_revision", "Last stored revision."),
		valueReads:    counter("value_reads_total", "Values of live keys read from SQLite."),
		compacted:     gauge("compaction_revision", "Compaction revision; earlier revisions can't be read."),
		purgedRecords: counter("purged_records_total", "Superseded records removed from SQLite."),
		purgeErrors:   counter("purge_errors_total", "Failed attempts to remove superseded records."),
		sweeps:        counter("sweeps_total", "Completed passes that removed dead values from the SQLite file."),
		vacuumed:      counter("vacuumed_bytes_total", "Bytes of the SQLite file released to the file system."),
		loadedRecords: counter("load_records_total", "Snapshot records staged in SQLite."),
		loads:         counter("loads_total", "Snapshots that replaced the stored history."),
		loadSeconds:   gauge("load_duration_seconds", "Duration of the last snapshot load."),
	}
}

func (m *Metrics) observeState(d *durable) {
	m.tailRevision.Set(float64(d.tail.Revision))
	m.compacted.Set(float64(d.compact))
}

func (m *Metrics) observeAppend(recs []record.Record, took time.Duration, err error) {
	if err != nil {
		m.appendErrors.Inc()
		return
	}
	m.appendSeconds.Observe(took.Seconds())
	m.appendRecords.Observe(float64(len(recs)))
}

func (m *Metrics) observeLoad(took time.Duration) {
	m.loads.Inc()
	m.loadSeconds.Set(took.Seconds())
}
