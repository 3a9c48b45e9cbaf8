package etcdapi

import (
	"context"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"

	"github.com/netsy-io/netsy/pkg/base/connection"
	"github.com/netsy-io/netsy/pkg/kv/watch"
)

// queuedMessage is about the memory that gRPC needs to queue a message, beyond its encoding.
const queuedMessage = 256

// A watcher has no minimum rate, because it can't ask for less: it would resume, and be disconnected at the same event.
const (
	// watchStallTimeout is how long a watcher's connection may be idle. A ping has the same timeout.
	watchStallTimeout = 20 * time.Second
	// watchTurnTimeout is how long a stream of a busy connection may wait for its turn, for each of the connection's
	// watch streams.
	watchTurnTimeout = time.Minute
	// A turn is up to 80 KiB: what gRPC has queued before a response, and one frame.
	turnBytes  = smallAnswer + frameBytes
	frameBytes = 16 << 10
)

// hasStalled reports whether a client has stopped reading a stream, given how long the stream and its whole connection
// have shown no progress, and how many turns of the connection's watch streams that may take.
func hasStalled(streamIdle, connectionIdle time.Duration, turns int64) bool {
	return min(streamIdle, connectionIdle) >= watchStallTimeout || streamIdle >= time.Duration(turns)*watchTurnTimeout
}

// A watchSender writes the responses of one stream, and follows its client's progress.
type watchSender struct {
	g       pb.Watch_WatchServer
	conn    *connection.Conn // nil without Netsy's credentials, and for the gateway
	gateway *jsonAnswer      // nil for a gRPC client

	opened  time.Time
	blocked atomic.Bool  // it waits for the transport
	movedAt atomic.Int64 // the time since opened at which the transport last took something
	rivals  atomic.Int64 // the connection's watch streams at that time
	step    atomic.Int64 // the markStep of the current message
	sent    atomic.Int64 // bytes
}

func newWatchSender(g pb.Watch_WatchServer) *watchSender {
	s := &watchSender{g: g, opened: time.Now()}
	if s.gateway, _ = g.Context().Value(gatewayKey{}).(*jsonAnswer); s.gateway == nil {
		s.conn = connection.Of(g.Context())
	}
	return s
}

// run forwards the stream's responses to the client.
//
// The hub counts a response only until the next call of Next, and gRPC would queue 64 KiB and one message of any size.
// So run waits for the transport after shared events, and whenever it has queued that much, or the stream's share.
func (s *watchSender) run(ctx context.Context, stream *watch.Stream, watched *watched) error {
	if s.conn != nil {
		s.conn.Watches.Add(1)
		defer s.conn.Watches.Add(-1)
	}
	// A compressed response is a copy for each stream. The call fails only outside a gRPC server.
	hasCodec := grpc.SetSendCompressor(ctx, encoding.Identity) == nil
	queued := 0
	for {
		r, err := stream.Next(ctx)
		if err != nil {
			return err
		}
		if watched.mayReceive(ctx, r) != nil {
			return errAuthorizeAgain
		}
		size := r.Size()
		queued += size + queuedMessage
		full := len(r.Shared) > 0 || queued >= min(stream.Share(), smallAnswer)
		if hasCodec && (full || s.gateway != nil) { // the gateway takes one message at a time
			queued = 0
			err = s.sendAndWait(ctx, r)
		} else {
			err = s.g.Send(r.Message())
		}
		if err != nil {
			return err
		}
		s.sent.Add(int64(size))
	}
}

// sendAndWait returns once r has been written to the connection.
func (s *watchSender) sendAndWait(ctx context.Context, r watch.Response) error {
	m := &watchMessage{Response: r, sender: s, written: make(chan struct{})}
	if s.gateway != nil {
		s.gateway.watch.Store(m)
	}
	s.moved()
	s.blocked.Store(true)
	defer s.blocked.Store(false)
	if err := s.g.SendMsg(m); err != nil {
		return err
	}
	select {
	case <-m.written:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (s *watchSender) moved() {
	s.movedAt.Store(int64(time.Since(s.opened)))
	if s.conn != nil {
		s.rivals.Store(s.conn.Watches.Load())
	}
}

// Address implements watch.Client.
func (s *watchSender) Address() string { return clientAddress(s.g.Context()) }

// Connection implements watch.Multiplexed. A stream whose connection is unknown counts as a connection of its own.
func (s *watchSender) Connection() any {
	if s.conn == nil {
		return s
	}
	return s.conn
}

// ReadsJSON implements watch.Client.
func (s *watchSender) ReadsJSON() bool { return s.gateway != nil }

// Stalled implements watch.Client.
func (s *watchSender) Stalled() time.Duration {
	if !s.blocked.Load() {
		return 0
	}
	idle := time.Since(s.opened) - time.Duration(s.movedAt.Load())
	connectionIdle, streams := idle, int64(1)
	if s.conn != nil {
		connectionIdle, streams = s.conn.Idle(), max(s.rivals.Load(), s.conn.Watches.Load())
	}
	if !hasStalled(idle, connectionIdle, streams*turnsToMark(s.step.Load())) {
		return 0
	}
	return idle
}

// disconnect frees what the transport holds for the client. gRPC can't drop a single queued message.
func (s *watchSender) disconnect() {
	switch {
	case s.gateway != nil:
		s.gateway.abort()
	case s.conn != nil:
		_ = s.conn.Close()
	}
}

// A watchMessage is a response whose sender waits for it. Only this package's codec can encode it.
type watchMessage struct {
	watch.Response
	sender  *watchSender
	written chan struct{} // closed once gRPC has freed the encoding
}

// maxMarks bounds the marks of a message. Streams share its encoding, but each has its own marks, which no budget counts.
const maxMarks = 128

// markStep returns the least distance between the marks of a message. Up to 1 MiB, each full frame contains a mark.
func markStep(size int) int { return max(frameBytes/2, size/maxMarks) }

// turnsToMark returns how many turns a stream may need to reach its next mark, which is up to two steps away.
func turnsToMark(step int64) int64 { return (smallAnswer + 2*step + turnBytes - 1) / turnBytes }

// trackProgress makes the buffers of m's encoding report their progress.
func (m *watchMessage) trackProgress(data mem.BufferSlice) mem.BufferSlice {
	step := markStep(data.Len())
	m.sender.step.Store(int64(step))
	return marked(data, step, func(int64) { m.sender.moved() }, func() { close(m.written) })
}
