package forward

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/lease"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/record"
)

// fakePrimary echoes each request, unless a hook overrides that.
type fakePrimary struct {
	txn  func(context.Context, *etcdpb.TxnRequest) (*etcdpb.TxnResponse, error)
	read func(context.Context) (record.Revision, error)
}

func (p *fakePrimary) Txn(ctx context.Context, req *etcdpb.TxnRequest) (*etcdpb.TxnResponse, error) {
	if p.txn != nil {
		return p.txn(ctx, req)
	}
	return &etcdpb.TxnResponse{Header: &etcdpb.ResponseHeader{Revision: req.Compare[0].GetCreateRevision()}, Succeeded: true}, nil
}

func (p *fakePrimary) Put(_ context.Context, req *etcdpb.PutRequest) (*etcdpb.PutResponse, error) {
	if string(req.Key) == "missing" {
		return nil, keyspace.ErrKeyNotFound
	}
	return &etcdpb.PutResponse{Header: &etcdpb.ResponseHeader{Revision: int64(len(req.Value))}}, nil
}

func (p *fakePrimary) DeleteRange(_ context.Context, req *etcdpb.DeleteRangeRequest) (*etcdpb.DeleteRangeResponse, error) {
	return &etcdpb.DeleteRangeResponse{Deleted: int64(len(req.Key))}, nil
}

func (p *fakePrimary) GrantUnstoredLease(_ context.Context, ttl int64) (id, granted int64, err error) {
	return ttl, ttl, nil
}

func (p *fakePrimary) GrantLease(_ context.Context, req *etcdpb.LeaseGrantRequest) (*etcdpb.LeaseGrantResponse, error) {
	if req.ID == 1 {
		return nil, lease.ErrLeaseExists
	}
	return &etcdpb.LeaseGrantResponse{ID: req.ID, TTL: req.TTL}, nil
}

func (p *fakePrimary) RevokeLease(_ context.Context, req *etcdpb.LeaseRevokeRequest) (*etcdpb.LeaseRevokeResponse, error) {
	return &etcdpb.LeaseRevokeResponse{Header: &etcdpb.ResponseHeader{Revision: req.ID}}, nil
}

func (p *fakePrimary) KeepLease(_ context.Context, req *etcdpb.LeaseKeepAliveRequest) (*etcdpb.LeaseKeepAliveResponse, error) {
	if req.ID == 1 {
		return nil, lease.ErrLeaseNotFound
	}
	return &etcdpb.LeaseKeepAliveResponse{ID: req.ID, TTL: 10}, nil
}

func (p *fakePrimary) LeaseTerms(_ context.Context, req *etcdpb.LeaseTimeToLiveRequest) (*etcdpb.LeaseTimeToLiveResponse, error) {
	return &etcdpb.LeaseTimeToLiveResponse{ID: req.ID, TTL: 10}, nil
}

func (p *fakePrimary) Leases(context.Context, *etcdpb.LeaseLeasesRequest) (*etcdpb.LeaseLeasesResponse, error) {
	return &etcdpb.LeaseLeasesResponse{Leases: []*etcdpb.LeaseStatus{{ID: 5}}}, nil
}

func (p *fakePrimary) Compact(_ context.Context, rev record.Revision) error {
	if rev == 1 {
		return mvcc.ErrCompacted
	}
	return nil
}

func (p *fakePrimary) ReadIndex(ctx context.Context, _ Asker) (ReadIndex, error) {
	if p.read != nil {
		rev, err := p.read(ctx)
		return ReadIndex{Revision: rev}, err
	}
	return ReadIndex{Revision: 42, Compaction: 17}, nil
}

// server is a node's peer port, over TCP.
type server struct {
	pb.UnimplementedPeerServer
	primaryOf PrimaryFunc
	ended     chan error // the result of Serve

	grpc *grpc.Server
	addr string
	down func()
}

func (s *server) Forward(stream pb.Peer_ForwardServer) error {
	err := Serve(stream, s.primaryOf)
	select {
	case s.ended <- err:
	default:
	}
	return err
}

