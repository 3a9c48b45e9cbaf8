package etcdapi_test

import (
	"context"
	"crypto/tls"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/etcdapi/lockpb"
)

// asUser returns a TLS configuration whose certificate has a user's common name, but no Netsy identity.
func (c *cluster) asUser(t *testing.T, name string) *tls.Config {
	t.Helper()
	ca, err := identity.ReadCA(filepath.Join(c.dir, "certs", "ca.crt"), filepath.Join(c.dir, "certs", "ca.key"))
	must(t, err)
	pair, err := ca.Issue(identity.IssueRequest{Role: identity.RoleUser, Name: name, Validity: time.Hour})
	must(t, err)
	own, err := tls.X509KeyPair(pair.CertPEM, pair.KeyPEM)
	must(t, err)
	cfg := c.tls(t, "client")
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own, nil }
	return cfg
}

// may maps each term in the table's user column to whether it allows joe, whose role covers all keys, and eve, who has
// no role.
var may = map[string][2]bool{"keys": {true, false}, "all": {true, true}, "root": {false, false}, "own": {false, false}}

// TestAccess checks the table in docs/internals/etcd-api.md by calling every RPC as each kind of caller, with Auth on and off.
func TestAccess(t *testing.T) {
	type row struct{ client, joe, eve bool }
	table := map[string]row{}
	for _, cells := range tableOf(t, "../../../docs/internals/etcd-api.md", "access", 3) {
		users, ok := may[cells[2]]
		if _, twice := table[cells[0]]; !ok || twice || cells[1] != "yes" && cells[1] != "no" {
			t.Fatalf("row %q", cells)
		}
		table[cells[0]] = row{cells[1] == "yes", users[0], users[1]}
	}
	c := start(t, etcdapi.ProfileEtcd)
	admin := c.dial(t, "admin")
	makeRoot(t, admin)
	a := pb.NewAuthClient(admin)
	for _, name := range []string{"joe", "eve"} {
		_, err := a.UserAdd(t.Context(), &pb.AuthUserAddRequest{Name: name, Options: &authpb.UserAddOptions{NoPassword: true}})
		must(t, err)
	}
	_, err := a.RoleAdd(t.Context(), &pb.AuthRoleAddRequest{Name: "keys"})
	must(t, err)
	_, err = a.RoleGrantPermission(t.Context(), &pb.AuthRoleGrantPermissionRequest{Name: "keys", Perm: &authpb.Permission{Key: []byte{0}, RangeEnd: []byte{0}, PermType: authpb.Permission_READWRITE}})
	must(t, err)
	_, err = a.UserGrantRole(t.Context(), &pb.AuthUserGrantRoleRequest{User: "joe", Role: "keys"})
	must(t, err)

	conns := map[string]*grpc.ClientConn{"admin": admin, "client": c.dial(t, "client")}
	for _, name := range []string{"root", "joe", "eve", "nobody"} {
		conns[name] = dial(t, c.clientAddr(), c.asUser(t, name))
	}
	for _, on := range []bool{false, true} {
		for name, conn := range conns {
			for _, r := range etcdRPCs(t) {
				if on { // an earlier RPC may have disabled Auth
					_, err = a.AuthEnable(t.Context(), &pb.AuthEnableRequest{})
				} else {
					_, err = a.AuthDisable(t.Context(), &pb.AuthDisableRequest{})
				}
				must(t, err)
				if r.name == "Auth.Authenticate" && !on {
					continue // call would enable Auth
				}
				if r.name == "Lock.Lock" || strings.HasPrefix(r.name, "Lease.") { // start with a lease that has none of the earlier callers' keys
					_, _ = pb.NewLeaseClient(admin).LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: aLease})
					grantLease(t, admin)
				}
				x, ok := table[rowFor(table, r.name)]
				if !ok {
					t.Fatalf("%s: the table has no row", r.name)
				}
				want := map[string]bool{"admin": true, "client": !on && x.client || on && r.name == "Auth.Authenticate", "root": on, "joe": on && x.joe, "eve": on && x.eve, "nobody": on && r.name == "Auth.Authenticate"}[name]
				err := r.call(t.Context(), conn)
				if r.name == "Watch.Watch" && err == nil {
					err = watchRefusal(t.Context(), conn)
				}
				if refused := status.Code(err) == codes.PermissionDenied; refused == want {
					t.Errorf("%s by %s, Auth on: %t: %v", r.name, name, on, err)
				}
			}
		}
	}
	_, err = pb.NewAuthClient(conns["joe"]).UserGet(t.Context(), &pb.AuthUserGetRequest{Name: "joe"})
	wantCode(t, err, codes.OK)
	_, err = pb.NewAuthClient(conns["joe"]).RoleGet(t.Context(), &pb.AuthRoleGetRequest{Role: "keys"})
	wantCode(t, err, codes.OK)
}

