//go:build linux

package upgrade

import (
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/load"
)

// become replaces all processes that are on by those of a version, in the order of the guide: electors, replicas, and the
// Primary last. mixed is called after each.
func (c *cluster) become(v version, mixed func()) {
	c.t.Helper()
	last := c.awaitReady()
	order := slices.DeleteFunc(c.on(), func(id string) bool { return id == last }) // sorted: electors come first
	for _, id := range append(order, last) {
		c.stop(id)
		c.start(id, v)
		primary := c.awaitReady()
		c.t.Logf("%s is of %s; the Primary is %s", id, v, primary)
		if id != last && primary != last {
			c.t.Errorf("%s became Primary instead of %s, which wasn't touched", primary, last)
		}
		mixed()
	}
}

// TestThereAndBack upgrades a cluster that serves Kubernetes, and goes back.
func TestThereAndBack(t *testing.T) { fromEachRelease(t, thereAndBack) }

func thereAndBack(t *testing.T, old version) {
	c := newCluster(t, map[string]any{"compaction_interval": "0"}, "elector-1", "elector-2", "node-1", "node-2", "node-3")
	for _, id := range append(c.electors(), c.nodes()...) {
		c.start(id, old)
	}
	c.awaitReady()
	u := c.use(c.nodes()...)
	mixed := func() {
		c.t.Helper()
		u.more()
		u.kubernetes()
	}
	mixed()
	c.become(now, mixed)
	c.become(old, mixed)
	u.conclude()
}

// kubernetes checks at each node what the load doesn't: a list of a moment ago, and that both versions refuse alike what
// only other clients use.
func (u *use) kubernetes() {
	u.t.Helper()
	past := u.h.Acked()
	key, two := []byte("refused"), &pb.TxnRequest{}
	for _, k := range []string{"refused/1", "refused/2"} {
		two.Success = append(two.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(k)}}})
	}
	for _, id := range u.nodes() {
		cl := u.clients[id]
		list := load.Recorded{Client: cl.Client, H: u.h, Name: "list at " + id}.Read(u.ctx, check.Op{Key: "\x00", End: "\x00", At: past})
		if list.Err != nil {
			u.t.Errorf("a list at revision %d: %v", past, list)
		}
		_, grant := cl.Lease.LeaseGrant(u.ctx, &pb.LeaseGrantRequest{TTL: 2})
		_, put := cl.KV.Put(u.ctx, &pb.PutRequest{Key: key})
		_, revoke := cl.Lease.LeaseRevoke(u.ctx, &pb.LeaseRevokeRequest{ID: 1})
		_, txn := cl.KV.Txn(u.ctx, two)
		for _, answer := range []struct {
			rpc  string
			err  error
			want codes.Code
		}{
			{"LeaseGrant", grant, codes.OK}, {"Put", put, codes.Unimplemented}, {"LeaseRevoke", revoke, codes.Unimplemented},
			{"Txn of two puts", txn, codes.InvalidArgument},
		} {
			if status.Code(answer.err) != answer.want {
				u.t.Errorf("%s at %s: %v, want %v", answer.rpc, id, answer.err, answer.want)
			}
		}
	}
}