func serveAt(tb testing.TB, addr string, primaryOf PrimaryFunc, opts ...grpc.ServerOption) *server {
	tb.Helper()
	testutil.RealTime(tb)
	l, err := net.Listen("tcp", addr)
	if err != nil {
		tb.Fatal(err)
	}
	return serveOn(tb, l, primaryOf, opts...)
}

func serveOn(tb testing.TB, l net.Listener, primaryOf PrimaryFunc, opts ...grpc.ServerOption) *server {
	s := &server{primaryOf: primaryOf, ended: make(chan error, 10), addr: l.Addr().String()}
	s.grpc = grpc.NewServer(append([]grpc.ServerOption{grpc.MaxRecvMsgSize(peer.MaxMessageBytes), grpc.WaitForHandlers(true)}, opts...)...)
	pb.RegisterPeerServer(s.grpc, s)
	served := make(chan error, 1)
	go func() { served <- s.grpc.Serve(l) }()
	s.down = sync.OnceFunc(func() {
		s.grpc.Stop()
		<-served
	})
	tb.Cleanup(s.down)
	return s
}

func dial(tb testing.TB, addr string) *Client {
	tb.Helper()
	c := newClient(dialPeer(tb, addr))
	tb.Cleanup(c.Close)
	return c
}

func dialPeer(tb testing.TB, addr string, opts ...grpc.DialOption) pb.PeerClient {
	tb.Helper()
	conn, err := grpc.NewClient("passthrough:///"+addr, append(opts, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(peer.MaxMessageBytes)))...)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { conn.Close() })
	return pb.NewPeerClient(conn)
}

// dialOpen returns a client whose stream is already open. On a busy machine opening may exceed openTimeout, which would
// fail the test's own calls.
func dialOpen(t *testing.T, addr string) *Client {
	t.Helper()
	c := dial(t, addr)
	for {
		if _, err := c.ReadIndex(t.Context()); err == nil {
			return c
		} else if !errors.Is(err, primary.ErrNotPrimary) {
			t.Fatal(err)
		}
	}
}

func withPrimary(p Primary) PrimaryFunc {
	return func(context.Context) (Primary, error) { return p, nil }
}

func TestEveryRequest(t *testing.T) {
	c := dial(t, serveAt(t, "127.0.0.1:0", withPrimary(&fakePrimary{})).addr)
	ctx := t.Context()
	if resp, err := c.Txn(ctx, numbered(6)); err != nil || !resp.Succeeded || resp.Header.Revision != 7 {
		t.Error(resp, err)
	}
	big := bytes.Repeat([]byte{0xff}, 3<<19) // etcd's limit
	if resp, err := c.Put(ctx, &etcdpb.PutRequest{Key: []byte("k"), Value: big}); err != nil || resp.Header.Revision != int64(len(big)) {
		t.Error(resp, err)
	}
	if resp, err := c.DeleteRange(ctx, &etcdpb.DeleteRangeRequest{Key: []byte("key")}); err != nil || resp.Deleted != 3 {
		t.Error(resp, err)
	}
	if r, err := c.GrantLease(ctx, &etcdpb.LeaseGrantRequest{ID: 7, TTL: 60}); err != nil || r.ID != 7 || r.TTL != 60 {
		t.Error(r, err)
	}
	if _, err := c.GrantLease(ctx, &etcdpb.LeaseGrantRequest{ID: 1}); !errors.Is(err, rpctypes.ErrGRPCLeaseExist) {
		t.Error(err)
	}
	if r, err := c.RevokeLease(ctx, &etcdpb.LeaseRevokeRequest{ID: 7}); err != nil || r.Header.Revision != 7 {
		t.Error(r, err)
	}
	if r, err := c.KeepLease(ctx, &etcdpb.LeaseKeepAliveRequest{ID: 7}); err != nil || r.ID != 7 || r.TTL != 10 {
		t.Error(r, err)
	}
	if _, err := c.KeepLease(ctx, &etcdpb.LeaseKeepAliveRequest{ID: 1}); !errors.Is(err, lease.ErrLeaseNotFound) {
		t.Error(err)
	}
	if r, err := c.LeaseTerms(ctx, &etcdpb.LeaseTimeToLiveRequest{ID: 7}); err != nil || r.ID != 7 {
		t.Error(r, err)
	}
	if r, err := c.Leases(ctx, &etcdpb.LeaseLeasesRequest{}); err != nil || len(r.Leases) != 1 {
		t.Error(r, err)
	}
	if id, ttl, err := c.GrantUnstoredLease(ctx, 60); err != nil || id != 60 || ttl != 60 {
		t.Error(id, ttl, err)
	}
	if err := c.Compact(ctx, 9); err != nil {
		t.Error(err)
	}
	if i, err := c.ReadIndex(ctx); err != nil || i != (ReadIndex{Revision: 42, Compaction: 17}) {
		t.Error(i, err)
	}
	if err := c.Compact(ctx, 1); !errors.Is(err, mvcc.ErrCompacted) {
		t.Error(err)
	}
	if _, err := c.Put(ctx, &etcdpb.PutRequest{Key: []byte("missing")}); !errors.Is(err, keyspace.ErrKeyNotFound) {
		t.Error(err)
	}
}

