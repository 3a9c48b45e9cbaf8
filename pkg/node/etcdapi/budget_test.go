package etcdapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/connection"
	"github.com/netsy-io/netsy/pkg/kv/watch"
)

const (
	largeKeys = 9 // 1 MiB each, so that reading them all uses the lists lane
	rangeRPC  = "/etcdserverpb.KV/Range"
)

var (
	largeValue = bytes.Repeat([]byte("v"), 1<<20)
	allLarge   = &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}
	firstLarge = &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: 1}
	anySize    = grpc.MaxCallRecvMsgSize(math.MaxInt32)
)

// budgeted is a real gRPC server under fake time, with a budget for answers.
type budgeted struct {
	*bubble
	*budget
	api      *Server
	grpc     *grpc.Server
	listener *bufconn.Listener
	kv       pb.KVClient
}

type wrappingListener struct{ net.Listener }

func (l wrappingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return connection.Wrap(conn), nil
}

// withBudget calls f with a server whose lanes have the given size, and then checks that the whole budget is free again.
func withBudget(t *testing.T, lane int64, f func(*budgeted)) {
	inBubble(t, watch.Options{RingEvents: 1, BudgetBytes: 1 << 20}, func(bubble *bubble) {
		n := &bubbleNode{b: bubble}
		n.Server = New(Options{Backend: n, Profile: ProfileEtcd, AnswerBudget: 4 * lane})
		b := &budgeted{bubble: bubble, budget: n.budget, api: n.Server, listener: bufconn.Listen(32 << 10)}
		b.grpc = grpc.NewServer(append(GRPCOptions(), n.CountBytes())...)
		n.Register(b.grpc)
		go b.grpc.Serve(wrappingListener{b.listener})
		b.Cleanup(b.grpc.Stop)
		b.kv = pb.NewKVClient(b.dial())
		for i := range largeKeys {
			_, err := b.kv.Put(b.Context(), &pb.PutRequest{Key: fmt.Appendf(nil, "k%d", i), Value: largeValue})
			must(b.T, err)
		}
		f(b)
		synctest.Wait()
		for _, l := range b.lanes() {
			if bytes := testutil.ToFloat64(l.inFlight); bytes != 0 || !l.free.TryAcquire(l.size) {
				b.Errorf("%v bytes are still in flight", bytes)
			}
		}
	})
}

func (b *budgeted) lanes() []*lane { return []*lane{b.pages, b.lists, b.streams, b.writes} }

func (b *budgeted) dial() *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///node", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithInitialWindowSize(64<<10), // so that little is buffered for a client that doesn't read
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return b.listener.DialContext(ctx) }))
	must(b.T, err)
	b.Cleanup(func() { conn.Close() })
	return conn
}

// unread is a call on its own connection, whose response is not read until the test calls read.
type unread struct {
	grpc.ClientStream
	conn   *grpc.ClientConn
	cancel context.CancelFunc
}

func (b *budgeted) ask(method string, req any, opts ...grpc.CallOption) unread {
	ctx, cancel := context.WithCancel(b.Context())
	conn := b.dial()
	s, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method, append(opts, anySize)...)
	must(b.T, err)
	must(b.T, errors.Join(s.SendMsg(req), s.CloseSend()))
	synctest.Wait()
	return unread{s, conn, cancel}
}

// read reads all messages, whatever their type, and returns their size.
func (u unread) read() (bytes int, err error) {
	for {
		var m pb.AuthEnableRequest // has no fields, so it keeps any message as unknown fields
		if err := u.RecvMsg(&m); errors.Is(err, io.EOF) {
			return bytes, nil
		} else if err != nil {
			return bytes, err
		}
		bytes += proto.Size(&m)
	}
}

func (b *budgeted) wantRead(u unread, values int) {
	b.Helper()
	if n, err := u.read(); err != nil || n>>20 != values {
		b.Fatalf("read %d bytes, want %d values; %v", n, values, err)
	}
}

func (b *budgeted) wantWaiting(l *lane, want float64) {
	b.Helper()
	synctest.Wait()
	if got := testutil.ToFloat64(l.waiting); got != want {
		b.Fatalf("%v requests wait, want %v", got, want)
	}
}

func txnOf(ops ...any) *pb.TxnRequest {
	txn := &pb.TxnRequest{}
	for _, op := range ops {
		switch op := op.(type) {
		case *pb.RangeRequest:
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: op}})
		case *pb.PutRequest:
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: op}})
		}
	}
	return txn
}

