package applications

import (
	"context"
	"fmt"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// netsy is the cluster under an application: three nodes and an elector, with default settings.
type netsy struct {
	*cluster.Cluster
	t    testing.TB
	etcd *clientv3.Client // for administrative requests
}

func startCluster(t testing.TB) *netsy {
	t.Helper()
	c := cluster.Start(t, cluster.WithCA(), cluster.Nodes(3), cluster.Electors(1), cluster.EtcdAPI())
	return &netsy{Cluster: c, t: t, etcd: c.Etcd()}
}

// use writes items 0 to n-1, and reads each through the application. Halfway it permanently kills the Primary, and one
// item later it compacts the history, as an operator would. At the end the application must have every item.
func (c *netsy) use(app *proc.Proc, n int, write, read func(ctx context.Context, i int) error) {
	c.t.Helper()
	ctx := c.t.Context()
	for i := range n {
		switch i {
		case n / 2:
			primary := c.AwaitPrimary()
			primary.Kill()
			c.t.Logf("killed %s, the Primary", primary)
		case n/2 + 1:
			now, err := c.etcd.Get(ctx, "any")
			must(c.t, err)
			_, err = c.etcd.Compact(ctx, now.Header.Revision)
			must(c.t, err)
		}
		app.Await(ctx, fmt.Sprint("writes ", i), func(ctx context.Context) error { return write(ctx, i) })
		app.Await(ctx, fmt.Sprint("has ", i), func(ctx context.Context) error { return read(ctx, i) })
	}
	for i := range n {
		if err := read(ctx, i); err != nil {
			c.t.Errorf("%s has lost %d: %v", app.Name, i, err)
		}
	}
}

// addresses returns host:port of all nodes.
func (c *netsy) addresses() (all []string) {
	for _, m := range c.Nodes() {
		all = append(all, m.ClientAddr)
	}
	return all
}
