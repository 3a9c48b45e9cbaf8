package etcdapi

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/watch"
)

// The bounds of TestNeighbours. They include the clients, which share the server's process.
const (
	neighbourDelay = time.Second
	nodeBytes      = 32 << 20 // recent events, cached values and the budget
	streamBytes    = 32 << 10 // besides its queue, and one revision
	watchBytes     = 1 << 10
	renewingBytes  = 2 << 20 // a stream with thousands of unread answers

	streamGoroutines     = 6
	connectionGoroutines = 12
)

// TestNeighbours runs an ordinary client beside random slow, stalled, resuming and greedy ones. It
// is never delayed, every client that reads gets everything, and the node's resources are bounded.
func TestNeighbours(t *testing.T) {
	testutil.Heavy(t)
	for seed := range testutil.Effort(uint64(15)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inBubble(t, watch.Options{BudgetBytes: 1 << 20}, func(b *bubble) {
				newStreet(b, seed).run()
			})
		})
	}
}

// A street is a node with its clients.
type street struct {
	*bubble
	rand            *rand.Rand
	admins, tenants *bufconn.Listener
	readers         sync.WaitGroup // each ends when it has received everything
	givesUpAfter    time.Duration

	bytes, goroutines int // the most that the clients so far may cost
}

func newStreet(b *bubble, seed uint64) *street {
	n := b.node()
	serve := func(opts ...grpc.ServerOption) *bufconn.Listener {
		listener := bufconn.Listen(32 << 10)
		server := grpc.NewServer(append(append(GRPCOptions(), n.CountBytes()), opts...)...)
		n.Register(server)
		go server.Serve(wrappingListener{listener})
		b.Cleanup(server.Stop)
		return listener
	}
	a, err := identity.NewAuthorizer("c", Policy(ProfileEtcd), hclog.NewNullLogger(), nil)
	must(b.T, err)
	return &street{
		bubble: b, rand: rand.New(rand.NewPCG(seed, 0)), admins: serve(), givesUpAfter: time.Hour,
		tenants: serve(grpc.Creds(roleless{insecure.NewCredentials()}),
			grpc.UnaryInterceptor(a.UnaryInterceptor()), grpc.StreamInterceptor(a.StreamInterceptor())),
	}
}

// roleless gives every client a certificate that grants no rights.
type roleless struct {
	credentials.TransportCredentials
}

func (roleless) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return c, credentials.TLSInfo{State: tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{{}}}}}, nil
}

func (s *street) run() {
	var watchers []watchingClient
	for i := range 6 {
		c := s.drawWatcher(fmt.Sprint("w", i))
		s.Logf("%+v", c)
		if c.resumes {
			s.change(c)
		}
		watchers = append(watchers, c)
	}
	for range 5 { // move these changes out of the recent events
		s.write("filler", len(largeValue))
	}
	s.measureFromHere()

	ordinary := s.ordinaryClient()
	for _, c := range watchers {
		s.watch(c)
		ordinary()
		s.change(c)
		ordinary()
		s.checkBounds()
	}
	if s.oneOf(0, 1) == 0 {
		s.renewUnread(s.oneOf(1, 4))
	} else {
		s.exceedQuota(s.oneOf(100, 600))
	}
	for range 10 {
		ordinary()
		time.Sleep(3 * time.Second)
	}
	s.checkBounds()
	s.readers.Wait()
}

func (s *street) oneOf(choices ...int) int { return choices[s.rand.IntN(len(choices))] }
func (s *street) valueSize() int           { return s.oneOf(10, 1000, 15_000, 200_000, 1<<20) }

func (s *street) write(key string, size int) {
	_, err := s.term.Put(s.trusted(), &pb.PutRequest{Key: []byte(key), Value: make([]byte, size)})
	must(s.T, err)
}

