//go:build linux

package upgrade

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/identity"
)

// TestUsers: users can be made once every node knows them. An older node that returns lets no user in. As Primary it keeps what it doesn't
// know, and so does an older compactor: when all are of this version again, users find everything as it was.
func TestUsers(t *testing.T) {
	for _, from := range []version{first, beforeUsers} {
		t.Run(string(from), func(t *testing.T) {
			c := newCluster(t, map[string]any{"etcd_api": "etcd", "snapshot": map[string]any{"threshold_records": 20}}, "elector-1", "node-1", "node-2", "node-3")
			c.issue(identity.RoleAdmin, "admin")
			c.issue(identity.RoleUser, "tenant")
			for _, id := range append(c.electors(), c.nodes()...) {
				c.start(id, from)
			}
			c.awaitReady()
			u := c.use(c.nodes()...)
			c.become(now, func() {
				u.more()
				if slices.ContainsFunc(c.nodes(), func(id string) bool { return c.members[id].version == from }) {
					u.noUsers("")
				}
			})
			primary := c.awaitReady()
			replicas := slices.DeleteFunc(c.nodes(), func(id string) bool { return id == primary })
			c.restart(replicas[0], from)
			u.noUsers("upgrade " + replicas[0])
			c.restart(replicas[0], now)
			u.makeTenant()
			u.tenant(codes.OK, codes.OK, c.nodes()...)
			u.olderPrimary(from, replicas[0], replicas[1], primary)
			u.tenant(codes.OK, codes.OK, c.nodes()...)
			u.conclude()
		})
	}
}

// olderPrimary has a node go back to an earlier version and become Primary, and then be of this version again.
func (u *use) olderPrimary(from version, id string, others ...string) {
	u.t.Helper()
	u.restart(id, from)
	u.tenant(codes.PermissionDenied, codes.PermissionDenied, id)
	for _, other := range others {
		u.stop(other)
	}
	u.awaitReady()
	u.more()
	u.compactor(from, 1)
	u.must(os.RemoveAll(u.path(others[0]))) // it reads the older compactor's snapshot
	for _, other := range others {
		u.start(other, now)
	}
	u.awaitReady()
	u.tenant(codes.OK, codes.Unimplemented, others...)
	u.restart(id, now)
}

func (c *cluster) restart(id string, v version) {
	c.t.Helper()
	c.stop(id)
	c.start(id, v)
	c.awaitReady()
}

// noUsers tries at each node to make a user.
func (u *use) noUsers(why string) {
	u.t.Helper()
	for _, id := range u.nodes() {
		_, err := pb.NewAuthClient(u.dial(id, "admin")).UserAdd(u.ctx, &pb.AuthUserAddRequest{Name: "early", Options: &authpb.UserAddOptions{NoPassword: true}})
		if status.Code(err) != codes.Unimplemented || u.members[id].version == now && !strings.Contains(err.Error(), why) {
			u.t.Errorf("a user is made at %s while there is an older node: %v", id, err)
		}
	}
}

// makeTenant makes a user for what begins with "tenant/".
func (u *use) makeTenant() {
	u.t.Helper()
	a := pb.NewAuthClient(u.dial(u.nodes()[0], "admin"))
	do := func(_ any, err error) { u.t.Helper(); u.must(err) }
	own := &authpb.Permission{PermType: authpb.READWRITE, Key: []byte("tenant/"), RangeEnd: []byte("tenant0")}
	for _, name := range []string{"root", "tenant"} {
		do(a.RoleAdd(u.ctx, &pb.AuthRoleAddRequest{Name: name}))
		do(a.UserAdd(u.ctx, &pb.AuthUserAddRequest{Name: name, Options: &authpb.UserAddOptions{NoPassword: true}}))
		do(a.UserGrantRole(u.ctx, &pb.AuthUserGrantRoleRequest{User: name, Role: name}))
	}
	do(a.RoleGrantPermission(u.ctx, &pb.AuthRoleGrantPermissionRequest{Name: "tenant", Perm: own}))
	do(a.AuthEnable(u.ctx, &pb.AuthEnableRequest{}))
}

// tenant reads and deletes its own keys at nodes, and tries to read those of others.
func (u *use) tenant(read, write codes.Code, nodes ...string) {
	u.t.Helper()
	for _, id := range nodes {
		kv := pb.NewKVClient(u.dial(id, "tenant"))
		_, get := kv.Range(u.ctx, &pb.RangeRequest{Key: []byte("tenant/x")})
		_, del := kv.DeleteRange(u.ctx, &pb.DeleteRangeRequest{Key: []byte("tenant/x")})
		_, other := kv.Range(u.ctx, &pb.RangeRequest{Key: []byte("again/x")})
		if status.Code(get) != read || status.Code(del) != write || status.Code(other) != codes.PermissionDenied {
			u.t.Errorf("the tenant at %s reads: %v, want %v; deletes: %v, want %v; reads what isn't its own: %v", id, get, read, del, write, other)
		}
	}
}

// dial connects to a node with the certificate of that name.
func (c *cluster) dial(id, name string) *grpc.ClientConn {
	c.t.Helper()
	own, err := tls.LoadX509KeyPair(c.path(name+".crt"), c.path(name+".key"))
	c.must(err)
	ca, err := os.ReadFile(c.path("ca.crt"))
	c.must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	creds := credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{own}, RootCAs: roots, ServerName: "127.0.0.1"})
	conn, err := grpc.NewClient("passthrough:///"+c.members[id].client, grpc.WithTransportCredentials(creds))
	c.must(err)
	c.t.Cleanup(func() { conn.Close() })
	return conn
}
