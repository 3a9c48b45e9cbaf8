package etcddiff

import (
	"context"
	"errors"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// streamRequest asks for a range by RangeStream, which came with etcd 3.7.
type streamRequest struct{ *pb.RangeRequest }

// rangeStream merges the parts of the answer, as protobuf does.
func (s *server) rangeStream(ctx context.Context, req *pb.RangeRequest) (*pb.RangeResponse, error) {
	stream, err := s.KV.RangeStream(ctx, req)
	if err != nil {
		return nil, err
	}
	var all pb.RangeResponse
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return &all, nil
		}
		if err != nil {
			return nil, err
		}
		proto.Merge(&all, part.RangeResponse)
	}
}
