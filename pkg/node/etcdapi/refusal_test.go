package etcdapi

import (
	"context"
	"errors"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/watch"
)

// ErrUseOtherNode tells a client that nothing has happened, which is untrue once its key is written.
func TestRefusalAfterTheKeyIsWritten(t *testing.T) {
	inBubble(t, watch.Options{}, func(b *bubble) {
		n := b.node()
		must(t, <-b.node().campaign(b.trusted(), 1))
		waiting := n.campaign(b.trusted(), 2)
		n.refuses.Store(true)
		if err := <-n.campaign(b.trusted(), 3); !errors.Is(err, ErrUseOtherNode) {
			t.Errorf("a call that has written nothing got %v, want %v", err, ErrUseOtherNode)
		}
		_, err := b.term.RevokeLease(b.trusted(), &pb.LeaseRevokeRequest{ID: 1})
		must(t, err)
		if err := <-waiting; !errors.Is(err, rpctypes.ErrGRPCTimeout) {
			t.Errorf("a waiting call got %v, want %v", err, rpctypes.ErrGRPCTimeout)
		}
		n.refuses.Store(false)
	})
}

type contextStream struct {
	pb.KV_RangeStreamServer
	ctx context.Context
}

func (s contextStream) Context() context.Context { return s.ctx }

// kube-apiserver repeats a list with Range only after this code.
func TestRefusedStreamIsUnimplemented(t *testing.T) {
	inBubble(t, watch.Options{}, func(b *bubble) {
		n := b.node()
		n.refuses.Store(true)
		err := (&kvServer{Server: n.Server}).RangeStream(&pb.RangeRequest{Key: []byte("k")}, contextStream{ctx: b.trusted()})
		if status.Code(err) != codes.Unimplemented {
			t.Errorf("got %v, want the code Unimplemented", err)
		}
	})
}

// requestStream counts the requests that were read from it.
type requestStream struct {
	grpc.ServerStream
	ctx  context.Context
	read int
}

func (s *requestStream) Context() context.Context { return s.ctx }

func (s *requestStream) RecvMsg(any) error {
	s.read++
	return nil
}

// silentStream is a stream on which no request comes.
type silentStream struct{ requestStream }

func (s *silentStream) RecvMsg(any) error {
	<-s.ctx.Done()
	return s.ctx.Err()
}

// etcd's client loses the cause of a refusal that overtakes its request.
func TestRefusedStreamAwaitsItsRequest(t *testing.T) {
	inBubble(t, watch.Options{}, func(b *bubble) {
		var service grpc.ServiceDesc
		nobody := func(auth.Access) error { return rpctypes.ErrGRPCPermissionDenied }
		serve := func(pb.Lease_LeaseKeepAliveServer) error { return nil }
		bothStream[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse]("LeaseKeepAlive", nobody, serve)(b.node().Server, &service)
		g := &requestStream{ctx: b.withToken("unknown")}
		if err := service.Streams[0].Handler(nil, g); err == nil || g.read != 1 {
			t.Errorf("got %v after %d requests, want a refusal after one", err, g.read)
		}
		ctx, end := context.WithTimeout(g.ctx, time.Second)
		defer end()
		if err := service.Streams[0].Handler(nil, &silentStream{requestStream{ctx: ctx}}); err == nil || ctx.Err() != nil {
			t.Errorf("a client that sends nothing got %v, and its context has %v; want a refusal in time", err, ctx.Err())
		}
	})
}
