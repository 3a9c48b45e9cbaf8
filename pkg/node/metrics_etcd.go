package node

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/netsy-io/netsy/pkg/base/metric"
)

// registerEtcdMetrics registers those of etcd's metrics that describe the node as a whole. Names, types, labels and
// buckets are etcd's, so that alerts and dashboards written for etcd keep working.
func (n *Node) registerEtcdMetrics() {
	f := promauto.With(n.o.Metrics)
	gauge := func(name, help string, value func() int64) {
		f.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(value()) })
	}
	flag := func(name, help string, value func() bool) {
		f.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return metric.Bool(value()) })
	}
	revision := func() int64 { return int64(n.mvcc.Snapshot().Revision()) }

	flag("etcd_server_has_leader", "1 if the node is the Primary or follows it.", n.state.HasLeader)
	flag("etcd_server_is_leader", "1 if the node is the active Primary.", func() bool {
		term, _ := n.state.current()
		return term != nil
	})
	f.NewCounterFunc(prometheus.CounterOpts{
		Name: "etcd_server_leader_changes_seen_total", Help: "Primary terms seen by this node.",
	}, func() float64 { return float64(n.termsSeen.Load()) })
	gauge("etcd_server_proposals_committed_total", "Newest revision that the node knows to be committed.", func() int64 {
		return max(revision(), int64(n.applier.NewestCommitted()))
	})
	gauge("etcd_server_proposals_applied_total", "Newest revision that the node serves.", revision)
	gauge("etcd_mvcc_db_total_size_in_bytes", "Size of the local SQLite file.", func() int64 {
		total, _ := n.mvcc.Size()
		return total
	})
	gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Bytes in use in the local SQLite file.", func() int64 {
		_, inUse := n.mvcc.Size()
		return inUse
	})
	gauge("etcd_debugging_mvcc_keys_total", "Live keys.", func() int64 { return int64(n.mvcc.Snapshot().Len()) })
	gauge("etcd_debugging_mvcc_current_revision", "Newest revision that the node serves.", revision)
	gauge("etcd_debugging_mvcc_compact_revision", "The revision below which history was compacted.", func() int64 {
		return int64(n.mvcc.CompactRevision())
	})
	n.o.Metrics.MustRegister(optionalMetrics{n})
}

// optionalMetrics collects the metrics that are absent while they have no value. A quota of 0 would make etcd's alerts
// fire for ever.
type optionalMetrics struct{ n *Node }

var (
	quotaDesc = prometheus.NewDesc("etcd_server_quota_backend_bytes", "The quota, quota_mb; absent if there is none.", nil, nil)
	idDesc    = prometheus.NewDesc("etcd_server_id", "Always 1; its label is the node's member id.", []string{"server_id"}, nil)
)

func (optionalMetrics) Describe(to chan<- *prometheus.Desc) {
	to <- quotaDesc
	to <- idDesc
}

func (m optionalMetrics) Collect(to chan<- prometheus.Metric) {
	if limit := m.n.quotaUse().Limit; limit > 0 {
		to <- prometheus.MustNewConstMetric(quotaDesc, prometheus.GaugeValue, float64(limit))
	}
	if id := backend(m).MemberID(); id != 0 {
		to <- prometheus.MustNewConstMetric(idDesc, prometheus.GaugeValue, 1, memberLabel(id))
	}
}

func memberLabel(id uint64) string { return strconv.FormatUint(id, 16) }
