package etcdapi

import (
	"context"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"

	"github.com/netsy-io/netsy/internal/base/etcdmsg"
	"github.com/netsy-io/netsy/internal/kv/watch"
)

// queuedMessage is about the memory that gRPC needs to queue a message, beyond its encoding.
const queuedMessage = 256

// send forwards the stream's responses to the client. It is the only caller of g.Send.
//
// The hub counts a response only until the next Recv, and gRPC would queue 64 KiB and one message
// of any size. So send waits for the transport whenever it has queued the stream's share.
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
		if s.budget != nil && (viaGateway || queued >= stream.Share()) {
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
	d := s.budget.deliver(ctx, r, obstructs, sync.OnceFunc(func() { close(written) }))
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
