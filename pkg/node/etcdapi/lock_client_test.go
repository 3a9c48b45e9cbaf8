package etcdapi_test

import (
	"context"
	"errors"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/node/etcdapi/lockpb"
)

// etcd's own clients of the Lock and Election services are in its server module, which Netsy doesn't require.
type (
	lockClient     struct{ conn *grpc.ClientConn }
	electionClient struct{ conn *grpc.ClientConn }
)

func invoke[Resp any](ctx context.Context, conn *grpc.ClientConn, method string, req any) (*Resp, error) {
	resp := new(Resp)
	if err := conn.Invoke(ctx, method, req, resp); err != nil {
		return nil, err
	}
	return resp, nil
}

func (c lockClient) Lock(ctx context.Context, req *lockpb.LockRequest) (*lockpb.LockResponse, error) {
	return invoke[lockpb.LockResponse](ctx, c.conn, "/v3lockpb.Lock/Lock", req)
}

func (c lockClient) Unlock(ctx context.Context, req *lockpb.UnlockRequest) (*lockpb.UnlockResponse, error) {
	return invoke[lockpb.UnlockResponse](ctx, c.conn, "/v3lockpb.Lock/Unlock", req)
}

func (c electionClient) Campaign(ctx context.Context, req *lockpb.CampaignRequest) (*lockpb.CampaignResponse, error) {
	return invoke[lockpb.CampaignResponse](ctx, c.conn, "/v3electionpb.Election/Campaign", req)
}

func (c electionClient) Proclaim(ctx context.Context, req *lockpb.ProclaimRequest) (*lockpb.ProclaimResponse, error) {
	return invoke[lockpb.ProclaimResponse](ctx, c.conn, "/v3electionpb.Election/Proclaim", req)
}

func (c electionClient) Leader(ctx context.Context, req *lockpb.LeaderRequest) (*lockpb.LeaderResponse, error) {
	return invoke[lockpb.LeaderResponse](ctx, c.conn, "/v3electionpb.Election/Leader", req)
}

func (c electionClient) Resign(ctx context.Context, req *lockpb.ResignRequest) (*lockpb.ResignResponse, error) {
	return invoke[lockpb.ResignResponse](ctx, c.conn, "/v3electionpb.Election/Resign", req)
}

func (c electionClient) Observe(ctx context.Context, req *lockpb.LeaderRequest) (grpc.ServerStreamingClient[lockpb.LeaderResponse], error) {
	s, err := c.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/v3electionpb.Election/Observe")
	if err != nil {
		return nil, err
	}
	return &grpc.GenericClientStream[lockpb.LeaderRequest, lockpb.LeaderResponse]{ClientStream: s}, errors.Join(s.SendMsg(req), s.CloseSend())
}
