//go:build linux

package faults

import (
	"context"
	"path/filepath"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"
)

// site is a cluster on an S3 server whose members reach each other through proxies.
type site struct {
	*cluster.Cluster
	t    testing.TB
	ctx  context.Context
	work []load.Job // in addition to the default jobs
}

// The shapes of most clusters here.
var (
	threeNodes = []cluster.Option{cluster.Nodes(3), cluster.Electors(2)}
	twoNodes   = []cluster.Option{cluster.Nodes(2), cluster.Electors(2)}
	oneNode    = []cluster.Option{cluster.Nodes(1), cluster.Electors(2)}
)

// defaultTimings undoes [cluster.FastFailover], for measurements.
var defaultTimings = []cluster.Option{cluster.Set("heartbeat_interval", nil), cluster.Set("elector", nil)}

// bucketFaults are the ways in which the bucket fails here.
var bucketFaults = []cluster.Fault{cluster.Throttling, cluster.LostReplies, cluster.Slow, cluster.Hanging, cluster.Late}

// newCluster prepares a cluster of a shape, and starts nothing.
func newCluster(t testing.TB, shape []cluster.Option, opts ...cluster.Option) *site {
	t.Helper()
	return newClusterOn(t, cluster.S3(t), slices.Concat(shape, opts))
}

// newClusterOn is newCluster with a given bucket. Compaction is off, so that watches can begin at revision 1.
func newClusterOn(t testing.TB, bucket *cluster.Bucket, opts []cluster.Option) *site {
	t.Helper()
	usual := []cluster.Option{
		cluster.WithCA(), cluster.Store(bucket), cluster.Proxies(), cluster.FastFailover(),
		cluster.Set("compaction_interval", "0"), cluster.Env("NETSY_LOG_LEVEL", "debug"),
	}
	c := &site{t: t, ctx: t.Context(), Cluster: cluster.New(t, append(usual, opts...)...)}
	for _, m := range c.Members() {
		if released(m) {
			m.Binary = filepath.Join(*beside, m.Program)
		}
	}
	return c
}

// released reports whether the member runs the release that -beside names.
func released(m *cluster.Member) bool {
	return *beside != "" && (m.ID == "node-1" || m.ID == "elector-1")
}

func (c *site) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// useEtcdAPI has the clients use more of etcd's API than kube-apiserver does. Call it before the members start.
func (c *site) useEtcdAPI() {
	c.Set("etcd_api", "etcd")
	c.work = load.Etcd
}

// startAll starts every member that isn't running, and waits until a node is active.
func (c *site) startAll() {
	c.t.Helper()
	c.StartAll()
	c.AwaitPrimary()
}

// otherNode returns any node but m.
func (c *site) otherNode(m *cluster.Member) *cluster.Member { return cluster.Except(c.Nodes(), m)[0] }

// isolating returns the links between some members and all others.
func (c *site) isolating(some ...*cluster.Member) []cluster.Link {
	return cluster.Between(some, cluster.Except(c.Members(), some...))
}

// roamingClient returns etcd's client, connected to all nodes. Lease calls aren't retried, because a retried grant or
// revocation could report an error after the first attempt succeeded.
func (c *site) roamingClient() *load.Client {
	c.t.Helper()
	cl, err := clientv3.New(clientv3.Config{
		Endpoints: c.Endpoints(), TLS: c.TLS(c.ClientCerts), Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithDefaultCallOptions(grpc.WaitForReady(true))},
	})
	c.must(err)
	c.t.Cleanup(func() { c.must(cl.Close()) })
	return &load.Client{Node: "any", KV: clientv3.RetryKVClient(cl), Lease: pb.NewLeaseClient(cl.ActiveConnection())}
}