func (s *street) checkBounds() {
	s.Helper()
	synctest.Wait()
	runtime.GC() // with liveHeap's collection, this empties gRPC's pools
	if got := int(liveHeap()); got > s.bytes {
		s.Errorf("%d MiB are in use, want at most %d", got>>20, s.bytes>>20)
	}
	if got := runtime.NumGoroutine(); got > s.goroutines {
		s.Errorf("%d goroutines run, want at most %d", got, s.goroutines)
	}
}

// patience returns the context of a client that gives up in the end.
func (s *street) patience() context.Context {
	ctx, cancel := context.WithTimeout(s.Context(), s.givesUpAfter)
	s.Cleanup(cancel)
	return ctx
}

// slowLink receives the given bytes a second, or any number if that is 0.
type slowLink struct {
	net.Conn
	ctx  context.Context
	rate int
}

func (l slowLink) Read(p []byte) (int, error) {
	if l.rate == 0 {
		return l.Conn.Read(p)
	}
	n, err := l.Conn.Read(p[:min(len(p), l.rate)])
	select {
	case <-time.After(time.Duration(n) * time.Second / time.Duration(l.rate)):
	case <-l.ctx.Done():
	}
	return n, err
}

func (s *street) dial(to *bufconn.Listener, rate, streams int) *grpc.ClientConn {
	s.goroutines += connectionGoroutines + streams*streamGoroutines
	conn, err := grpc.NewClient("passthrough:///node", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithInitialWindowSize(64<<10), grpc.WithDefaultCallOptions(anySize),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			conn, err := to.DialContext(ctx)
			return slowLink{conn, s.Context(), rate}, err
		}))
	must(s.T, err)
	s.Cleanup(func() { conn.Close() })
	return conn
}

func watchOf(r *pb.WatchCreateRequest) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}
}

// ordinaryClient returns a function that writes twice, awaits the events, reads and renews.
func (s *street) ordinaryClient() func() {
	ctx, conn, key := s.patience(), s.dial(s.admins, 0, 2), []byte("ordinary")
	kv, leases := pb.NewKVClient(conn), pb.NewLeaseClient(conn)
	lease, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 60})
	must(s.T, err)
	renewals, err := leases.LeaseKeepAlive(ctx)
	must(s.T, err)
	events, err := pb.NewWatchClient(conn).Watch(ctx)
	must(s.T, err)
	must(s.T, events.Send(watchOf(&pb.WatchCreateRequest{Key: key, PrevKv: true, StartRevision: 1})))
	return func() {
		start := time.Now()
		for range 2 {
			_, err := kv.Put(ctx, &pb.PutRequest{Key: key, Value: largeValue[:s.valueSize()]})
			must(s.T, err)
		}
		for got := 0; got < 2; {
			r, err := events.Recv()
			must(s.T, err)
			got += len(r.Events)
		}
		_, err := kv.Range(ctx, &pb.RangeRequest{Key: key})
		must(s.T, err)
		must(s.T, renewals.Send(&pb.LeaseKeepAliveRequest{ID: lease.ID}))
		renewed, err := renewals.Recv()
		must(s.T, err)
		if took := time.Since(start); took > neighbourDelay || renewed.TTL == 0 {
			s.Errorf("the ordinary client took %v, and its lease has %d s", took, renewed.TTL)
		}
	}
}

// A watchingClient has one connection. Its streams take their keys in turn.
type watchingClient struct {
	name                   string
	keys, streams, watches int // watches is for each stream
	size, changes          int
	rate                   int
	resumes, stalls        bool
}

func (c watchingClient) key(stream int) string { return fmt.Sprint(c.name, "/", stream%c.keys) }

func (s *street) drawWatcher(name string) watchingClient {
	const mostTraffic = 24 << 20
	for {
		c := watchingClient{
			name: name, streams: s.oneOf(1, 1, 8, 40, 1000), watches: s.oneOf(1, 1, 300, 3000),
			size: s.valueSize(), changes: s.oneOf(1, 4, 20), resumes: s.oneOf(0, 1) == 0, stalls: s.oneOf(0, 1, 2) == 0,
		}
		c.keys = min(c.streams, s.oneOf(1, 40))
		traffic := c.streams * c.watches * c.changes * (c.size + 1000) // a small event costs time too
		c.rate = s.oneOf(0, traffic/30, traffic/300)
		if mostTraffic/20 < traffic && traffic < mostTraffic {
			return c
		}
	}
}

