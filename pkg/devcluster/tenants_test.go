package devcluster_test

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/devcluster"
	"github.com/netsy-io/netsy/pkg/history/restore"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/node/etcdapi/lockpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// Each tenant has a user and a role, with access to the keys prefixed by its name.
var tenants = []string{"tenant-a", "tenant-b"}

// TestTenants checks that two tenants of a three-node cluster have full access to their own keys and none to each
// other's. It covers every RPC on every node, also after a full restart and after a restore.
func TestTenants(t *testing.T) {
	dir := t.TempDir()
	options := devcluster.Options{Dir: dir, Nodes: 3, Logger: logger()}
	c := startOwn(t, options)
	admin := dialAs(t, c, dir, 0, "admin", identity.RoleAdmin)
	makeTenants(t, pb.NewAuthClient(admin))
	checkIsolation(t, c, dir)
	admin.Close()
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}

	c = startOwn(t, options)
	checkIsolation(t, c, dir)
	last := put(t, dialAs(t, c, dir, 0, "admin", identity.RoleAdmin), "last", "", 0)
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}

	merge(t, dir, 5)
	restored := t.TempDir()
	d, _, err := restore.Make(t.Context(), restore.Options{Source: objects(t, dir), Target: restore.Target{Revision: record.Revision(last)}})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if _, err := snapshot.New(objects(t, restored), snapshot.Options{}).Publish(t.Context(), d, nil); err != nil {
		t.Fatal(err)
	}
	options.Dir = restored
	c = startOwn(t, options)
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	checkIsolation(t, c, restored)
}

