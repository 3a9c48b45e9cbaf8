//go:build linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// TestCapabilities upgrades and compacts a cluster with the full etcd API while one node is down. Features that need
// every node's support must start working when that node returns upgraded, with its data, and without other restarts.
func TestCapabilities(t *testing.T) {
	t.Parallel()
	c := newClusterWithCA(t, cluster.Nodes(3), cluster.Electors(1), cluster.EtcdAPI())
	const ttl = 600 // seconds
	primary := c.startAll(first)
	away := cluster.Except(c.Nodes(), primary)[0]
	others := cluster.Except(c.Nodes(), away)
	u := c.use(others...)
	r := load.Recorded{Client: u.clients[primary], H: u.h, Name: "before"}
	lease := u.grant(c.ctx, r, ttl*time.Second)
	if o := u.putLeased(c.ctx, r, "leased", lease); o.Err != nil {
		t.Fatal(o)
	}
	away.Kill()

	whileMixed := func() {
		c.t.Helper()
		u.more()
		u.compact(others[0])
		for _, m := range others {
			if _, err := keepAlive(c.ctx, u.clients[m], lease); status.Code(err) != codes.Unimplemented {
				t.Errorf("a lease is kept alive at %s while there are nodes of %s: %v", m, first, err)
			}
			if _, err := u.clients[m].Lease.LeaseGrant(c.ctx, &pb.LeaseGrantRequest{TTL: 2}); err != nil {
				t.Errorf("no lease at %s: %v", m, err)
			}
			if o := u.together(m); o == check.Unknown {
				t.Errorf("a transaction of three keys at %s is neither done nor refused", m)
			}
		}
	}
	whileMixed()
	c.become(now, whileMixed)

	c.as(now, away).Start()
	c.awaitReady()
	u.at(away)
	for _, m := range c.Nodes() {
		proc.Until(t, c.ctx, "leases are kept alive at "+m.ID, func(ctx context.Context) error {
			got, err := keepAlive(ctx, u.clients[m], lease)
			if err == nil && got != ttl {
				err = fmt.Errorf("TTL %d", got)
			}
			return err
		})
		if o := u.together(m); o != check.Done {
			t.Errorf("a transaction of three keys at %s: %v", m, o)
		}
	}
	u.more()
	u.conclude()
}

// together writes several keys at one revision.
func (u *use) together(m *cluster.Member) check.Outcome {
	r := load.Recorded{Client: u.clients[m], H: u.h, Name: "together at " + m.ID}
	name := fmt.Sprintf("together/%s/%d", m, u.h.Acked())
	var puts []check.Op
	for i := range 3 {
		puts = append(puts, check.Op{Key: fmt.Sprintf("%s/%d", name, i), Value: "together"})
	}
	return r.WriteTogether(u.ctx, name, puts...)
}

// keepAlive renews a lease once.
func keepAlive(ctx context.Context, c *load.Client, lease int64) (ttl int64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := c.Lease.LeaseKeepAlive(ctx)
	if err != nil {
		return 0, err
	}
	sent := s.Send(&pb.LeaseKeepAliveRequest{ID: lease})
	resp, err := s.Recv() // returns the cause if Send failed
	return resp.GetTTL(), errors.Join(err, sent)
}