// Requests run concurrently, and each caller gets its own answer.
func TestManyCallers(t *testing.T) {
	const callers = 200
	var all sync.WaitGroup
	all.Add(callers)
	p := &fakePrimary{txn: func(_ context.Context, req *etcdpb.TxnRequest) (*etcdpb.TxnResponse, error) {
		all.Done()
		all.Wait() // none is answered before all are there
		return &etcdpb.TxnResponse{Header: &etcdpb.ResponseHeader{Revision: req.Compare[0].GetCreateRevision()}}, nil
	}}
	c := dialOpen(t, serveAt(t, "127.0.0.1:0", withPrimary(p)).addr)
	var g sync.WaitGroup
	for i := range callers {
		g.Go(func() {
			if err := asking(t.Context(), c, true, i); err != nil {
				t.Error(err)
			}
		})
	}
	g.Wait()
}

// A node that isn't Primary rejects each request, but keeps the stream open.
func TestNotPrimary(t *testing.T) {
	var mu sync.Mutex
	var term Primary
	s := serveAt(t, "127.0.0.1:0", func(context.Context) (Primary, error) {
		mu.Lock()
		defer mu.Unlock()
		if term == nil {
			return nil, primary.ErrNotPrimary
		}
		return term, nil
	})
	c := dial(t, s.addr)
	for i := range 3 {
		if err := asking(t.Context(), c, i%2 == 0, i); !errors.Is(err, primary.ErrNotPrimary) || errors.Is(err, primary.ErrUnknownOutcome) {
			t.Fatal(err)
		}
	}
	mu.Lock()
	term = &fakePrimary{}
	mu.Unlock()
	if err := asking(t.Context(), c, true, 1); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-s.ended:
		t.Fatalf("the stream ended: %v", err)
	default:
	}
}

