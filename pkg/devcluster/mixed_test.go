// The race detector makes a revision of 20 MiB on three nodes so slow that a busy machine misses the 10 s that a
// request may take.

//go:build !race

package devcluster_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/devcluster"
	"github.com/netsy-io/netsy/pkg/history/restore"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

var mixedSeed = flag.Uint64("mixed-seed", 1, "the seed of TestMixed")

const (
	largeValue   = 1_490_000 // 14 of them just fit into a revision
	clusterQuota = 56 << 20
)

var (
	tenantQuotas = map[string]int64{"tenant-a": 24 << 20, "tenant-b": 2 << 20}
	anySize      = grpc.MaxCallRecvMsgSize(math.MaxInt32)
)

// TestMixed has two tenants with quotas use transactions and leases at the limits of size, through any of three nodes,
// while history is compacted and a node comes and goes. A model predicts the outcome of each request. A watch, every
// node, and a cluster that is restored from the bucket must all agree with it.
func TestMixed(t *testing.T) {
	m := &mixed{t: t, rng: rand.New(rand.NewPCG(*mixedSeed, 0)), keys: keyspace{}, leases: map[int64]string{}, seen: map[string]int{}}
	m.start(t.TempDir(), 3)
	makeTenants(t, pb.NewAuthClient(m.conn("admin", 0)))
	for name, bytes := range tenantQuotas {
		setQuota(t, m.c, m.dir, &peerpb.RoleQuota{Role: name, Bytes: bytes})
	}
	m.watch()

	// Regardless of the seed, hit each limit once while a node is stopped.
	m.toggleNode()
	for i := range 15 {
		m.write("tenant-a", m.put("tenant-a", fmt.Sprintf("large/%02d", i), largeValue))
	}
	for range 2 {
		m.write("tenant-b", m.put("tenant-b", "large/00", largeValue))
	}
	for _, n := range []int{15, 14, 14} {
		m.write("tenant-a", m.touches("tenant-a", n)...)
	}
	m.toggleNode()
	for range testutil.Effort(100) {
		m.step(tenants[m.rng.IntN(len(tenants))])
	}
	if m.away {
		m.toggleNode()
	}
	for _, outcome := range []string{"written", "too large", "tenant's quota", "cluster's quota"} {
		if m.seen[outcome] == 0 {
			t.Errorf("no request ended with %q: %v", outcome, m.seen)
		}
	}
	m.checkNodes()

	m.restore()
	m.checkNodes()
	m.watch()
	for id := range m.leases {
		m.revoke(id)
	}
	for range 2 {
		m.write("tenant-b", m.put("tenant-b", fmt.Sprint("restored/", m.revision), largeValue))
	}
}

// keyspace maps keys to their contents.
type keyspace map[string]content

type content struct {
	value []byte
	lease int64
}

func (c keyspace) equal(other keyspace) bool {
	return maps.EqualFunc(c, other, func(a, b content) bool { return a.lease == b.lease && bytes.Equal(a.value, b.value) })
}

// below returns the keys with a prefix, in order.
func (c keyspace) below(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

// mixed is a cluster together with its model.
type mixed struct {
	t     *testing.T
	rng   *rand.Rand
	dir   string
	c     *devcluster.Cluster
	conns map[string]*grpc.ClientConn
	away  bool // the last node is stopped

	keys     keyspace
	leases   map[int64]string // the tenant of each lease
	revision int64            // the revision of the last write
	seen     map[string]int   // the count of each outcome

	events  pb.Watch_WatchClient
	watched keyspace // the state reconstructed from watch events
}

func (m *mixed) must(_ any, err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("after revision %d: %v", m.revision, err)
	}
}

func (m *mixed) start(dir string, nodes int) {
	c := startOwn(m.t, devcluster.Options{Dir: dir, Nodes: nodes, Quota: clusterQuota, ValueCache: 8 << 20, Logger: logger()})
	m.dir, m.c, m.conns = dir, c, map[string]*grpc.ClientConn{}
	m.t.Cleanup(func() { m.must(nil, c.Close()) })
}

func (m *mixed) conn(user string, node int) *grpc.ClientConn {
	name, role := fmt.Sprint(user, node), identity.RoleUser
	if user == "admin" {
		role = identity.RoleAdmin
	}
	if m.conns[name] == nil {
		m.conns[name] = dialAs(m.t, m.c, m.dir, node, user, role)
	}
	return m.conns[name]
}

// anyConn connects to one of the nodes that never stop. One of them at least is a replica.
func (m *mixed) anyConn(user string) *grpc.ClientConn {
	return m.conn(user, m.rng.IntN(min(2, len(m.c.Endpoints()))))
}

func (m *mixed) toggleNode() {
	if m.away = !m.away; m.away {
		m.must(nil, m.c.StopNode(2))
	} else {
		m.must(nil, m.c.StartNode(m.t.Context(), 2))
	}
}

