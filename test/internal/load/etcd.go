package load

import (
	"context"
	"fmt"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// Etcd lists the jobs that require etcd_api etcd.
var Etcd = []Job{Together, Leased}

// Together runs three transactions. The first creates three keys, the second creates another and deletes two, and the
// third deletes the rest.
func Together(ctx context.Context, r Recorded, n int) {
	name := fmt.Sprintf("together/%s/%d", r.Name, n)
	put := func(i int) check.Op { return check.Op{Key: fmt.Sprintf("%s/%d", name, i), Value: value(r, n)} }
	remove := func(from, to int) check.Op {
		return check.Op{Kind: check.Delete, Key: fmt.Sprintf("%s/%d", name, from), End: fmt.Sprintf("%s/%d", name, to), If: check.Always}
	}
	if r.WriteTogether(ctx, name, put(0), put(1), put(2)) != check.Done {
		return
	}
	r.WriteTogether(ctx, name+" changed", remove(0, 2), put(3))
	r.WriteTogether(ctx, name+" removed", remove(0, 4), check.Op{Key: "together/" + r.Name, Value: value(r, n), If: check.Always})
}

// Leased grants a lease, attaches two keys, renews it once, and either revokes it or lets it expire. It then queries
// the lease, and renews two earlier ones, which may have expired.
func Leased(ctx context.Context, r Recorded, n int) {
	id := r.H.NextLease()
	if r.AboutLease(ctx, check.Grant, id, int64(2+n%9)).Outcome == check.Refused {
		return
	}
	name := fmt.Sprintf("leased/%s/%d", r.Name, n)
	r.WriteTogether(ctx, name, check.Op{Key: name + "/0", Value: value(r, n), Lease: id}, check.Op{Key: name + "/1", Value: value(r, n), Lease: id})
	r.AboutLease(ctx, check.Renew, id, 0)
	if n%3 == 0 {
		r.AboutLease(ctx, check.Revoke, id, 0)
	}
	r.AboutLease(ctx, check.Look, id, 0)
	r.AboutLease(ctx, check.Renew, max(1, id-10), 0)
	r.AboutLease(ctx, check.Renew, 1+id/2, 0)
}

// AboutLease performs one lease operation. ttl applies to a Grant, and is in seconds.
func (r Recorded) AboutLease(ctx context.Context, kind check.LeaseKind, id, ttl int64) check.LeaseOp {
	return r.H.DoLease(check.LeaseOp{Client: r.Name, Node: r.Node, Kind: kind, ID: id}, func(o *check.LeaseOp) {
		var header *pb.ResponseHeader
		switch kind {
		case check.Grant:
			var resp *pb.LeaseGrantResponse
			resp, o.Err = r.Lease.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: ttl})
			header, ttl = resp.GetHeader(), resp.GetTTL()
		case check.Revoke:
			var resp *pb.LeaseRevokeResponse
			resp, o.Err = r.Lease.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: id})
			header = resp.GetHeader()
		case check.Renew:
			ttl, o.Err = r.keepAlive(ctx, id)
		case check.Look:
			var resp *pb.LeaseTimeToLiveResponse
			resp, o.Err = r.Lease.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
			ttl = resp.GetTTL()
		}
		o.Rev = header.GetRevision()
		o.Judge(ttl)
	})
}

// keepAlive renews a lease once. It returns the TTL, or 0 if the lease doesn't exist.
func (c *Client) keepAlive(ctx context.Context, id int64) (int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := c.Lease.LeaseKeepAlive(ctx)
	if err != nil {
		return 0, err
	}
	if err := s.Send(&pb.LeaseKeepAliveRequest{ID: id}); err != nil {
		return 0, err
	}
	resp, err := s.Recv()
	return resp.GetTTL(), err
}

// EndLeases revokes all leases, so that no expiry changes the store later.
func EndLeases(t testing.TB, ctx context.Context, h *check.History, c *Client) {
	t.Helper()
	ctx, cancel := proc.WithTimeout(ctx, proc.EventTimeout)
	defer cancel()
	r := Recorded{Client: c, H: h, Name: "ender of leases"}
	for len(h.Leases()) > 0 {
		list, err := c.Lease.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
		if err == nil && len(list.Leases) == 0 {
			return
		}
		for _, l := range list.GetLeases() {
			r.AboutLease(ctx, check.Revoke, l.ID, 0)
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%d leases are left, last error: %v", len(list.GetLeases()), err)
		case <-time.After(pace):
		}
	}
}
