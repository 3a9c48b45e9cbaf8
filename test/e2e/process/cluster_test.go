//go:build linux

package process

import (
	"testing"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// site is a cluster, and the test that it belongs to.
type site struct {
	*cluster.Cluster
	t testing.TB
}

// newCluster prepares a cluster. Compaction is off, so that watches can begin at revision 1.
func newCluster(t testing.TB, opts ...cluster.Option) *site {
	t.Helper()
	if testing.Short() {
		t.Skip("starts processes")
	}
	usual := []cluster.Option{
		cluster.WithCA(), cluster.FastFailover(), cluster.Set("compaction_interval", "0"), cluster.Env("NETSY_LOG_LEVEL", "debug"),
	}
	return &site{t: t, Cluster: cluster.New(t, append(usual, opts...)...)}
}
