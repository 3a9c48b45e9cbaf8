package etcdapi_test

import (
	"context"
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/etcdapi/lockpb"
)

// headerOf wraps a call's results in a function that checks the error and returns the header.
func headerOf(resp interface{ GetHeader() *pb.ResponseHeader }, err error) func(*testing.T) *pb.ResponseHeader {
	return func(t *testing.T) *pb.ResponseHeader {
		t.Helper()
		must(t, err)
		return resp.GetHeader()
	}
}

// TestEpochInHeaders covers each place where a header is made. As in etcd, the headers inside a transaction's response
// have a revision only.
func TestEpochInHeaders(t *testing.T) {
	c := start(t, etcdapi.ProfileEtcd)
	conn := c.dial(t, "admin")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	kv, leases, maintenance := pb.NewKVClient(conn), pb.NewLeaseClient(conn), pb.NewMaintenanceClient(conn)
	st, err := maintenance.Status(ctx, &pb.StatusRequest{})
	must(t, err)
	if st.RaftTerm == 0 {
		t.Fatalf("no epoch in %v", st)
	}
	key, election := []byte("k"), electionClient{conn}
	watch, err := pb.NewWatchClient(conn).Watch(ctx)
	must(t, err)
	create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: key, StartRevision: 1}}
	must(t, watch.Send(&pb.WatchRequest{RequestUnion: create}))
	grantLease(t, conn)
	keepAlive, err := leases.LeaseKeepAlive(ctx)
	must(t, err)
	must(t, keepAlive.Send(&pb.LeaseKeepAliveRequest{ID: aLease}))
	must(t, keepAlive.Send(&pb.LeaseKeepAliveRequest{ID: aLease + 1}))
	observe, err := election.Observe(ctx, &lockpb.LeaderRequest{Name: []byte("e")})
	must(t, err)
	snapshot, err := maintenance.Snapshot(ctx, &pb.SnapshotRequest{})
	must(t, err)
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key}}}
	txn, err := kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{put}})
	must(t, err)
	if inner := txn.Responses[0].GetResponsePut().Header; inner.RaftTerm != 0 || inner.Revision != txn.Header.Revision {
		t.Errorf("inside a transaction: %v", inner)
	}
	lock, err := lockClient{conn}.Lock(ctx, &lockpb.LockRequest{Name: []byte("l"), Lease: aLease})
	must(t, err)
	campaign, err := election.Campaign(ctx, &lockpb.CampaignRequest{Name: []byte("e"), Lease: aLease})
	must(t, err)
	leader, err := observe.Recv()
	must(t, err)
	fixed := func(h *pb.ResponseHeader) func(*testing.T) *pb.ResponseHeader {
		return func(*testing.T) *pb.ResponseHeader { return h }
	}
	for i, header := range []func(*testing.T) *pb.ResponseHeader{
		headerOf(st, nil), headerOf(txn, nil),
		headerOf(kv.Range(ctx, &pb.RangeRequest{Key: key, Serializable: true})),
		headerOf(watch.Recv()), headerOf(watch.Recv()), // created, and the event
		headerOf(keepAlive.Recv()), headerOf(keepAlive.Recv()), // an existing lease, and a missing one
		headerOf(leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: aLease})),
		headerOf(pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{})),
		headerOf(pb.NewAuthClient(conn).RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: "r"})),
		fixed(lock.Header), fixed(campaign.Header), fixed(leader.Header), headerOf(snapshot.Recv()),
	} {
		if h := header(t); h.GetRaftTerm() != st.RaftTerm {
			t.Errorf("response %d has the header %v, want epoch %d", i, h, st.RaftTerm)
		}
	}
	_, got := gatewayClient{t, c.httpClient(t, "client"), "https://" + c.clientAddr()}.do("/v3/kv/range", object{"key": b64("k")})
	if term := got["header"].(object)["raft_term"]; term != fmt.Sprint(st.RaftTerm) {
		t.Errorf("the gateway says %v, want %d", term, st.RaftTerm)
	}
}