// Here each kind of response is larger than its lane, and so has the lane to itself until the client has read it.
func TestBudgetCoversEveryKindOfAnswer(t *testing.T) {
	const pages, lists, streams, writes = 0, 1, 2, 3
	small := &pb.PutRequest{Key: []byte("small")}
	for name, c := range map[string]struct {
		method       string
		req          any
		lane, values int
		opts         []grpc.CallOption
	}{
		"list":          {"Range", allLarge, lists, largeKeys, nil},
		"gzip":          {"Range", allLarge, lists, largeKeys, []grpc.CallOption{grpc.UseCompressor(gzip.Name)}},
		"page":          {"Range", firstLarge, pages, 1, nil},
		"one value":     {"Range", &pb.RangeRequest{Key: []byte("k0")}, pages, 1, nil},
		"stream":        {"RangeStream", firstLarge, streams, 1, nil},
		"read-only txn": {"Txn", txnOf(allLarge), lists, largeKeys, nil},
		"writing txn":   {"Txn", txnOf(small, firstLarge), writes, 1, nil},
		"put":           {"Put", &pb.PutRequest{Key: []byte("k0"), Value: largeValue, PrevKv: true}, writes, 1, nil},
	} {
		t.Run(name, func(t *testing.T) {
			withBudget(t, 512<<10, func(b *budgeted) {
				first := b.ask("/etcdserverpb.KV/"+c.method, c.req, c.opts...)
				second := b.ask("/etcdserverpb.KV/"+c.method, c.req, c.opts...)
				b.wantWaiting(b.lanes()[c.lane], 1)
				b.wantRead(first, c.values)
				b.wantWaiting(b.lanes()[c.lane], 0)
				b.wantRead(second, c.values)
			})
		})
	}
}

func TestBudgetInOrderAndWithinTheDeadline(t *testing.T) {
	withBudget(t, 20<<20, func(b *budgeted) {
		var calls []unread
		for range 5 {
			calls = append(calls, b.ask(rangeRPC, allLarge))
		}
		b.wantWaiting(b.lists, 3)
		ctx, cancel := context.WithTimeout(b.Context(), time.Second)
		defer cancel()
		if _, err := b.kv.Range(ctx, allLarge); status.Code(err) != codes.DeadlineExceeded {
			b.Errorf("got %v", err)
		}
		// The waiting lists return the state as of their call, although it changes meanwhile.
		_, err := b.kv.DeleteRange(b.Context(), &pb.DeleteRangeRequest{Key: []byte("k0")})
		must(b.T, err)
		began := time.Now()
		for i, call := range calls { // unless they are served in order, one would block until another is dropped
			b.wantWaiting(b.lists, float64(max(0, 3-i)))
			b.wantRead(call, largeKeys)
		}
		if time.Since(began) != 0 {
			b.Errorf("took %v", time.Since(began))
		}
	})
}

func TestNothingElseWaitsBehindLists(t *testing.T) {
	withBudget(t, 4<<20, func(b *budgeted) {
		first, second := b.ask(rangeRPC, allLarge), b.ask(rangeRPC, allLarge)
		b.wantWaiting(b.lists, 1)
		began := time.Now()
		_, put := b.kv.Put(b.Context(), &pb.PutRequest{Key: []byte("small")})
		_, get := b.kv.Range(b.Context(), &pb.RangeRequest{Key: []byte("small")})
		_, keys := b.kv.Range(b.Context(), &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), KeysOnly: true})
		_, page := b.kv.Range(b.Context(), firstLarge)
		_, lease := pb.NewLeaseClient(first.conn).LeaseGrant(b.Context(), &pb.LeaseGrantRequest{TTL: 60})
		b.wantRead(b.ask("/etcdserverpb.KV/RangeStream", allLarge), largeKeys)
		_, del := b.kv.DeleteRange(b.Context(), &pb.DeleteRangeRequest{Key: []byte("k0"), PrevKv: true})
		must(b.T, errors.Join(put, get, keys, page, lease, del))
		if b.wantWaiting(b.lists, 1); time.Since(began) != 0 {
			b.Errorf("took %v", time.Since(began))
		}
		b.wantRead(first, largeKeys)
		b.wantRead(second, largeKeys)
	})
}

// The current state doesn't predict the size of a response at a past revision.
func TestBudgetAtAPastRevision(t *testing.T) {
	withBudget(t, 4<<20, func(b *budgeted) {
		deleted, err := b.kv.DeleteRange(b.Context(), &pb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l")})
		must(b.T, err)
		past := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Revision: deleted.Header.Revision - 1}
		first, second := b.ask(rangeRPC, past), b.ask("/etcdserverpb.KV/Txn", txnOf(past))
		b.wantWaiting(b.lists, 1)
		b.wantRead(first, largeKeys)
		b.wantRead(second, largeKeys)
	})
}

func TestClientThatLeavesOrStopsReading(t *testing.T) {
	for name, c := range map[string]struct {
		leave func(unread)
		wait  time.Duration
	}{
		"cancels":       {func(u unread) { u.cancel() }, 0},
		"disconnects":   {func(u unread) { u.conn.Close() }, 0},
		"stops reading": {func(unread) {}, stallTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			withBudget(t, 4<<20, func(b *budgeted) {
				first, second := b.ask(rangeRPC, allLarge), b.ask(rangeRPC, allLarge)
				began := time.Now()
				c.leave(first)
				b.wantRead(second, largeKeys)
				if dropped := testutil.ToFloat64(b.dropped); time.Since(began) != c.wait || (dropped == 1) != (c.wait > 0) {
					b.Errorf("waited %v; %v dropped", time.Since(began), dropped)
				}
				if _, err := first.read(); c.wait > 0 && status.Code(err) != codes.Unavailable {
					b.Errorf("the client that was dropped got %v", err)
				}
			})
		})
	}
}

