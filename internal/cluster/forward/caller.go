package forward

import (
	"context"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/internal/kv/auth"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// ofCaller adds the caller to a request, so that the Primary can check its rights at the request's turn. A request of
// auth.Trusted stays bare, which every version understands.
//
// gRPC ends a stream on which a message can't be encoded or is too large, and all clients share this stream. The caller is
// the only part of a request that has strings, or a size that encode hasn't checked, so it is encoded once beforehand.
func ofCaller(ctx context.Context, req *pb.ForwardRequest) (*pb.ForwardRequest, error) {
	c := auth.CallerOf(ctx)
	if c == auth.Trusted {
		return req, nil
	}
	of := &pb.CallerRequest{Token: c.Token, Name: c.Name, Right: int32(c.Right)}
	if b, err := proto.Marshal(of); err != nil || len(b) > MaxRequestBytes {
		return nil, rpctypes.ErrGRPCInvalidAuthToken
	}
	of.Request = req
	return &pb.ForwardRequest{Request: &pb.ForwardRequest_OfCaller{OfCaller: of}}, nil
}

// callerOf undoes ofCaller.
func callerOf(ctx context.Context, req *pb.ForwardRequest) (context.Context, *pb.ForwardRequest) {
	of := req.GetOfCaller()
	if of == nil {
		return auth.WithCaller(ctx, auth.Trusted), req
	}
	inner := &pb.ForwardRequest{Id: req.Id, Request: of.GetRequest().GetRequest()}
	return auth.WithCaller(ctx, &auth.Caller{Token: of.Token, Name: of.Name, Right: auth.Right(of.Right)}), inner
}
