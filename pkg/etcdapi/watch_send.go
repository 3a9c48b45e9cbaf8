package etcdapi

import (
	"context"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"

	"github.com/netsy-io/netsy/internal/base/connection"
	"github.com/netsy-io/netsy/internal/base/etcdmsg"
	"github.com/netsy-io/netsy/internal/kv/watch"
)

// queuedMessage is about the memory that gRPC needs to queue a message, beyond its encoding.
const queuedMessage = 256

// watchStallTimeout is how long a watcher may read nothing at all. A ping has the same timeout.
const watchStallTimeout = 20 * time.Second

// watchPace has no minimum rate, because a watcher can't ask for less: it would resume, and be
// disconnected at the same event again.
var watchPace = paceRule{
	progress: connectionProgress,
	tooSlow:  func(_, stalled time.Duration, _ int64) bool { return stalled >= watchStallTimeout },
	warning:  "disconnecting a client that has stopped reading its watches, whose memory is needed; check whether it hangs",
}

// connectionProgress counts the whole connection, because on a slow link a stream can wait minutes
// for its next frame. It counts whole KiB, so that the pings of a hung client don't pass for reading.
func connectionProgress(call context.Context, written int64) int64 {
	if conn := connection.Of(call); conn != nil {
		return conn.Written() >> 10
	}
	return written
}

// send forwards the stream's responses to the client. It is the only caller of g.Send.
//
// The hub counts a response only until the next Recv, and gRPC would queue 64 KiB and one message
// of any size. So send waits for the transport whenever it has queued that much, or the stream's share.
func (s *WatchServer) send(
	ctx context.Context, g pb.Watch_WatchServer, stream *watch.Stream, watched *watched,
) error {
	// A compressed response is a copy for each stream, which the budget can't track.
	_ = grpc.SetSendCompressor(ctx, encoding.Identity) // fails only outside a gRPC server
	viaGateway := ctx.Value(gatewayKey{}) != nil       // it takes one delivery at a time
	queued := 0
	for {
		r, err := stream.Recv(ctx)
		if err != nil {
			return err
		}
		if watched.mayRead(ctx, r.Events) != nil {
			return errAuthorizeAgain
		}
		queued += etcdmsg.Size(r) + queuedMessage
		if s.budget != nil && (viaGateway || queued >= min(stream.Share(), smallAnswer)) {
			queued = 0
			err = s.sendAndWait(ctx, g, r, stream.Obstructs)
		} else {
			err = g.Send(r)
		}
		if err != nil {
			return err
		}
	}
}

// sendAndWait returns once r has been written to the connection.
func (s *WatchServer) sendAndWait(
	ctx context.Context, g pb.Watch_WatchServer, r *pb.WatchResponse, obstructs func() bool,
) error {
	written := make(chan struct{})
	d := s.budget.deliver(ctx, r, watchPace, obstructs, sync.OnceFunc(func() { close(written) }))
	err := g.Send(r)
	d.notEnded()
	d.abandon() // a server without CountBytes doesn't track messages
	if err != nil {
		return err
	}
	select {
	case <-written:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
