package forward

import (
	"context"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/internal/kv/auth"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// ofCaller adds whose request it is, if that matters: the Primary judges by the state at the request's turn.
//
// gRPC ends a stream on which a message can't be encoded or is too large, and all clients share this stream. The caller is
// the only part of a request that has strings, or a size that encode hasn't checked, so it is encoded once beforehand.
func ofCaller(ctx context.Context, req *pb.ForwardRequest) (*pb.ForwardRequest, error) {
	c := auth.CallerOf(ctx)
	if c == nil {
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
		return ctx, req
	}
	inner := &pb.ForwardRequest{Id: req.Id, Request: of.GetRequest().GetRequest()}
	return auth.WithCaller(ctx, &auth.Caller{Token: of.Token, Name: of.Name, Right: auth.Right(of.Right)}), inner
}
