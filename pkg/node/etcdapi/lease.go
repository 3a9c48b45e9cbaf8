package etcdapi

import (
	"context"
	"errors"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

type leaseServer struct {
	pb.UnimplementedLeaseServer
	*Server
}

// LeaseGrant creates a lease. In the kubernetes profile leases are never renewed, so the grant is not stored and the
// client can't choose the id.
func (s *leaseServer) LeaseGrant(ctx context.Context, req *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	if s.o.Profile == ProfileEtcd {
		return s.onLeases(ctx, "LeaseGrant", req, Primary.GrantLease)
	}
	if req.ID != 0 {
		return nil, status.Errorf(codes.InvalidArgument, "netsy: lease id %d was requested, but with etcd_api %q the server assigns the ids: send 0", req.ID, s.o.Profile)
	}
	type grant struct{ id, ttl int64 }
	g, err := s.onPrimary(ctx, func(ctx context.Context, p Primary) (g grant, err error) {
		g.id, g.ttl, err = p.GrantUnstoredLease(ctx, req.TTL)
		return g, err
	})
	if err != nil {
		return nil, toStatus(ctx, err)
	}
	return &pb.LeaseGrantResponse{Header: s.header(s.o.Backend.Store().Snapshot().Revision()), ID: g.id, TTL: g.ttl}, nil
}

// LeaseRevoke ends a lease and deletes its keys. Like the RPCs below, it requires the etcd profile.
func (s *leaseServer) LeaseRevoke(ctx context.Context, req *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	return s.onLeases(ctx, "LeaseRevoke", req, Primary.RevokeLease)
}

// LeaseTimeToLive describes a lease. It reports a TTL of -1 for an unknown lease.
func (s *leaseServer) LeaseTimeToLive(ctx context.Context, req *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	resp, err := s.onLeases(ctx, "LeaseTimeToLive", req, Primary.LeaseTerms)
	if errors.Is(err, rpctypes.ErrGRPCLeaseNotFound) {
		return &pb.LeaseTimeToLiveResponse{Header: s.header(s.o.Backend.Store().Snapshot().Revision()), ID: req.ID, TTL: -1}, nil
	}
	return resp, err
}

// LeaseLeases lists the leases.
func (s *leaseServer) LeaseLeases(ctx context.Context, req *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	return s.onLeases(ctx, "LeaseLeases", req, Primary.Leases)
}

// LeaseKeepAlive renews a lease for each message. It reports a TTL of 0 for an unknown lease.
func (s *leaseServer) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	if err := s.only(ProfileEtcd, "LeaseKeepAlive"); err != nil {
		return err
	}
	hub := s.o.Backend.Hub()
	if hub == nil {
		return errStarting
	}
	lost, err := s.watch.leader(stream.Context())
	if err != nil {
		return err
	}
	served := serveRenewals(stream, s.renew, s.renewals)
	select {
	case <-served.Done():
		if err := context.Cause(served); !errors.Is(err, io.EOF) {
			return toStatus(stream.Context(), err)
		}
		return nil
	case <-lost:
		return rpctypes.ErrGRPCNoLeader
	case <-hub.Done(): // the node is stopping, so the client should switch to another node
		return rpctypes.ErrGRPCStopped
	}
}

func (s *leaseServer) renew(ctx context.Context, id int64) (*pb.LeaseKeepAliveResponse, error) {
	resp, err := s.onLeases(ctx, "LeaseKeepAlive", &pb.LeaseKeepAliveRequest{ID: id}, Primary.KeepLease)
	if errors.Is(err, rpctypes.ErrGRPCLeaseNotFound) {
		return &pb.LeaseKeepAliveResponse{Header: s.header(s.o.Backend.Store().Snapshot().Revision()), ID: id}, nil
	}
	return resp, err
}

// onLeases runs a lease request on the Primary. It requires the etcd profile.
func (s *leaseServer) onLeases[Req any, Resp interface{ GetHeader() *pb.ResponseHeader }](ctx context.Context, rpc string, req Req, do func(Primary, context.Context, Req) (Resp, error)) (Resp, error) {
	var none Resp
	if err := s.only(ProfileEtcd, rpc); err != nil {
		return none, err
	}
	send := s.onPrimary[Resp]
	if rpc == "LeaseGrant" || rpc == "LeaseRevoke" {
		send = s.propose[Resp]
	}
	resp, err := send(ctx, func(ctx context.Context, p Primary) (Resp, error) { return do(p, ctx, req) })
	if err != nil {
		return none, toStatus(ctx, err)
	}
	s.fill(resp.GetHeader())
	return resp, nil
}
