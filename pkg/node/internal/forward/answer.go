package forward

import (
	"context"
	"errors"
	"fmt"
	"time"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/cluster/peer"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/record"
)

var (
	errTooLate    = errors.New("forward: the caller's deadline passed before the request arrived")
	errBadRequest = errors.New("forward: the request can't be read")
)

// answer executes req on the Primary and returns the response.
func answer(ctx context.Context, req *pb.ForwardRequest, primaryOf PrimaryFunc) *pb.ForwardResponse {
	if req.TimeoutNanos < 0 {
		return refusal(req, fmt.Errorf("%w: %w", primary.ErrNotPrimary, errTooLate))
	}
	if req.TimeoutNanos > 0 { // the caller stops waiting after this time
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(req.TimeoutNanos))
		defer cancel()
	}
	p, err := primaryOf(ctx)
	if err != nil {
		return refusal(req, err)
	}
	ctx, req = callerOf(ctx, req)
	switch r := req.Request.(type) {
	case *pb.ForwardRequest_Txn:
		return execute(ctx, req, true, r.Txn, &etcdpb.TxnRequest{}, p.Txn)
	case *pb.ForwardRequest_Put:
		return execute(ctx, req, true, r.Put, &etcdpb.PutRequest{}, p.Put)
	case *pb.ForwardRequest_DeleteRange:
		return execute(ctx, req, true, r.DeleteRange, &etcdpb.DeleteRangeRequest{}, p.DeleteRange)
	case *pb.ForwardRequest_LeaseGrant:
		return execute(ctx, req, true, r.LeaseGrant, &etcdpb.LeaseGrantRequest{}, p.GrantLease)
	case *pb.ForwardRequest_LeaseRevoke:
		return execute(ctx, req, true, r.LeaseRevoke, &etcdpb.LeaseRevokeRequest{}, p.RevokeLease)
	case *pb.ForwardRequest_LeaseKeepAlive:
		return execute(ctx, req, false, r.LeaseKeepAlive, &etcdpb.LeaseKeepAliveRequest{}, p.KeepLease)
	case *pb.ForwardRequest_LeaseTimeToLive:
		return execute(ctx, req, false, r.LeaseTimeToLive, &etcdpb.LeaseTimeToLiveRequest{}, p.LeaseTerms)
	case *pb.ForwardRequest_Leases:
		return execute(ctx, req, false, r.Leases, &etcdpb.LeaseLeasesRequest{}, p.Leases)
	case *pb.ForwardRequest_Users:
		var change etcdpb.InternalRaftRequest
		if err := proto.Unmarshal(r.Users, &change); err != nil {
			return refusal(req, fmt.Errorf("%w: %w", errBadRequest, err))
		}
		rev, err := p.Administer(ctx, &change)
		if err != nil {
			return failure(req, err, true)
		}
		return &pb.ForwardResponse{Id: req.Id, Answer: &pb.ForwardResponse_Revision{Revision: int64(rev)}}
	case *pb.ForwardRequest_Compact:
		if err := p.Compact(ctx, record.Revision(r.Compact)); err != nil {
			return failure(req, err, true)
		}
		return &pb.ForwardResponse{Id: req.Id, Answer: &pb.ForwardResponse_Revision{Revision: r.Compact}}
	case *pb.ForwardRequest_LeaseTtl:
		id, ttl, err := p.GrantUnstoredLease(ctx, r.LeaseTtl)
		if err != nil {
			return failure(req, err, false)
		}
		return &pb.ForwardResponse{Id: req.Id, Answer: &pb.ForwardResponse_Lease{Lease: &pb.LeaseGranted{Id: id, Ttl: ttl}}}
	case *pb.ForwardRequest_ReadIndex:
		i, err := p.ReadIndex(ctx, askerOf(r.ReadIndex))
		if err != nil {
			return failure(req, err, false)
		}
		index := &pb.ReadIndex{Revision: int64(i.Revision), CompactionRevision: int64(i.Compaction)}
		return &pb.ForwardResponse{Id: req.Id, Answer: &pb.ForwardResponse_ReadIndex{ReadIndex: index}}
	default:
		return refusal(req, fmt.Errorf("%w: %T is unknown to this version", errBadRequest, r))
	}
}

// execute decodes a request, passes it to the given handler, and encodes the response. The argument write is true if
// the request isn't safe to repeat.
func execute[Req, Resp proto.Message](ctx context.Context, req *pb.ForwardRequest, write bool, body []byte, in Req, do func(context.Context, Req) (Resp, error)) *pb.ForwardResponse {
	if err := proto.Unmarshal(body, in); err != nil {
		return refusal(req, fmt.Errorf("%w: %w", errBadRequest, err))
	}
	out, err := do(ctx, in)
	if err != nil {
		return failure(req, err, write)
	}
	if n := proto.Size(out); n > peer.MaxMessageBytes-framing {
		return failure(req, fmt.Errorf("%w: forward: the response has %d bytes, at most %d can be forwarded", primary.ErrUnknownOutcome, n, peer.MaxMessageBytes-framing), true)
	}
	b, err := proto.Marshal(out)
	if err != nil {
		return failure(req, fmt.Errorf("%w: forward: encoding the response: %w", primary.ErrUnknownOutcome, err), true)
	}
	return &pb.ForwardResponse{Id: req.Id, Answer: &pb.ForwardResponse_Response{Response: b}}
}

// refusal returns the response for a request that was certainly not started.
func refusal(req *pb.ForwardRequest, err error) *pb.ForwardResponse { return failure(req, err, false) }

func failure(req *pb.ForwardRequest, err error, proposed bool) *pb.ForwardResponse {
	return &pb.ForwardResponse{Id: req.Id, Answer: &pb.ForwardResponse_Error{Error: encodeError(err, proposed)}}
}
