package devcluster_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/devcluster"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// BenchmarkTenants measures the latency of one tenant's sequential writes, on three nodes in one process. The tenant
// runs alone, alongside a neighbour with 64 unthrottled clients, and alongside the same neighbour limited to 200 writes
// per second.
func BenchmarkTenants(b *testing.B) {
	for _, c := range []struct {
		name   string
		noisy  int
		writes int64
	}{{"alone", 0, 0}, {"unbounded", 64, 0}, {"quota=200", 64, 200}} {
		b.Run("neighbour="+c.name, func(b *testing.B) { benchTenants(b, c.noisy, c.writes) })
	}
}

func benchTenants(b *testing.B, noisy int, writes int64) {
	dir := b.TempDir()
	c := startOwn(b, devcluster.Options{Dir: dir, Nodes: 3})
	defer c.Close()
	makeTenants(b, pb.NewAuthClient(dialAs(b, c, dir, 0, "admin", identity.RoleAdmin)))
	if writes > 0 {
		setQuota(b, c, dir, &peerpb.RoleQuota{Role: tenants[1], Writes: writes})
	}
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	var (
		neighbour sync.WaitGroup
		done      atomic.Int64
	)
	for i := range noisy {
		kv := pb.NewKVClient(dialAs(b, c, dir, i%3, tenants[1], identity.RoleUser))
		neighbour.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				if _, err := kv.Put(ctx, &pb.PutRequest{Key: fmt.Appendf(nil, "%s/%d/%d", tenants[1], i, n%100), Value: make([]byte, 1024)}); err == nil {
					done.Add(1)
				}
			}
		})
	}
	kv := pb.NewKVClient(dialAs(b, c, dir, 1, tenants[0], identity.RoleUser))
	time.Sleep(2 * time.Second)
	done.Store(0)
	var took []time.Duration
	start := time.Now()
	for b.Loop() {
		begun := time.Now()
		if _, err := kv.Put(b.Context(), &pb.PutRequest{Key: []byte(tenants[0] + "/k"), Value: make([]byte, 1024)}); err != nil {
			b.Fatal(err)
		}
		took = append(took, time.Since(begun))
	}
	b.ReportMetric(float64(done.Load())/time.Since(start).Seconds(), "neighbour/s")
	b.ReportMetric(percentile(took, 50), "p50-ms")
	b.ReportMetric(percentile(took, 99), "p99-ms")
	cancel()
	neighbour.Wait()
}

func percentile(took []time.Duration, p int) float64 {
	sorted := slices.Sorted(slices.Values(took))
	return float64(sorted[len(sorted)*p/100].Microseconds()) / 1000
}

// makeTenants creates a user and a role for each tenant, and enables authentication.
func makeTenants(t testing.TB, a pb.AuthClient) {
	t.Helper()
	do := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	do(a.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root", Password: "root"}))
	do(a.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}))
	for _, name := range tenants {
		do(a.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: name}))
		own := &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: []byte(name + "/"), RangeEnd: []byte(name + "0")}
		do(a.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: name, Perm: own}))
		do(a.UserAdd(ctx, &pb.AuthUserAddRequest{Name: name, Options: &authpb.UserAddOptions{NoPassword: true}}))
		do(a.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: name, Role: name}))
	}
	do(a.AuthEnable(ctx, &pb.AuthEnableRequest{}))
}

// setQuota sets a quota on the Primary, as netsyctl cluster quota does.
func setQuota(t testing.TB, c *devcluster.Cluster, dir string, q *peerpb.RoleQuota) {
	t.Helper()
	certs := filepath.Join(dir, "certs")
	src, err := identity.Open(identity.Options{Files: identity.Files{CA: filepath.Join(certs, "ca.crt"), Cert: filepath.Join(certs, "admin.crt"), Key: filepath.Join(certs, "admin.key")}})
	if err != nil {
		t.Fatal(err)
	}
	reg := registry.New(c.Store(), "dev-cluster")
	now, err := reg.Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	nodes, _, err := reg.NewNodeList().Refresh(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(nodes, func(n registry.Node) bool { return n.Ref() == now.Primary })
	client, conn, err := peer.Dialer{Source: src, ClusterID: "dev-cluster"}.Dial(t.Context(), now.Primary, strings.TrimPrefix(nodes[i].PeerURLs[0], "https://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := client.SetQuota(t.Context(), &peerpb.SetQuotaRequest{Quota: q}); err != nil {
		t.Fatal(err)
	}
}