// When the Primary is killed, its handlers are cancelled, writes have an unknown outcome, and queries may be retried.
// The client recovers when the Primary returns.
func TestServerKilled(t *testing.T) {
	began, ended := make(chan struct{}, 2), make(chan error, 2)
	p := &fakePrimary{
		txn: func(ctx context.Context, _ *etcdpb.TxnRequest) (*etcdpb.TxnResponse, error) {
			began <- struct{}{}
			<-ctx.Done()
			ended <- ctx.Err()
			return nil, ctx.Err()
		},
		read: func(ctx context.Context) (record.Revision, error) {
			began <- struct{}{}
			<-ctx.Done()
			ended <- ctx.Err()
			return 0, ctx.Err()
		},
	}
	s := serveAt(t, "127.0.0.1:0", withPrimary(p))
	c := dial(t, s.addr)
	write, read := make(chan error, 1), make(chan error, 1)
	go func() { write <- asking(t.Context(), c, true, 0) }()
	<-began
	go func() { _, err := c.ReadIndex(t.Context()); read <- err }()
	<-began
	s.down()
	if err := <-write; !errors.Is(err, primary.ErrUnknownOutcome) {
		t.Error(err)
	}
	if err := <-read; !errors.Is(err, primary.ErrNotPrimary) || errors.Is(err, primary.ErrUnknownOutcome) {
		t.Error(err)
	}
	for range 2 {
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	}
	if err := asking(t.Context(), c, true, 0); !errors.Is(err, primary.ErrNotPrimary) || errors.Is(err, primary.ErrUnknownOutcome) {
		t.Errorf("nobody listens, so nothing was sent: %v", err)
	}
	serveAt(t, s.addr, withPrimary(&fakePrimary{}))
	for { // gRPC reconnects after a backoff
		err := asking(t.Context(), c, true, 0)
		if err == nil {
			return
		}
		if !errors.Is(err, primary.ErrNotPrimary) {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond)
	}
}

// slowListener's connections write late, as on a busy machine.
type (
	slowListener struct{ net.Listener }
	slowConn     struct{ net.Conn }
)

func (l slowListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return slowConn{c}, err
}

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(time.Millisecond)
	return c.Conn.Write(b)
}

// The replica closes its client with a write in flight, and the busy Primary exits as soon as the stream has ended.
func TestStoppingPrimaryLosesNoAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, asked := bufconn.Listen(1<<16), make(chan struct{})
		s := serveOn(t, slowListener{l}, func(context.Context) (Primary, error) {
			close(asked)
			time.Sleep(lingerAfterTerm / 2)
			return &fakePrimary{}, nil
		})
		c := newClient(dialPeer(t, s.addr, grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) })))
		var g sync.WaitGroup
		g.Go(func() { <-asked; c.TermOver(); c.Close() })
		g.Go(func() { <-s.ended; s.down() })
		begun := time.Now()
		if err := asking(t.Context(), c, true, 0); err != nil {
			t.Error(err)
		}
		if g.Wait(); time.Since(begun) >= lingerAfterTerm {
			t.Error("the stream stayed open after the last answer")
		}
	})
}

// A server that rejects the stream has seen no request.
func TestRefusedStream(t *testing.T) {
	s := serveAt(t, "127.0.0.1:0", nil, grpc.StreamInterceptor(
		func(any, grpc.ServerStream, *grpc.StreamServerInfo, grpc.StreamHandler) error {
			return errors.New("no")
		}))
	if err := asking(t.Context(), dial(t, s.addr), true, 0); !errors.Is(err, primary.ErrNotPrimary) || errors.Is(err, primary.ErrUnknownOutcome) {
		t.Fatal(err)
	}
}

// The Primary works on a request exactly as long as the replica waits for the answer.
func TestTimeoutEndsTheWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakePrimary{txn: func(ctx context.Context, _ *etcdpb.TxnRequest) (*etcdpb.TxnResponse, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		var g sync.WaitGroup
		for _, limit := range []time.Duration{1, time.Millisecond, time.Second, time.Second + 1, 10 * time.Second, 1} {
			req := &pb.ForwardRequest{TimeoutNanos: int64(limit), Request: &pb.ForwardRequest_Txn{}}
			begun := time.Now()
			g.Go(func() {
				if a := answer(t.Context(), req, withPrimary(p)); a.GetError().GetKind() != pb.ForwardError_KIND_UNKNOWN_OUTCOME {
					t.Error(a)
				}
				if took := time.Since(begun); took != limit {
					t.Errorf("%v of work for %v", took, limit)
				}
			})
			time.Sleep(30 * time.Millisecond)
		}
		g.Wait()
	})
}

