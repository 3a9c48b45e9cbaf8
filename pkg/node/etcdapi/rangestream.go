package etcdapi

import (
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/kv/keyspace"
)

// errListElsewhere takes the place of ErrUseOtherNode for RangeStream, which etcd's client never
// retries. On this code kube-apiserver repeats the list with Range, which the client does retry on
// another endpoint.
var errListElsewhere = status.Error(codes.Unimplemented, "netsy: this node can't serve now: use Range, or another node")

// RangeStream answers a read in parts. A slow client blocks only its own stream.
func (s *kvServer) RangeStream(req *pb.RangeRequest, g pb.KV_RangeStreamServer) error {
	if err := checkRangeStream(req); err != nil {
		return err
	}
	ctx := g.Context()
	sn, err := s.snapshot(ctx, req.Serializable)
	if errors.Is(err, ErrUseOtherNode) {
		return errListElsewhere
	}
	if err != nil {
		return toStatus(ctx, err)
	}
	may := s.reader(ctx, req.Key, req.RangeEnd)
	if err := may(sn); err != nil {
		return err
	}
	store := s.o.Backend.Store()
	next, err := s.budget.streams.reserve(ctx, store.StreamFootprint(sn, req)) // reserve memory for the next part before reading it
	if err != nil {
		return toStatus(ctx, err)
	}
	defer func() { next.release() }()
	return toStatus(ctx, store.RangeStream(ctx, sn, req, func(part *pb.RangeResponse) (err error) {
		if err := may(store.Snapshot()); err != nil {
			return err
		}
		last := part.Header != nil
		if last {
			s.fill(part.Header)
			s.metrics.ranges.Inc()
		}
		msg := &pb.RangeStreamResponse{RangeResponse: part}
		next.keepUntilSent(ctx, msg)
		next = nil
		if err := g.Send(msg); err != nil || last {
			return err
		}
		next, err = s.budget.streams.reserve(ctx, keyspace.PartFootprint)
		return err
	}))
}

// checkRangeStream refuses sorts and filters, which can't be streamed, with etcd's messages. It also refuses a sort
// target without a sort order. etcd accepts that, but then repeats some keys and omits others.
func checkRangeStream(r *pb.RangeRequest) error {
	if err := checkRange(r); err != nil {
		return err
	}
	if r.SortTarget != pb.RangeRequest_KEY || r.SortOrder == pb.RangeRequest_DESCEND {
		return status.Error(codes.Unimplemented, "RangeStream does not support custom sort orders")
	}
	if r.MinModRevision != 0 || r.MaxModRevision != 0 || r.MinCreateRevision != 0 || r.MaxCreateRevision != 0 {
		return status.Error(codes.Unimplemented, "RangeStream does not support revision filters")
	}
	return nil
}
