package etcdapi

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/kv/watch"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

// bubble is a real Primary under fake time, with Auth on: joe may use the keys that begin with k.
type bubble struct {
	*testing.T
	store   *mvcc.Store
	history *countedHistory
	hub     *watch.Hub
	term    *primary.Term
}

// unopposed is a cluster.json that names the Primary for ever.
type unopposed struct{ primary.ClusterRecord }

func (unopposed) StillPrimary(context.Context) error { return nil }
func (unopposed) StartState(context.Context) (primary.StartState, error) {
	return primary.StartState{Durability: registry.Durability{Mode: registry.ModeObjectStorage}}, nil
}

func inBubble(t *testing.T, o watch.Options, f func(*bubble)) {
	testutil.Bubble(t, func(t *testing.T) {
		log, bucket := hclog.NewNullLogger(), memstore.New(nil)
		store, err := mvcc.Open(t.Context(), mvcc.Options{Dir: t.TempDir(), ClusterID: "c", NodeID: "n", Logger: log})
		must(t, err)
		t.Cleanup(func() { must(t, store.Close()) })
		b := &bubble{T: t, store: store, history: &countedHistory{Store: store}}
		b.hub = watch.NewHub(b.history, 0, o)
		t.Cleanup(func() { b.hub.Close(nil) })
		b.term, err = primary.Start(t.Context(), primary.Config{
			Store: store, Hub: b.hub, ClusterRecord: unopposed{}, Epoch: 1, Logger: log, Metrics: primary.NewMetrics(nil),
			Log: objectlog.New(bucket, objectlog.Options{}), Snapshots: snapshot.New(bucket, snapshot.Options{}),
			Self: registry.NodeRef{NodeID: "n", Incarnation: store.Incarnation()},
		})
		must(t, err)
		t.Cleanup(func() { b.term.Stop(primary.ErrStopped) })
		keys := &authpb.Permission{Key: []byte("k"), RangeEnd: []byte("l"), PermType: authpb.Permission_READWRITE}
		for _, r := range []*pb.InternalRaftRequest{
			{AuthUserAdd: &pb.AuthUserAddRequest{Name: "root"}},
			{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}},
			{AuthUserAdd: &pb.AuthUserAddRequest{Name: "joe", HashedPassword: "aGFzaA=="}},
			{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: "r"}},
			{AuthRoleGrantPermission: &pb.AuthRoleGrantPermissionRequest{Name: "r", Perm: keys}},
			{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "joe", Role: "r"}},
			{AuthEnable: &pb.AuthEnableRequest{}},
		} {
			b.administer(r)
		}
		f(b)
	})
}

func (b *bubble) trusted() context.Context { return auth.WithCaller(b.Context(), auth.Trusted) }

func (b *bubble) administer(r *pb.InternalRaftRequest) {
	b.Helper()
	_, err := b.term.Administer(b.trusted(), r)
	must(b.T, err)
}

// bubbleNode is a server in front of the bubble's Primary, from which it can be cut off.
type bubbleNode struct {
	Backend
	*Server
	b   *bubble
	cut atomic.Bool
	// refuses makes the node send its clients elsewhere.
	refuses atomic.Bool
	// txn, if set, intercepts the node's transactions. Calling do runs the transaction on the Primary.
	txn func(ctx context.Context, do func() (*pb.TxnResponse, error)) (*pb.TxnResponse, error)
}

func (b *bubble) node() *bubbleNode {
	n := &bubbleNode{b: b}
	n.Server = New(Options{Backend: n, Profile: ProfileEtcd})
	b.Cleanup(n.Wait)
	return n
}

func (n *bubbleNode) Store() *mvcc.Store { return n.b.store }
func (n *bubbleNode) Hub() *watch.Hub    { return n.b.hub }
func (n *bubbleNode) Leader() LeaderView { return nil }
func (n *bubbleNode) MemberID() uint64   { return 1 }

func (n *bubbleNode) Primary(ctx context.Context) (Primary, error) {
	if n.refuses.Load() {
		return nil, ErrUseOtherNode
	}
	if n.cut.Load() {
		<-ctx.Done()
		return nil, primary.ErrNotPrimary
	}
	return bubblePrimary{n.b.term, n}, nil
}

type bubblePrimary struct {
	Primary
	from *bubbleNode
}

func (p bubblePrimary) Txn(ctx context.Context, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	do := func() (*pb.TxnResponse, error) { return p.Primary.Txn(ctx, req) }
	if p.from.txn == nil {
		return do()
	}
	return p.from.txn(ctx, do)
}

// withToken returns the context of a call with a token, and with a certificate that grants no rights.
func (b *bubble) withToken(token string) context.Context {
	return metadata.NewIncomingContext(b.identified(&x509.Certificate{}), metadata.Pairs(rpctypes.TokenFieldNameGRPC, token))
}

// identified returns the context of a call on the client port.
func (b *bubble) identified(cert *x509.Certificate) (identified context.Context) {
	a, err := identity.NewAuthorizer("c", Policy(ProfileEtcd), hclog.NewNullLogger(), nil)
	must(b.T, err)
	state := tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{cert}}}
	ctx := peer.NewContext(b.Context(), &peer.Peer{AuthInfo: credentials.TLSInfo{State: state}})
	info := &grpc.UnaryServerInfo{FullMethod: "/etcdserverpb.KV/Range"}
	_, err = a.UnaryInterceptor()(ctx, nil, info, func(ctx context.Context, _ any) (any, error) {
		identified = ctx
		return nil, nil
	})
	must(b.T, err)
	return identified
}

// admitted returns the context that an RPC handler would get for ctx.
func (n *bubbleNode) admitted(ctx context.Context) context.Context {
	ctx, err := n.admit(ctx, byKeys)
	must(n.b.T, err)
	return ctx
}
