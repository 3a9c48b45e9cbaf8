//go:build linux

package monitoring

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"
)

// startCluster starts three nodes, two electors, and a compactor that also keeps a copy. Encryption is on, to produce
// the keyring's metrics.
func startCluster(t *testing.T, opts ...cluster.Option) *cluster.Cluster {
	t.Helper()
	return cluster.Start(t, append(opts, cluster.WithCA(),
		cluster.Named(clusterID), cluster.Nodes(3), cluster.Electors(2), cluster.Compactors(1), cluster.Encrypted(),
		cluster.Set("replication.chunk_buffer.threshold_size_mb", 1), cluster.Set("backup.bucket", cluster.Directory(t).URL()))...)
}

const clusterID = "watched"

// use has clients write, read and watch at every node until the test ends.
func use(t *testing.T, c *cluster.Cluster, pace time.Duration, work ...load.Job) {
	t.Helper()
	h := check.NewHistory()
	for _, n := range c.Nodes() {
		client := n.Client()
		load.Watch(t, client, 1)
		l := load.New(h, client, n.ID)
		l.Pace, l.Work = pace, work
		l.Start(t)
	}
}