func (s *street) change(c watchingClient) {
	for i := range c.changes * c.keys {
		s.write(c.key(i), c.size)
	}
}

func (s *street) watch(c watchingClient) {
	from, events := int64(s.store.Snapshot().Revision())+1, c.changes
	if c.resumes {
		from, events = 1, 2*c.changes
	}
	queues := min(4*smallAnswer, 4*events*c.watches*(c.size+queuedMessage)) // the hub's, and gRPC's at both ends
	s.bytes += c.streams*(streamBytes+queues+c.watches*watchBytes) + c.keys*c.size
	if !c.stalls {
		s.bytes += c.streams * c.size // the client's copy
	}
	ctx, client := s.patience(), pb.NewWatchClient(s.dial(s.admins, c.rate, c.streams))
	for i := range c.streams {
		stream, err := client.Watch(ctx)
		must(s.T, err)
		for range c.watches {
			must(s.T, stream.Send(watchOf(&pb.WatchCreateRequest{Key: []byte(c.key(i)), StartRevision: from})))
		}
		if c.stalls {
			continue
		}
		s.readers.Go(func() {
			if err := readVersions(stream, c.watches*events); err != nil && !s.Failed() {
				s.Errorf("client %s: %v", c.name, err)
			}
		})
	}
	time.Sleep(time.Second)
}

// readVersions reads n events, and checks that each watch gets every version of its key.
func readVersions(stream pb.Watch_WatchClient, n int) error {
	versions := map[int64]int64{}
	for n > 0 {
		r, err := stream.Recv()
		if err != nil {
			return fmt.Errorf("%d events are missing: %w", n, err)
		}
		for _, e := range r.Events {
			versions[r.WatchId]++
			if want := versions[r.WatchId]; e.Kv.Version != want {
				return fmt.Errorf("watch %d got version %d, want %d", r.WatchId, e.Kv.Version, want)
			}
		}
		n -= len(r.Events)
	}
	return nil
}

// renewUnread renews thousands of unknown leases, and reads no answer.
func (s *street) renewUnread(streams int) {
	s.bytes += streams * renewingBytes
	client := pb.NewLeaseClient(s.dial(s.admins, 0, streams))
	for range streams {
		stream, err := client.LeaseKeepAlive(s.Context())
		must(s.T, err)
		for id := range int64(10_000) {
			must(s.T, stream.Send(&pb.LeaseKeepAliveRequest{ID: id + 1}))
		}
	}
}

// exceedQuota lets a tenant write as fast as it can, and renew leases that the Primary must unlist.
func (s *street) exceedQuota(leases int) {
	const writers = 20
	for id := range int64(leases) {
		_, err := s.term.GrantLease(s.trusted(), &pb.LeaseGrantRequest{ID: id + 1, TTL: 300})
		must(s.T, err)
	}
	token, _ := metadata.FromIncomingContext(s.joe())
	must(s.T, s.term.SetQuota(s.trusted(), "r", auth.Quota{Writes: 2}))
	time.Sleep(45 * time.Second) // until a checkpoint lists them

	ctx, conn := metadata.NewOutgoingContext(s.patience(), token), s.dial(s.tenants, 0, writers+1)
	for range writers {
		s.readers.Go(func() {
			_, _ = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("k")}) // the quota may refuse it
		})
	}
	synctest.Wait()
	stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx)
	must(s.T, err)
	s.readers.Go(func() {
		start := time.Now()
		for id := range int64(leases) {
			_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: id + 1}) // Recv returns the error
		}
		for range leases {
			r, err := stream.Recv()
			if took := time.Since(start); err != nil || r.TTL == 0 || took > neighbourDelay {
				s.Errorf("a tenant's renewal got %v, %v after %v", r, err, took)
				return
			}
		}
	})
}
