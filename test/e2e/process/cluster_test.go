//go:build linux

package process

import (
	"testing"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// site is a cluster whose bucket is a directory, and the test that it belongs to.
type site struct {
	*cluster.Cluster
	t        testing.TB
	byQuorum bool // its nodes acknowledge by quorum, so conclude must stop them to find everything in the log
}

// wholeCluster and manyLeases name the tests that run under -short. This one has three nodes and an elector under load.
const wholeCluster = "TestStepDown"

// newCluster prepares a cluster. Compaction is off, so that watches can begin at revision 1.
func newCluster(t testing.TB, opts ...cluster.Option) *site {
	t.Helper()
	if testing.Short() && t.Name() != wholeCluster && t.Name() != manyLeases {
		t.Skip("-short has only " + wholeCluster + " and " + manyLeases)
	}
	usual := []cluster.Option{
		cluster.WithCA(), cluster.FastFailover(), cluster.Set("compaction_interval", "0"), cluster.Env("NETSY_LOG_LEVEL", "debug"),
	}
	return &site{t: t, Cluster: cluster.New(t, append(usual, opts...)...)}
}

func (c *site) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// awaitUp waits until a node answers, with or without a Primary.
func awaitUp(node *cluster.Member) {
	node.AwaitHealth("/healthz", "is up", func(h proc.Health) bool { return h.OK })
}

// startEtcdLoad starts a load that also writes several keys at once, deletes ranges and uses leases. It needs
// [cluster.EtcdAPI].
func startEtcdLoad(t testing.TB, h *check.History, cl *load.Client, name string) *load.Load {
	t.Helper()
	l := load.New(h, cl, name)
	l.Work = append(l.Work, load.Etcd...)
	l.Start(t)
	return l
}