func startOwn(t testing.TB, o devcluster.Options) *devcluster.Cluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := devcluster.Start(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func tlsAs(t testing.TB, dir, name string, role identity.Role) *tls.Config {
	t.Helper()
	certs := filepath.Join(dir, "certs")
	ca, err := identity.ReadCA(filepath.Join(certs, "ca.crt"), filepath.Join(certs, "ca.key"))
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Issue(identity.IssueRequest{Role: role, Name: name, Validity: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	own, err := tls.X509KeyPair(pair.CertPEM, pair.KeyPEM)
	if err != nil {
		t.Fatal(err)
	}
	src, err := identity.Open(identity.Options{Files: identity.Files{CA: filepath.Join(certs, "ca.crt"), Cert: filepath.Join(certs, "client.crt"), Key: filepath.Join(certs, "client.key")}})
	if err != nil {
		t.Fatal(err)
	}
	cfg := src.ClientTLS(identity.ExpectAnyNode("dev-cluster"))
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own, nil }
	return cfg
}

func dialAs(t testing.TB, c *devcluster.Cluster, dir string, node int, name string, role identity.Role) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+strings.TrimPrefix(c.Endpoints()[node], "https://"), grpc.WithTransportCredentials(credentials.NewTLS(tlsAs(t, dir, name, role))))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// checkIsolation checks each tenant's access through each node.
func checkIsolation(t *testing.T, c *devcluster.Cluster, dir string) {
	t.Helper()
	for node := range c.Endpoints() {
		for i, name := range tenants {
			conn := dialAs(t, c, dir, node, name, identity.RoleUser)
			for what, err := range use(t.Context(), conn, name+"/", name+"0", int64(1000*node+i+1)) {
				if err != nil {
					t.Errorf("node %d: %s may not: %s: %v", node, name, what, err)
				}
			}
			other := tenants[1-i]
			for what, err := range use(t.Context(), conn, other+"/", other+"0", int64(1000*node+i+1)) {
				if status.Code(err) != codes.PermissionDenied {
					t.Errorf("node %d: %s may, with the keys of %s: %s: %v", node, name, other, what, err)
				}
			}
			for what, err := range use(t.Context(), conn, "\x00", "\x00", int64(1000*node+i+1)) {
				if status.Code(err) != codes.PermissionDenied {
					t.Errorf("node %d: %s may, with all keys: %s: %v", node, name, what, err)
				}
			}
			if code := overJSON(t, c.Endpoints()[node], tlsAs(t, dir, name, identity.RoleUser), other+"/x"); code != http.StatusForbidden {
				t.Errorf("node %d: %s gets %d for a key of %s by JSON", node, name, code, other)
			}
			if code := overJSON(t, c.Endpoints()[node], tlsAs(t, dir, name, identity.RoleUser), name+"/x"); code != http.StatusOK {
				t.Errorf("node %d: %s gets %d for a key of its own by JSON", node, name, code)
			}
			conn.Close()
		}
	}
}

// use performs every kind of key operation, and returns the result of each. lease must belong to the caller.
func use(ctx context.Context, conn *grpc.ClientConn, from, to string, lease int64) map[string]error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	kv, leases, key, end := pb.NewKVClient(conn), pb.NewLeaseClient(conn), []byte(from), []byte(to)
	out := map[string]error{}
	note := func(what string) func(any, error) { return func(_ any, err error) { out[what] = err } }
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key, RangeEnd: end}}}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key}}}
	note("put")(kv.Put(ctx, &pb.PutRequest{Key: key}))
	note("get")(kv.Range(ctx, &pb.RangeRequest{Key: key}))
	note("list")(kv.Range(ctx, &pb.RangeRequest{Key: key, RangeEnd: end}))
	note("list what this node has")(kv.Range(ctx, &pb.RangeRequest{Key: key, RangeEnd: end, Serializable: true}))
	note("count")(kv.Range(ctx, &pb.RangeRequest{Key: key, RangeEnd: end, CountOnly: true}))
	note("read in a transaction")(kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{get}}))
	note("read where a compare fails")(kv.Txn(ctx, &pb.TxnRequest{Failure: []*pb.RequestOp{get}}))
	note("write in a transaction")(kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{put}}))
	note("compare")(kv.Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{{Key: key, RangeEnd: end}}}))
	note("compare in a nested transaction")(kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{
		RequestTxn: &pb.TxnRequest{Compare: []*pb.Compare{{Key: key}}}}}}}))
	note("stream")(nil, firstAnswer(ctx, conn, "/etcdserverpb.KV/RangeStream", &pb.RangeRequest{Key: key, RangeEnd: end}, &pb.RangeStreamResponse{}))
	var w pb.WatchResponse
	err := firstAnswer(ctx, conn, "/etcdserverpb.Watch/Watch", &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: key, RangeEnd: end, StartRevision: 1}}}, &w)
	if err == nil && w.Canceled && w.CompactRevision == 0 {
		err = status.Error(codes.PermissionDenied, w.CancelReason)
	}
	note("watch")(nil, err)
	_, _ = leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease})
	if _, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: lease, TTL: 600}); err != nil {
		out["grant a lease"] = err
		return out
	}
	note("put with a lease")(kv.Put(ctx, &pb.PutRequest{Key: key, Lease: lease}))
	name := []byte(strings.TrimSuffix(from, "/") + "/lock")
	out["lock"] = conn.Invoke(ctx, "/v3lockpb.Lock/Lock", &lockpb.LockRequest{Name: name, Lease: lease}, &lockpb.LockResponse{})
	out["unlock"] = conn.Invoke(ctx, "/v3lockpb.Lock/Unlock", &lockpb.UnlockRequest{Key: fmt.Appendf(nil, "%s/%x", name, lease)}, &lockpb.UnlockResponse{})
	out["campaign"] = conn.Invoke(ctx, "/v3electionpb.Election/Campaign", &lockpb.CampaignRequest{Name: name, Lease: lease}, &lockpb.CampaignResponse{})
	out["who leads"] = conn.Invoke(ctx, "/v3electionpb.Election/Leader", &lockpb.LeaderRequest{Name: name}, &lockpb.LeaderResponse{})
	note("delete")(kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: key, RangeEnd: end}))
	_, _ = leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease})
	return out
}

// firstAnswer opens a stream and returns the result of its first request.
func firstAnswer(ctx context.Context, conn *grpc.ClientConn, method string, req, resp any) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method)
	if err != nil {
		return err
	}
	if err := stream.SendMsg(req); err != nil && err != io.EOF {
		return err
	}
	if err := stream.CloseSend(); err != nil {
		return err
	}
	return stream.RecvMsg(resp)
}

func overJSON(t *testing.T, endpoint string, cfg *tls.Config, key string) int {
	t.Helper()
	cfg.NextProtos = nil
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: cfg, DisableKeepAlives: true}}
	resp, err := client.Post(endpoint+"/v3/kv/range", "application/json", strings.NewReader(`{"key":"`+base64.StdEncoding.EncodeToString([]byte(key))+`"}`))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	return resp.StatusCode
}