func (m *mixed) step(tenant string) {
	switch m.rng.IntN(12) {
	case 0, 1:
		m.write(tenant, m.put(tenant, fmt.Sprintf("large/%02d", m.rng.IntN(18)), largeValue))
	case 2:
		m.write(tenant, m.touches(tenant, 1+m.rng.IntN(16))...)
	case 3: // enough for a large deletion
		var ops []*pb.RequestOp
		for i := range 64 * 64 {
			ops = append(ops, m.put(tenant, fmt.Sprintf("small/%04d", i), m.rng.IntN(100)))
		}
		m.write(tenant, ops...)
	case 4:
		m.write(tenant, m.deletion(tenant+"/small/"), m.put(tenant, "deleted", 1))
	case 5:
		m.write(tenant, m.deletion(fmt.Sprintf("%s/large/%02d", tenant, m.rng.IntN(18))))
	case 6, 7:
		resp, err := pb.NewLeaseClient(m.anyConn(tenant)).LeaseGrant(m.t.Context(), &pb.LeaseGrantRequest{TTL: 3600})
		if !errors.Is(err, rpctypes.ErrGRPCNoSpace) {
			m.must(nil, err)
			m.leases[resp.ID], m.revision = tenant, resp.Header.Revision
		}
	case 8:
		if id := m.lease(tenant); id != 0 {
			m.revoke(id)
		}
	case 9:
		m.compact()
	case 10:
		m.read(tenant)
	case 11:
		m.toggleNode()
	}
}

// lease returns one of the tenant's leases, or 0.
func (m *mixed) lease(tenant string) int64 {
	ids := []int64{0}
	for _, id := range slices.Sorted(maps.Keys(m.leases)) {
		if m.leases[id] == tenant {
			ids = append(ids, id)
		}
	}
	return ids[m.rng.IntN(len(ids))]
}

func putOp(r *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
}

func (m *mixed) put(tenant, name string, size int) *pb.RequestOp {
	value := make([]byte, size) // random, because the cluster's quota counts compressed bytes
	rand.NewChaCha8([32]byte{byte(m.rng.Int())}).Read(value)
	return putOp(&pb.PutRequest{Key: []byte(tenant + "/" + name), Value: value, Lease: m.lease(tenant)})
}

// touches returns small requests that rewrite the first n large values.
func (m *mixed) touches(tenant string, n int) (ops []*pb.RequestOp) {
	keys := m.keys.below(tenant + "/large/")
	for _, key := range keys[:min(n, len(keys))] {
		ops = append(ops, putOp(&pb.PutRequest{Key: []byte(key), IgnoreValue: true, Lease: m.lease(tenant), PrevKv: m.rng.IntN(8) == 0}))
	}
	return ops
}

func (m *mixed) deletion(prefix string) *pb.RequestOp {
	r := &pb.DeleteRangeRequest{Key: []byte(prefix), RangeEnd: []byte(prefix + "\xff"), PrevKv: m.rng.IntN(3) == 0}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
}

// predict returns the keys after ops, the size of their revision, and whether it stores values.
func (m *mixed) predict(ops []*pb.RequestOp) (after keyspace, size int64, stores bool) {
	after = maps.Clone(m.keys)
	for _, op := range ops {
		if r := op.GetRequestPut(); r != nil {
			c := content{r.Value, r.Lease}
			if r.IgnoreValue {
				c.value = after[string(r.Key)].value
			}
			after[string(r.Key)], stores = c, true
			size += limit.PutSize(int64(len(r.Key)), int64(len(c.value)))
			continue
		}
		for _, key := range after.below(string(op.GetRequestDeleteRange().Key)) {
			delete(after, key)
			size += limit.TombstoneSize(int64(len(key)))
		}
	}
	return after, size, stores
}

// write sends ops in nested transactions, and checks the outcome. If the cluster's quota is reached, it follows the
// documented recovery procedure, which must free space.
func (m *mixed) write(tenant string, ops ...*pb.RequestOp) {
	m.t.Helper()
	req := &pb.TxnRequest{}
	for some := range slices.Chunk(ops, 64) {
		req.Success = append(req.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: some}}})
	}
	after, size, stores := m.predict(ops)
	wanted := int64(proto.Size(req))
	for _, key := range m.keys.below(tenant) {
		wanted += int64(len(key) + len(m.keys[key].value))
	}
	overQuota := stores && wanted > tenantQuotas[tenant]

	kv := pb.NewKVClient(m.anyConn(tenant))
	resp, err := kv.Txn(m.t.Context(), req, anySize)
	if errors.Is(err, rpctypes.ErrGRPCNoSpace) && !overQuota {
		m.seen["cluster's quota"]++
		m.compact()
		// The response shows only that the responding node has freed the space. The Primary may take slightly longer.
		for end := time.Now().Add(30 * time.Second); errors.Is(err, rpctypes.ErrGRPCNoSpace) && time.Now().Before(end); {
			time.Sleep(10 * time.Millisecond)
			resp, err = kv.Txn(m.t.Context(), req, anySize)
		}
	}
	switch {
	case overQuota && errors.Is(err, rpctypes.ErrGRPCNoSpace):
		m.seen["tenant's quota"]++
	case size > limit.Revision && status.Code(err) == codes.InvalidArgument:
		m.seen["too large"]++
	case overQuota || size > limit.Revision || err != nil:
		m.t.Fatalf("after revision %d, %s writes %d bytes and wants %d of its quota: %v", m.revision, tenant, size, wanted, err)
	case size > 0:
		m.seen["written"]++
		m.written(after, resp.Header.Revision)
	}
}

