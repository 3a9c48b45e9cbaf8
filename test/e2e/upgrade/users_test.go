//go:build linux

package upgrade

import (
	"os"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestUsers checks that users can be created once every node supports them. A downgraded node must reject all users. An
// older Primary or compactor must preserve their records, so that they work again after the next upgrade.
func TestUsers(t *testing.T) {
	t.Parallel()
	for _, from := range []version{first, beforeUsers} {
		t.Run(string(from), func(t *testing.T) {
			t.Parallel()
			c := newClusterWithCA(t, cluster.Nodes(3), cluster.Electors(1), cluster.EtcdAPI(), cluster.Set("snapshot.threshold_records", 20))
			c.startAll(from)
			u := c.use(c.Nodes()...)
			c.become(now, func() {
				u.more()
				if slices.ContainsFunc(c.Nodes(), func(m *cluster.Member) bool { return c.versions[m] == from }) {
					u.noUsers("")
				}
			})
			primary := c.awaitReady()
			replicas := cluster.Except(c.Nodes(), primary)
			c.restart(replicas[0], from)
			u.noUsers("upgrade " + replicas[0].ID)
			c.restart(replicas[0], now)
			u.makeTenant()
			u.tenant(codes.OK, codes.OK, c.Nodes()...)
			u.olderPrimary(from, replicas[0], replicas[1], primary)
			u.tenant(codes.OK, codes.OK, c.Nodes()...)
			u.conclude()
		})
	}
}

// olderPrimary downgrades a node, makes it the Primary, and upgrades it again.
func (u *use) olderPrimary(from version, m *cluster.Member, others ...*cluster.Member) {
	u.t.Helper()
	u.restart(m, from)
	u.tenant(codes.PermissionDenied, codes.PermissionDenied, m)
	for _, other := range others {
		other.Stop()
	}
	u.awaitReady()
	u.more()
	u.compactor(from, 1)
	u.must(os.RemoveAll(others[0].DataDir)) // it reads the older compactor's snapshot
	for _, other := range others {
		u.as(now, other).Start()
	}
	u.awaitReady()
	u.tenant(codes.OK, codes.Unimplemented, others...)
	u.restart(m, now)
}

// noUsers checks that every node refuses to create a user.
func (u *use) noUsers(why string) {
	u.t.Helper()
	for _, m := range u.Nodes() {
		_, err := pb.NewAuthClient(m.ClientAs(u.AdminCerts).Conn).UserAdd(u.ctx, &pb.AuthUserAddRequest{Name: "early", Options: &authpb.UserAddOptions{NoPassword: true}})
		if status.Code(err) != codes.Unimplemented || u.versions[m] == now && !strings.Contains(err.Error(), why) {
			u.t.Errorf("a user is made at %s while there is an older node: %v", m, err)
		}
	}
}

// makeTenant creates a user with access to the prefix "tenant/".
func (u *use) makeTenant() {
	u.t.Helper()
	a := pb.NewAuthClient(u.Nodes()[0].ClientAs(u.AdminCerts).Conn)
	do := func(_ any, err error) { u.t.Helper(); u.must(err) }
	own := &authpb.Permission{PermType: authpb.READWRITE, Key: []byte("tenant/"), RangeEnd: []byte("tenant0")}
	for _, name := range []string{"root", "tenant"} {
		do(a.RoleAdd(u.ctx, &pb.AuthRoleAddRequest{Name: name}))
		do(a.UserAdd(u.ctx, &pb.AuthUserAddRequest{Name: name, Options: &authpb.UserAddOptions{NoPassword: true}}))
		do(a.UserGrantRole(u.ctx, &pb.AuthUserGrantRoleRequest{User: name, Role: name}))
	}
	do(a.RoleGrantPermission(u.ctx, &pb.AuthRoleGrantPermissionRequest{Name: "tenant", Perm: own}))
	do(a.UserAdd(u.ctx, &pb.AuthUserAddRequest{Name: "client", Options: &authpb.UserAddOptions{NoPassword: true}})) // the workload's certificate
	do(a.UserGrantRole(u.ctx, &pb.AuthUserGrantRoleRequest{User: "client", Role: "root"}))
	do(a.AuthEnable(u.ctx, &pb.AuthEnableRequest{}))
}

// tenant reads and deletes its own keys at nodes, and tries to read those of others.
func (u *use) tenant(read, write codes.Code, nodes ...*cluster.Member) {
	u.t.Helper()
	certs := u.Issue(identity.RoleUser, "tenant")
	for _, m := range nodes {
		kv := m.ClientAs(certs).KV
		_, get := kv.Range(u.ctx, &pb.RangeRequest{Key: []byte("tenant/x")})
		_, del := kv.DeleteRange(u.ctx, &pb.DeleteRangeRequest{Key: []byte("tenant/x")})
		_, other := kv.Range(u.ctx, &pb.RangeRequest{Key: []byte("again/x")})
		if status.Code(get) != read || status.Code(del) != write || status.Code(other) != codes.PermissionDenied {
			u.t.Errorf("the tenant at %s reads: %v, want %v; deletes: %v, want %v; reads what isn't its own: %v", m, get, read, del, write, other)
		}
	}
}
