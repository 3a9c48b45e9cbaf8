package etcdapi

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/node/etcdapi/lockpb"
)

type electionServer struct{ *Server }

// These messages match etcd's.
var (
	errMissingLeaderKey = errors.New(`"leader" field must be provided`)
	errNotLeader        = errors.New("election: not leader")
	errNoLeader         = errors.New("election: no leader")
)

// Campaign returns once the caller is the leader.
func (s *electionServer) Campaign(ctx context.Context, req *lockpb.CampaignRequest) (*lockpb.CampaignResponse, error) {
	if err := s.only(ProfileEtcd, "Campaign"); err != nil {
		return nil, err
	}
	c := &contender{name: req.Name, value: req.Value, lease: req.Lease}
	elected, err := s.contend(ctx, c)
	if err != nil {
		return nil, err
	}
	if elected == nil {
		return nil, errNotLeader // the lease has ended; etcd would report success here
	}
	leader := &lockpb.LeaderKey{Name: req.Name, Key: c.key, Rev: c.created, Lease: c.lease}
	return &lockpb.CampaignResponse{Header: c.header, Leader: leader}, nil
}

// Proclaim changes the leader's value.
func (s *electionServer) Proclaim(ctx context.Context, req *lockpb.ProclaimRequest) (*lockpb.ProclaimResponse, error) {
	if err := s.only(ProfileEtcd, "Proclaim"); err != nil {
		return nil, err
	}
	if req.Leader == nil {
		return nil, errMissingLeaderKey
	}
	resp, err := s.change(ctx, req.Leader, putOp(req.Leader.Key, req.Value, req.Leader.Lease))
	if err != nil {
		return nil, err
	}
	return &lockpb.ProclaimResponse{Header: resp.Header}, nil
}

// Resign gives up leadership. It also succeeds if the caller is no longer the leader.
func (s *electionServer) Resign(ctx context.Context, req *lockpb.ResignRequest) (*lockpb.ResignResponse, error) {
	if err := s.only(ProfileEtcd, "Resign"); err != nil {
		return nil, err
	}
	if req.Leader == nil {
		return nil, errMissingLeaderKey
	}
	resp, err := s.change(ctx, req.Leader, deleteOp(req.Leader.Key))
	if err != nil && !errors.Is(err, errNotLeader) {
		return nil, err
	}
	return &lockpb.ResignResponse{Header: resp.Header}, nil
}

// change runs op if the leader's key still has its original create revision. Otherwise it returns errNotLeader along
// with the response.
func (s *electionServer) change(ctx context.Context, leader *lockpb.LeaderKey, op *pb.RequestOp) (*pb.TxnResponse, error) {
	resp, err := s.KV().Txn(ctx, &pb.TxnRequest{Compare: createdAt(leader.Key, leader.Rev), Success: []*pb.RequestOp{op}})
	if err == nil && !resp.Succeeded {
		err = errNotLeader
	}
	return resp, err
}

// Leader returns the leader's key and value.
func (s *electionServer) Leader(ctx context.Context, req *lockpb.LeaderRequest) (*lockpb.LeaderResponse, error) {
	if err := s.only(ProfileEtcd, "Leader"); err != nil {
		return nil, err
	}
	resp, err := s.KV().Range(ctx, below(req.Name))
	if err != nil {
		return nil, err
	}
	if len(resp.Kvs) == 0 {
		return nil, errNoLeader
	}
	return &lockpb.LeaderResponse{Header: resp.Header, Kv: resp.Kvs[0]}, nil
}

// Observe sends the leader's key and value, and again whenever one of them changes.
func (s *electionServer) Observe(req *lockpb.LeaderRequest, stream grpc.ServerStreamingServer[lockpb.LeaderResponse]) error {
	if err := s.only(ProfileEtcd, "Observe"); err != nil {
		return err
	}
	ctx, first, sent := stream.Context(), below(req.Name), int64(0)
	send := func(h *pb.ResponseHeader, kv *mvccpb.KeyValue) error {
		if kv.ModRevision == sent { // already sent
			return nil
		}
		sent = kv.ModRevision
		return stream.Send(&lockpb.LeaderResponse{Header: h, Kv: kv})
	}
	for {
		resp, err := s.KV().Range(ctx, first)
		if err != nil {
			return err
		}
		next := &pb.WatchCreateRequest{Key: first.Key, RangeEnd: first.RangeEnd, StartRevision: resp.Header.Revision + 1}
		if len(resp.Kvs) == 0 { // wait for a leader
			err = s.eachEvent(ctx, next, func(*pb.ResponseHeader, *mvccpb.Event) (bool, error) { return false, nil })
		} else if err = send(resp.Header, resp.Kvs[0]); err == nil { // follow the leader's key until it is deleted
			next.Key, next.RangeEnd = resp.Kvs[0].Key, nil
			err = s.eachEvent(ctx, next, func(h *pb.ResponseHeader, e *mvccpb.Event) (bool, error) {
				if e.Type == mvccpb.Event_DELETE {
					return false, nil
				}
				return true, send(h, e.Kv)
			})
		}
		if err != nil {
			return err
		}
	}
}
