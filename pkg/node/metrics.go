package node

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/netsy-io/netsy/pkg/base/metric"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/watch"
	"github.com/netsy-io/netsy/pkg/node/catchup"
	"github.com/netsy-io/netsy/pkg/node/internal/forward"
	"github.com/netsy-io/netsy/pkg/node/internal/replication"
	"github.com/netsy-io/netsy/pkg/node/primary"
)

// meters holds the metrics of a node's components.
type meters struct {
	disk      *disklog.Metrics
	keyspace  *keyspace.Metrics
	watch     *watch.Metrics
	objectLog *objectlog.Metrics
	snapshot  *snapshot.Metrics
	scrub     *scrub.Metrics
	loading   *catchup.Metrics
	primary   *primary.Metrics

	replication *replication.Metrics
	forward     *forward.Metrics

	snapshots snapshotGauges
	displaced prometheus.Counter
	peers     peerMetrics

	primaryRole, replicaRole *metric.Role
}

func newMeters(reg prometheus.Registerer) meters {
	terms, follows := metric.NewRole(reg), metric.NewRole(reg)
	return meters{
		displaced: promauto.With(reg).NewCounter(prometheus.CounterOpts{
			Name: "netsy_node_displaced_total", Help: "Times that another process was found registered with this node's ID.",
		}),
		peers:       newPeerMetrics(terms),
		primaryRole: terms, replicaRole: follows, snapshots: newSnapshotGauges(terms),
		disk: disklog.NewMetrics(reg), keyspace: keyspace.NewMetrics(reg), watch: watch.NewMetrics(reg),
		objectLog: objectlog.NewMetrics(reg), snapshot: snapshot.NewMetrics(reg), loading: catchup.NewMetrics(reg),
		scrub:   scrub.NewMetrics(reg, "netsy_bucket_", "the bucket"),
		primary: primary.NewMetrics(terms), replication: replication.NewMetrics(terms, follows),
		forward: forward.NewMetrics(follows),
	}
}

// registerMetrics registers the node's own metrics.
func (n *Node) registerMetrics() {
	gauge := func(name, help string, f func() float64) {
		promauto.With(n.o.Metrics).NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, f)
	}
	gauge("netsy_node_healthy", "1 if the node is healthy.", func() float64 {
		return metric.Bool(n.health.Assess().Own.Healthy())
	})
	gauge("netsy_node_unfit", "1 while the node's disk, network or bucket access performs much worse than another node's.", func() float64 {
		return metric.Bool(n.health.Facts().Unfit != nil)
	})
	gauge("netsy_node_ready", "1 if the node serves reads and writes.", func() float64 {
		return metric.Bool(n.Readiness().OK())
	})
	gauge("netsy_node_history_mismatch", "1 while the node is not ready because the bucket was emptied, rolled back or replaced.", func() float64 {
		return metric.Bool(n.Readiness().Code == CodeHistory)
	})
	gauge("netsy_node_copy_disputed", "1 while the node's copy differs from another node's and has not been confirmed against the bucket.", func() float64 {
		return metric.Bool(n.healer.Doubted())
	})
	gauge("netsy_node_copy_compared_timestamp_seconds", "When the node's copy last matched the other nodes' copies; 0 if it has not yet.", func() float64 {
		return float64(n.healer.Report().ComparedUnixNano) / 1e9
	})
	gauge("netsy_node_committed_revisions_set_aside", "Committed revisions that the cluster has lost, and that the node has set aside since its start.", func() float64 {
		return float64(n.mvcc.CommittedSetAside())
	})
	gauge("netsy_node_has_primary", "1 if the node is the Primary or follows it.", func() float64 { return metric.Bool(n.state.HasLeader()) })
	gauge("netsy_node_epoch", "Latest epoch known to the node.", func() float64 {
		cs := n.ClusterState()
		return float64(cs.Epoch)
	})
	gauge("netsy_node_members", "Registered nodes.", func() float64 {
		cs := n.ClusterState()
		return float64(len(cs.Members))
	})
	gauge("netsy_node_primary", "1 if the node is the active Primary.", func() float64 {
		r, _ := n.state.current()
		return metric.Bool(r != nil)
	})
	gauge("netsy_node_revision", "The last committed revision that the node serves.", func() float64 {
		return float64(n.mvcc.Snapshot().Revision())
	})
	gauge("netsy_node_compact_revision", "The revision below which history was compacted.", func() float64 {
		return float64(n.mvcc.CompactRevision())
	})
	gauge("netsy_node_db_size_bytes", "Size of the local SQLite file.", func() float64 { s, _ := n.mvcc.Size(); return float64(s) })
	gauge("netsy_node_disk_size_bytes", "Size of the data directory's file system.", func() float64 { s, _ := n.mvcc.DiskSpace(); return float64(s) })
	gauge("netsy_node_disk_free_bytes", "Bytes of that file system that the node can still use.", func() float64 { _, f := n.mvcc.DiskSpace(); return float64(f) })
	gauge("netsy_node_db_in_use_bytes", "Bytes in use in the local SQLite file.", func() float64 { _, s := n.mvcc.Size(); return float64(s) })
}