// Requests beyond maxServed stay unread, and none is lost. Reads pass them.
func TestServerReadsNoMoreThanItServes(t *testing.T) {
	release, working := make(chan struct{}), make(chan struct{}, 2*maxServed)
	p := &fakePrimary{txn: func(ctx context.Context, req *etcdpb.TxnRequest) (*etcdpb.TxnResponse, error) {
		working <- struct{}{}
		<-release
		return &etcdpb.TxnResponse{Header: &etcdpb.ResponseHeader{Revision: req.Compare[0].GetCreateRevision()}}, nil
	}}
	c := dialOpen(t, serveAt(t, "127.0.0.1:0", withPrimary(p)).addr)
	var g sync.WaitGroup
	for i := range maxServed + 500 {
		g.Go(func() {
			if err := asking(t.Context(), c, true, i); err != nil {
				t.Error(err)
			}
		})
	}
	for range maxServed {
		<-working
	}
	select {
	case <-working:
		t.Error("more requests are worked on than may be")
	case <-time.After(20 * time.Millisecond): // give a faulty server time to exceed the limit
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := c.ReadIndex(ctx); err != nil {
		t.Errorf("a read behind the writes: %v, want an answer", err)
	}
	close(release)
	g.Wait()
}

// An oversized response gives its caller an unknown outcome, and doesn't affect other callers.
func TestTooLargeResponse(t *testing.T) {
	p := &fakePrimary{txn: func(_ context.Context, req *etcdpb.TxnRequest) (*etcdpb.TxnResponse, error) {
		if n := req.Compare[0].GetCreateRevision(); n > 100 {
			kv := &mvccpb.KeyValue{Value: make([]byte, n)}
			return &etcdpb.TxnResponse{Responses: []*etcdpb.ResponseOp{{Response: &etcdpb.ResponseOp_ResponseRange{
				ResponseRange: &etcdpb.RangeResponse{Kvs: []*mvccpb.KeyValue{kv}}}}}}, nil
		}
		return &etcdpb.TxnResponse{Header: &etcdpb.ResponseHeader{Revision: 1}}, nil
	}}
	s := serveAt(t, "127.0.0.1:0", withPrimary(p))
	c := dial(t, s.addr)
	if err := asking(t.Context(), c, true, peer.MaxMessageBytes); !errors.Is(err, primary.ErrUnknownOutcome) {
		t.Fatal(err)
	}
	if err := asking(t.Context(), c, true, 0); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-s.ended:
		t.Fatalf("the stream ended: %v", err)
	default:
	}
}

// A stream on which answers can't be sent ends, rather than staying silent.
func TestSendFails(t *testing.T) {
	s := serveAt(t, "127.0.0.1:0", withPrimary(&fakePrimary{}), grpc.MaxSendMsgSize(1))
	c := dial(t, s.addr)
	if err := asking(t.Context(), c, true, 0); !errors.Is(err, primary.ErrUnknownOutcome) {
		t.Fatal(err)
	}
	if err := <-s.ended; err == nil {
		t.Fatal("Serve returned no error")
	}
}