func (m *mixed) revoke(id int64) {
	resp, err := pb.NewLeaseClient(m.anyConn(m.leases[id])).LeaseRevoke(m.t.Context(), &pb.LeaseRevokeRequest{ID: id})
	m.must(nil, err)
	delete(m.leases, id)
	after := maps.Clone(m.keys)
	maps.DeleteFunc(after, func(_ string, c content) bool { return c.lease == id })
	if m.revision = resp.Header.Revision; len(after) < len(m.keys) {
		m.written(after, m.revision)
	}
}

// compact compacts at the current revision, through a replica at least half of the time.
func (m *mixed) compact() {
	kv := pb.NewKVClient(m.anyConn("admin"))
	now, err := kv.Range(m.t.Context(), &pb.RangeRequest{Key: []byte("none")})
	m.must(nil, err)
	_, err = kv.Compact(m.t.Context(), &pb.CompactionRequest{Revision: now.Header.Revision, Physical: true})
	if !errors.Is(err, rpctypes.ErrGRPCCompacted) {
		m.must(nil, err)
	}
}

// read checks that the tenant can read its own keys in a read-only transaction, but not the other tenant's.
func (m *mixed) read(tenant string) {
	for _, owner := range tenants {
		r := &pb.RangeRequest{Key: []byte(owner + "/"), RangeEnd: []byte(owner + "0"), KeysOnly: true}
		req := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: r}}}}
		resp, err := pb.NewKVClient(m.anyConn(tenant)).Txn(m.t.Context(), req)
		if owner != tenant {
			if !errors.Is(err, rpctypes.ErrGRPCPermissionDenied) {
				m.t.Fatalf("%s reads the keys of %s: %v", tenant, owner, err)
			}
			continue
		}
		m.must(nil, err)
		if got, want := len(resp.Responses[0].GetResponseRange().Kvs), len(m.keys.below(tenant)); got != want {
			m.t.Fatalf("after revision %d %s reads %d keys, want %d", m.revision, tenant, got, want)
		}
	}
}

func (m *mixed) watch() {
	ctx, cancel := context.WithTimeout(m.t.Context(), 5*time.Minute) // expires only if an event is missing
	m.t.Cleanup(cancel)
	w, err := pb.NewWatchClient(m.anyConn("admin")).Watch(ctx, anySize)
	m.must(nil, err)
	create := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, PrevKv: true}
	m.must(nil, w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
	m.must(w.Recv())
	m.events, m.watched = w, maps.Clone(m.keys)
}

// written applies a write to the model, and checks that the watch receives all of it, with previous values.
func (m *mixed) written(after keyspace, revision int64) {
	m.t.Helper()
	m.keys, m.revision = after, revision
	resp, err := m.events.Recv()
	m.must(nil, err)
	for _, ev := range resp.Events {
		key := string(ev.Kv.Key)
		if was, existed := m.watched[key]; ev.Kv.ModRevision != revision || existed != (ev.PrevKv != nil) || existed && !bytes.Equal(was.value, ev.PrevKv.Value) {
			m.t.Fatalf("revision %d: the event of %s has revision %d, or a wrong previous value", revision, key, ev.Kv.ModRevision)
		}
		if m.watched[key] = (content{ev.Kv.Value, ev.Kv.Lease}); ev.Type == mvccpb.Event_DELETE {
			delete(m.watched, key)
		}
	}
	if !m.watched.equal(m.keys) {
		m.t.Fatalf("revision %d: the watch knows %d keys, the model %d; or their values differ", revision, len(m.watched), len(m.keys))
	}
}

func (m *mixed) checkNodes() {
	m.t.Helper()
	for node := range m.c.Endpoints() {
		ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
		m.must(nil, m.c.Node(node).AwaitLeader(ctx))
		resp, err := pb.NewKVClient(m.conn("admin", node)).Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}, anySize)
		cancel()
		m.must(nil, err)
		got := keyspace{}
		for _, kv := range resp.Kvs {
			got[string(kv.Key)] = content{kv.Value, kv.Lease}
		}
		if !got.equal(m.keys) {
			m.t.Fatalf("node %d has %d keys, the model %d; or their values differ", node, len(got), len(m.keys))
		}
	}
}

// restore switches to a new cluster, restored at the old one's last write.
func (m *mixed) restore() {
	for _, conn := range m.conns {
		conn.Close()
	}
	m.must(nil, m.c.Close())
	last := record.Revision(m.revision)
	merge(m.t, m.dir, last-1)
	d, _, err := restore.Make(m.t.Context(), restore.Options{Source: objects(m.t, m.dir), Target: restore.Target{Revision: last}})
	m.must(nil, err)
	defer d.Close()
	dir := m.t.TempDir()
	m.must(snapshot.New(objects(m.t, dir), snapshot.Options{}).Publish(m.t.Context(), d, nil))
	m.start(dir, 1)
}