// watchRefusal returns the reason why a watch is refused. A refusal doesn't end the stream.
func watchRefusal(ctx context.Context, conn *grpc.ClientConn) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err == nil {
		err = stream.Send(request("Watch.Watch").(*pb.WatchRequest))
	}
	if err != nil {
		return err
	}
	resp, err := stream.Recv()
	if err == nil && resp.Canceled {
		err = status.Error(codes.PermissionDenied, resp.CancelReason)
	}
	return err
}

// withReader starts a cluster whose user joe may read all keys that begin with k, until revoke is called.
func withReader(t *testing.T) (admin pb.KVClient, joe *grpc.ClientConn, revoke func()) {
	c := start(t, etcdapi.ProfileEtcd)
	conn := c.dial(t, "admin")
	makeRoot(t, conn)
	a := pb.NewAuthClient(conn)
	_, err := a.UserAdd(t.Context(), &pb.AuthUserAddRequest{Name: "joe", Options: &authpb.UserAddOptions{NoPassword: true}})
	must(t, err)
	_, err = a.UserGrantRole(t.Context(), &pb.AuthUserGrantRoleRequest{User: "joe", Role: "role"})
	must(t, err)
	_, err = a.RoleGrantPermission(t.Context(), &pb.AuthRoleGrantPermissionRequest{Name: "role", Perm: &authpb.Permission{Key: []byte("k"), RangeEnd: []byte("l")}})
	must(t, err)
	_, err = a.AuthEnable(t.Context(), &pb.AuthEnableRequest{})
	must(t, err)
	return pb.NewKVClient(conn), dial(t, c.clientAddr(), c.asUser(t, "joe")), func() {
		_, err := a.RoleRevokePermission(t.Context(), &pb.AuthRoleRevokePermissionRequest{Role: "role", Key: []byte("k"), RangeEnd: []byte("l")})
		must(t, err)
	}
}

// A watch gets no more events once its user loses read permission.
func TestRevokedWatch(t *testing.T) {
	kv, joe, revoke := withReader(t)
	stream, err := pb.NewWatchClient(joe).Watch(t.Context())
	must(t, err)
	must(t, stream.Send(request("Watch.Watch").(*pb.WatchRequest)))
	next := func() (*pb.WatchResponse, error) {
		_, err := kv.Put(t.Context(), &pb.PutRequest{Key: []byte("k")})
		must(t, err)
		return stream.Recv()
	}
	if r, err := stream.Recv(); err != nil || !r.Created || r.Canceled {
		t.Fatal(r, err)
	}
	if r, err := next(); err != nil || len(r.Events) != 1 {
		t.Fatal(r, err)
	}
	revoke()
	if r, err := next(); status.Code(err) != codes.Unavailable {
		t.Errorf("after the permission is gone: %v, %v", r, err)
	}
	if err := watchRefusal(t.Context(), joe); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a new watch: %v", err)
	}
}

// An election observer gets no more updates once its user loses read permission.
func TestRevokedObserver(t *testing.T) {
	kv, joe, revoke := withReader(t)
	stream, err := electionClient{joe}.Observe(t.Context(), &lockpb.LeaderRequest{Name: []byte("k")})
	must(t, err)
	proclaim := func(value string) (*lockpb.LeaderResponse, error) {
		_, err := kv.Put(t.Context(), &pb.PutRequest{Key: []byte("k/1"), Value: []byte(value)})
		must(t, err)
		return stream.Recv()
	}
	for _, value := range []string{"read", "watched"} {
		if r, err := proclaim(value); err != nil || string(r.Kv.Value) != value {
			t.Fatal(r, err)
		}
	}
	revoke()
	if r, err := proclaim("secret"); status.Code(err) != codes.PermissionDenied {
		t.Errorf("after the permission is gone: %v, %v", r, err)
	}
}