func TestSlowClientIsLeftAloneWhileNobodyWaits(t *testing.T) {
	withBudget(t, 4<<20, func(b *budgeted) {
		slow := b.ask(rangeRPC, allLarge)
		time.Sleep(10 * stallTimeout)
		b.wantRead(slow, largeKeys)
	})
}

// slowConn pauses for every 32 KiB that it reads.
type slowConn struct {
	net.Conn
	pause time.Duration
}

func (c slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	time.Sleep(c.pause * time.Duration(n) / (32 << 10))
	return n, err
}

func TestSlowNetwork(t *testing.T) {
	for pause, want := range map[time.Duration]codes.Code{
		50 * time.Millisecond: codes.OK, // 14 s in all
		time.Second / 2:       codes.Unavailable,
	} {
		withBudget(t, 4<<20, func(b *budgeted) {
			conn, err := grpc.NewClient("passthrough:///node", grpc.WithTransportCredentials(insecure.NewCredentials()),
				grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
					conn, err := b.listener.DialContext(ctx)
					return slowConn{conn, pause}, err
				}))
			must(b.T, err)
			slow := make(chan error)
			go func() {
				_, err := pb.NewKVClient(conn).Range(b.Context(), allLarge, anySize)
				slow <- err
			}()
			time.Sleep(time.Second)
			b.wantRead(b.ask(rangeRPC, allLarge), largeKeys)
			if err := <-slow; status.Code(err) != want {
				b.Errorf("with pauses of %v: %v", pause, err)
			}
			conn.Close()
			time.Sleep(time.Second) // let the last pause end
		})
	}
}

func TestBudgetOfTheGateway(t *testing.T) {
	withBudget(t, 4<<20, func(b *budgeted) {
		web := bufconn.Listen(32 << 10)
		server := &http.Server{Handler: b.api.HTTP(b.grpc)}
		go server.Serve(web)
		defer server.Close()
		transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return web.DialContext(ctx) }}
		defer transport.CloseIdleConnections()
		post := func() *http.Response {
			resp, err := (&http.Client{Transport: transport}).Post("http://node/v3/kv/range", "", strings.NewReader(`{"key":"azA="}`))
			must(b.T, err)
			b.Cleanup(func() { resp.Body.Close() })
			return resp
		}
		began := time.Now()
		stalled, second := post(), post()
		if time.Since(began) < stallTimeout {
			b.Errorf("the second answer began after %v", time.Since(began))
		}
		if n, err := io.Copy(io.Discard, second.Body); err != nil || n < 1<<20 {
			b.Errorf("read %d bytes: %v", n, err)
		}
		if _, err := io.Copy(io.Discard, stalled.Body); err == nil {
			b.Error("the stalled answer was kept")
		}
	})
}

func TestMarkedKeepsTheBytes(t *testing.T) {
	text := bytes.Repeat([]byte("0123456789"), 100_000)
	data := mem.BufferSlice{mem.SliceBuffer(text[:10]), mem.Copy(text[10:600_000], mem.DefaultBufferPool()), mem.SliceBuffer(text[600_000:])}
	var written int64
	done := 0
	out := marked(data, progressBytes, func(n int64) { written += n }, func() { done++ })
	r := out.Reader()
	out.Free()
	got := make([]byte, len(text))
	if _, err := io.ReadFull(r, got[:len(text)-1]); err != nil || done != 0 || written < int64(len(text))-2*progressBytes {
		t.Errorf("before the last byte: %d written, done %d times, %v", written, done, err)
	}
	if _, err := io.ReadFull(r, got[len(text)-1:]); err != nil || r.Close() != nil || done != 1 || !bytes.Equal(got, text) {
		t.Errorf("done %d times, %v", done, err)
	}
}

func TestTooSlow(t *testing.T) {
	for _, c := range []struct {
		sending, stalled time.Duration
		written          int64
		want             bool
	}{
		{stallTimeout - 1, stallTimeout - 1, 0, false},
		{stallTimeout, stallTimeout, 1 << 40, true},
		{rateGrace, 0, 0, false},
		{rateGrace + time.Minute, 0, 60 * minRate, false},
		{rateGrace + time.Minute, 0, 60*minRate - 1, true},
	} {
		if got := tooSlow(c.sending, c.stalled, c.written); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestMoreRoom(t *testing.T) {
	for _, c := range [][3]int64{
		{smallAnswer, smallAnswer + 1, 4 * smallAnswer},
		{smallAnswer, 300 << 20, 300 << 20},
		{pageAnswer / 2, pageAnswer, pageAnswer},
		{pageAnswer, pageAnswer + 1, 4 * pageAnswer},
	} {
		if got := moreRoom(c[0], c[1]); got != c[2] {
			t.Errorf("%v: got %d", c, got)
		}
	}
}
