package forward

import (
	"context"
	"errors"
	"fmt"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/record"
)

// Txn forwards a transaction, which the caller must have validated.
func (c *Client) Txn(ctx context.Context, req *etcdpb.TxnRequest) (*etcdpb.TxnResponse, error) {
	return c.forward(ctx, true, req, &etcdpb.TxnResponse{}, func(b []byte) *pb.ForwardRequest { return &pb.ForwardRequest{Request: &pb.ForwardRequest_Txn{Txn: b}} })
}

// Put forwards a put.
func (c *Client) Put(ctx context.Context, req *etcdpb.PutRequest) (*etcdpb.PutResponse, error) {
	return c.forward(ctx, true, req, &etcdpb.PutResponse{}, func(b []byte) *pb.ForwardRequest { return &pb.ForwardRequest{Request: &pb.ForwardRequest_Put{Put: b}} })
}

// DeleteRange forwards the deletion of a key or a range of keys.
func (c *Client) DeleteRange(ctx context.Context, req *etcdpb.DeleteRangeRequest) (*etcdpb.DeleteRangeResponse, error) {
	return c.forward(ctx, true, req, &etcdpb.DeleteRangeResponse{}, func(b []byte) *pb.ForwardRequest {
		return &pb.ForwardRequest{Request: &pb.ForwardRequest_DeleteRange{DeleteRange: b}}
	})
}

// GrantLease forwards the grant of a lease with a record.
func (c *Client) GrantLease(ctx context.Context, req *etcdpb.LeaseGrantRequest) (*etcdpb.LeaseGrantResponse, error) {
	return c.forward(ctx, true, req, &etcdpb.LeaseGrantResponse{}, func(b []byte) *pb.ForwardRequest {
		return &pb.ForwardRequest{Request: &pb.ForwardRequest_LeaseGrant{LeaseGrant: b}}
	})
}

// RevokeLease forwards the revocation of a lease.
func (c *Client) RevokeLease(ctx context.Context, req *etcdpb.LeaseRevokeRequest) (*etcdpb.LeaseRevokeResponse, error) {
	return c.forward(ctx, true, req, &etcdpb.LeaseRevokeResponse{}, func(b []byte) *pb.ForwardRequest {
		return &pb.ForwardRequest{Request: &pb.ForwardRequest_LeaseRevoke{LeaseRevoke: b}}
	})
}

// KeepLease forwards the renewal of a lease. It is safe to repeat.
func (c *Client) KeepLease(ctx context.Context, req *etcdpb.LeaseKeepAliveRequest) (*etcdpb.LeaseKeepAliveResponse, error) {
	return c.forward(ctx, false, req, &etcdpb.LeaseKeepAliveResponse{}, func(b []byte) *pb.ForwardRequest {
		return &pb.ForwardRequest{Request: &pb.ForwardRequest_LeaseKeepAlive{LeaseKeepAlive: b}}
	})
}

// LeaseTerms asks the Primary about a lease.
func (c *Client) LeaseTerms(ctx context.Context, req *etcdpb.LeaseTimeToLiveRequest) (*etcdpb.LeaseTimeToLiveResponse, error) {
	return c.forward(ctx, false, req, &etcdpb.LeaseTimeToLiveResponse{}, func(b []byte) *pb.ForwardRequest {
		return &pb.ForwardRequest{Request: &pb.ForwardRequest_LeaseTimeToLive{LeaseTimeToLive: b}}
	})
}

// Leases lists the Primary's leases.
func (c *Client) Leases(ctx context.Context, req *etcdpb.LeaseLeasesRequest) (*etcdpb.LeaseLeasesResponse, error) {
	return c.forward(ctx, false, req, &etcdpb.LeaseLeasesResponse{}, func(b []byte) *pb.ForwardRequest {
		return &pb.ForwardRequest{Request: &pb.ForwardRequest_Leases{Leases: b}}
	})
}

// Administer forwards an auth or alarm request.
func (c *Client) Administer(ctx context.Context, req *etcdpb.InternalRaftRequest) (record.Revision, error) {
	b, err := encode(req)
	if err != nil {
		return 0, err
	}
	resp, err := c.ask(ctx, true, &pb.ForwardRequest{Request: &pb.ForwardRequest_Users{Users: b}})
	if err != nil {
		return 0, err
	}
	rev, err := decodeRevision(resp)
	return rev, asUnknown(err)
}