// Replicas of earlier versions close their side of the stream, and still get their answers, also those that take a while.
func TestHalfClosed(t *testing.T) {
	release := make(chan struct{})
	p := &fakePrimary{read: func(ctx context.Context) (record.Revision, error) {
		<-release
		return 7, ctx.Err()
	}}
	s := serveAt(t, "127.0.0.1:0", withPrimary(p))
	stream, err := dialPeer(t, s.addr).Forward(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, req := range []*pb.ForwardRequest{
		{Id: 1, Request: &pb.ForwardRequest_ReadIndex{}},
		{Id: 2, Request: &pb.ForwardRequest_LeaseTtl{LeaseTtl: 5}},
	} {
		if err := stream.Send(req); err != nil {
			t.Fatal(err)
		}
	}
	if err := stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	if a, err := stream.Recv(); err != nil || a.Id != 2 {
		t.Fatal(a, err)
	}
	time.Sleep(10 * time.Millisecond) // give a faulty server time to cancel the request
	close(release)
	if a, err := stream.Recv(); err != nil || a.GetReadIndex().GetRevision() != 7 {
		t.Fatal(a, err)
	}
	if err := <-s.ended; err != nil {
		t.Fatal(err)
	}
}

// Undecodable and expired requests are certainly not executed.
func TestBadRequests(t *testing.T) {
	for _, req := range []*pb.ForwardRequest{
		{},
		{Request: &pb.ForwardRequest_Txn{Txn: []byte{0xff}}},
		{Request: &pb.ForwardRequest_Put{Put: []byte{0xff}}},
		{Request: &pb.ForwardRequest_DeleteRange{DeleteRange: []byte{0xff}}},
		{TimeoutNanos: -1, Request: &pb.ForwardRequest_Compact{Compact: 3}},
	} {
		a := answer(t.Context(), req, withPrimary(struct{ Primary }{})) // every method panics
		if k := a.GetError().GetKind(); a.GetError() == nil || k == pb.ForwardError_KIND_UNKNOWN_OUTCOME {
			t.Errorf("%v: %v", req, a)
		}
	}
	late, cancel := context.WithCancel(t.Context())
	cancel()
	a := answer(late, &pb.ForwardRequest{Request: &pb.ForwardRequest_Compact{Compact: 3}},
		func(ctx context.Context) (Primary, error) { return nil, fmt.Errorf("waiting: %w", ctx.Err()) })
	if a.GetError().GetKind() != pb.ForwardError_KIND_NOT_PRIMARY {
		t.Errorf("there was no Primary to propose it to: %v", a)
	}
}

// timelessPrimary fails with a timeout.
type timelessPrimary struct{ fakePrimary }

func (*timelessPrimary) Txn(context.Context, *etcdpb.TxnRequest) (*etcdpb.TxnResponse, error) {
	return nil, context.DeadlineExceeded
}
func (*timelessPrimary) Put(context.Context, *etcdpb.PutRequest) (*etcdpb.PutResponse, error) {
	return nil, context.DeadlineExceeded
}
func (*timelessPrimary) DeleteRange(context.Context, *etcdpb.DeleteRangeRequest) (*etcdpb.DeleteRangeResponse, error) {
	return nil, context.DeadlineExceeded
}
func (*timelessPrimary) GrantUnstoredLease(context.Context, int64) (id, granted int64, err error) {
	return 0, 0, context.DeadlineExceeded
}
func (*timelessPrimary) Compact(context.Context, record.Revision) error {
	return context.DeadlineExceeded
}
func (*timelessPrimary) ReadIndex(context.Context, Asker) (ReadIndex, error) {
	return ReadIndex{}, context.DeadlineExceeded
}

// A proposal may still commit after its caller's deadline.
func TestProposalsOutliveTheirCallers(t *testing.T) {
	unknown, again := pb.ForwardError_KIND_UNKNOWN_OUTCOME, pb.ForwardError_KIND_NOT_PRIMARY
	for _, c := range []struct {
		req  *pb.ForwardRequest
		want pb.ForwardError_Kind
	}{
		{&pb.ForwardRequest{Request: &pb.ForwardRequest_Txn{}}, unknown},
		{&pb.ForwardRequest{Request: &pb.ForwardRequest_Put{}}, unknown},
		{&pb.ForwardRequest{Request: &pb.ForwardRequest_DeleteRange{}}, unknown},
		{&pb.ForwardRequest{Request: &pb.ForwardRequest_Compact{Compact: 3}}, unknown},
		{&pb.ForwardRequest{Request: &pb.ForwardRequest_LeaseTtl{LeaseTtl: 3}}, again},
		{&pb.ForwardRequest{Request: &pb.ForwardRequest_ReadIndex{}}, again},
	} {
		if got := answer(t.Context(), c.req, withPrimary(&timelessPrimary{})).GetError().GetKind(); got != c.want {
			t.Errorf("%T: %v, want %v", c.req.Request, got, c.want)
		}
	}
}
