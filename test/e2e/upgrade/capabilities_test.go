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
	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// TestCapabilities upgrades a cluster that serves any client, and compacts it, while the machine of one node is off. What
// all nodes must know of begins to work when that node returns, with its data and as this version; nothing else is restarted.
func TestCapabilities(t *testing.T) {
	c := newCluster(t, map[string]any{"etcd_api": "etcd"}, "elector-1", "node-1", "node-2", "node-3")
	for _, id := range append(c.electors(), c.nodes()...) {
		c.start(id, first)
	}
	const ttl = 600 // seconds
	primary, away := c.awaitReady(), ""
	var others []string
	for _, id := range c.nodes() {
		if id != primary && away == "" {
			away = id
		} else {
			others = append(others, id)
		}
	}
	u := c.use(others...)
	r := load.Recorded{Client: u.clients[primary].Client, H: u.h, Name: "before"}
	lease := u.grant(c.ctx, r, ttl*time.Second)
	if o := u.putLeased(c.ctx, r, "leased", lease); o.Err != nil {
		t.Fatal(o)
	}
	c.kill(away)

	mixed := func() {
		c.t.Helper()
		u.more()
		u.compact(others[0])
		for _, id := range others {
			if _, err := u.clients[id].keepAlive(c.ctx, lease); status.Code(err) != codes.Unimplemented {
				t.Errorf("a lease is kept alive at %s while there are nodes of %s: %v", id, first, err)
			}
			if _, err := u.clients[id].Lease.LeaseGrant(c.ctx, &pb.LeaseGrantRequest{TTL: 2}); err != nil {
				t.Errorf("no lease at %s: %v", id, err)
			}
			if o := u.together(id); o == check.Unknown {
				t.Errorf("a transaction of three keys at %s is neither done nor refused", id)
			}
		}
	}
	mixed()
	c.become(now, mixed)

	c.start(away, now)
	c.awaitReady()
	u.at(away)
	for _, id := range c.nodes() {
		proc.Until(t, c.ctx, "leases are kept alive at "+id, func(ctx context.Context) error {
			got, err := u.clients[id].keepAlive(ctx, lease)
			if err == nil && got != ttl {
				err = fmt.Errorf("TTL %d", got)
			}
			return err
		})
		if o := u.together(id); o != check.Done {
			t.Errorf("a transaction of three keys at %s: %v", id, o)
		}
	}
	u.more()
	u.conclude()
}

// together writes several keys at one revision.
func (u *use) together(id string) check.Outcome {
	r := load.Recorded{Client: u.clients[id].Client, H: u.h, Name: "together at " + id}
	name := fmt.Sprintf("together/%s/%d", id, u.h.Acked())
	var puts []check.Op
	for i := range 3 {
		puts = append(puts, check.Op{Key: fmt.Sprintf("%s/%d", name, i), Value: "together"})
	}
	return r.WriteTogether(u.ctx, name, puts...)
}

// keepAlive renews a lease once.
func (c *client) keepAlive(ctx context.Context, id int64) (ttl int64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := c.Lease.LeaseKeepAlive(ctx)
	if err != nil {
		return 0, err
	}
	sent := s.Send(&pb.LeaseKeepAliveRequest{ID: id})
	resp, err := s.Recv() // says why it couldn't be sent
	return resp.GetTTL(), errors.Join(err, sent)
}