// Compact forwards a compaction at rev.
func (c *Client) Compact(ctx context.Context, rev record.Revision) error {
	resp, err := c.ask(ctx, true, &pb.ForwardRequest{Request: &pb.ForwardRequest_Compact{Compact: int64(rev)}})
	if err != nil {
		return err
	}
	got, err := decodeRevision(resp)
	if err == nil && got != rev {
		err = fmt.Errorf("%w: compacted to %d, not %d", errBadAnswer, got, rev)
	}
	return asUnknown(err)
}

// GrantUnstoredLease forwards the grant of a lease without a record. It stores nothing, so it is safe to repeat.
func (c *Client) GrantUnstoredLease(ctx context.Context, ttl int64) (id, granted int64, err error) {
	resp, err := c.ask(ctx, false, &pb.ForwardRequest{Request: &pb.ForwardRequest_LeaseTtl{LeaseTtl: ttl}})
	if err != nil {
		return 0, 0, err
	}
	return decodeLease(resp)
}

// forward sends req, and decodes the response into resp. The argument write is true if the request isn't safe to
// repeat.
func (c *Client) forward[Req proto.Message, Resp proto.Message](ctx context.Context, write bool, req Req, resp Resp, in func([]byte) *pb.ForwardRequest) (none Resp, _ error) {
	b, err := encode(req)
	if err != nil {
		return none, err
	}
	answer, err := c.ask(ctx, write, in(b))
	if err != nil {
		return none, err
	}
	err = decodeResponse(answer, resp)
	if write {
		return resp, asUnknown(err)
	}
	if err != nil {
		return none, err
	}
	return resp, nil
}

// encode marshals req. It rejects oversized requests itself, because gRPC would end the shared stream.
func encode(req proto.Message) ([]byte, error) {
	b, err := proto.Marshal(req)
	if len(b) > MaxRequestBytes-framing {
		return nil, rpctypes.ErrGRPCRequestTooLarge
	}
	return b, err
}

// errBadAnswer means that the Primary's answer doesn't match the request, which may or may not have been executed.
var errBadAnswer = errors.New("forward: the Primary's answer can't be read")

// asUnknown converts a bad answer to a write into ErrUnknownOutcome.
func asUnknown(err error) error {
	if errors.Is(err, errBadAnswer) {
		return fmt.Errorf("%w: %w", primary.ErrUnknownOutcome, err)
	}
	return err
}

func decodeResponse(a *pb.ForwardResponse, resp proto.Message) error {
	switch x := a.GetAnswer().(type) {
	case *pb.ForwardResponse_Response:
		if err := proto.Unmarshal(x.Response, resp); err != nil {
			return fmt.Errorf("%w: %w", errBadAnswer, err)
		}
		return nil
	default:
		return fmt.Errorf("%w: %T instead of a response", errBadAnswer, x)
	}
}

func decodeRevision(a *pb.ForwardResponse) (record.Revision, error) {
	switch x := a.GetAnswer().(type) {
	case *pb.ForwardResponse_Revision:
		if x.Revision <= 0 {
			return 0, fmt.Errorf("%w: revision %d", errBadAnswer, x.Revision)
		}
		return record.Revision(x.Revision), nil
	default:
		return 0, fmt.Errorf("%w: %T instead of a revision", errBadAnswer, x)
	}
}

func decodeLease(a *pb.ForwardResponse) (id, ttl int64, err error) {
	switch x := a.GetAnswer().(type) {
	case *pb.ForwardResponse_Lease:
		if x.Lease.GetId() <= 0 || x.Lease.GetTtl() <= 0 {
			return 0, 0, fmt.Errorf("%w: lease %d with a TTL of %d s", errBadAnswer, x.Lease.GetId(), x.Lease.GetTtl())
		}
		return x.Lease.Id, x.Lease.Ttl, nil
	default:
		return 0, 0, fmt.Errorf("%w: %T instead of a lease", errBadAnswer, x)
	}
}
