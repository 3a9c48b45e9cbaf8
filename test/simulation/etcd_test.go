package simulation

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

// etcd's generated code requires a concrete grpc.Server and grpc.ClientConn, so this file provides the stubs that the
// simulated clients need.

const (
	kvService    = "etcdserverpb.KV"
	watchService = "etcdserverpb.Watch"
	leaseService = "etcdserverpb.Lease"
)

// serveEtcd makes a party serve a node's etcd API.
func serveEtcd(p *party, api *etcdapi.Server) {
	p.RegisterService(&grpc.ServiceDesc{ServiceName: kvService, Methods: []grpc.MethodDesc{
		{MethodName: "Range", Handler: unary(api.KV().Range)},
		{MethodName: "Txn", Handler: unary(api.KV().Txn)},
	}}, nil)
	p.RegisterService(&grpc.ServiceDesc{ServiceName: watchService, Streams: []grpc.StreamDesc{{
		StreamName: "Watch", ServerStreams: true, ClientStreams: true,
		Handler: func(_ any, s grpc.ServerStream) error { return api.Watch().Watch(watchServerStream{s}) },
	}}}, nil)
	p.RegisterService(&grpc.ServiceDesc{
		ServiceName: leaseService,
		Methods: []grpc.MethodDesc{
			{MethodName: "LeaseGrant", Handler: unary(api.Lease().LeaseGrant)},
			{MethodName: "LeaseRevoke", Handler: unary(api.Lease().LeaseRevoke)},
			{MethodName: "LeaseTimeToLive", Handler: unary(api.Lease().LeaseTimeToLive)},
			{MethodName: "LeaseLeases", Handler: unary(api.Lease().LeaseLeases)},
		},
		Streams: []grpc.StreamDesc{{
			StreamName: "LeaseKeepAlive", ServerStreams: true, ClientStreams: true,
			Handler: func(_ any, s grpc.ServerStream) error { return api.Lease().LeaseKeepAlive(keepAliveServerStream{s}) },
		}},
	}, nil)
}

func unary[Req, Resp any](f func(context.Context, *Req) (*Resp, error)) grpc.MethodHandler {
	return func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		req := new(Req)
		if err := decode(req); err != nil {
			return nil, err
		}
		resp, err := f(ctx, req)
		if err != nil {
			return nil, err // not a typed nil
		}
		return resp, nil
	}
}

type watchServerStream struct{ grpc.ServerStream }

func (s watchServerStream) Send(r *pb.WatchResponse) error { return s.SendMsg(r) }

func (s watchServerStream) Recv() (*pb.WatchRequest, error) {
	r := new(pb.WatchRequest)
	return r, s.RecvMsg(r)
}

type keepAliveServerStream struct{ grpc.ServerStream }

func (s keepAliveServerStream) Send(r *pb.LeaseKeepAliveResponse) error { return s.SendMsg(r) }

func (s keepAliveServerStream) Recv() (*pb.LeaseKeepAliveRequest, error) {
	r := new(pb.LeaseKeepAliveRequest)
	return r, s.RecvMsg(r)
}

// leaseClient calls a node's Lease service.
type leaseClient struct{ conn }

func (c leaseClient) Grant(ctx context.Context, req *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	resp := new(pb.LeaseGrantResponse)
	return resp, c.Invoke(ctx, "/"+leaseService+"/LeaseGrant", req, resp)
}

func (c leaseClient) Revoke(ctx context.Context, req *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	resp := new(pb.LeaseRevokeResponse)
	return resp, c.Invoke(ctx, "/"+leaseService+"/LeaseRevoke", req, resp)
}

func (c leaseClient) TimeToLive(ctx context.Context, req *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	resp := new(pb.LeaseTimeToLiveResponse)
	return resp, c.Invoke(ctx, "/"+leaseService+"/LeaseTimeToLive", req, resp)
}

func (c leaseClient) Leases(ctx context.Context, req *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	resp := new(pb.LeaseLeasesResponse)
	return resp, c.Invoke(ctx, "/"+leaseService+"/LeaseLeases", req, resp)
}

// keepAlive renews a lease once. It returns the TTL in seconds, or 0 if the lease doesn't exist.
func (c leaseClient) keepAlive(ctx context.Context, id int64) (ttl int64, err error) {
	resp := new(pb.LeaseKeepAliveResponse)
	err = c.Invoke(ctx, "/"+leaseService+"/LeaseKeepAlive", &pb.LeaseKeepAliveRequest{ID: id}, resp)
	return resp.TTL, err
}

// kvClient calls a node's KV service.
type kvClient struct{ conn }

func (c kvClient) Range(ctx context.Context, req *pb.RangeRequest) (*pb.RangeResponse, error) {
	resp := new(pb.RangeResponse)
	return resp, c.Invoke(ctx, "/"+kvService+"/Range", req, resp)
}

func (c kvClient) Txn(ctx context.Context, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	resp := new(pb.TxnResponse)
	return resp, c.Invoke(ctx, "/"+kvService+"/Txn", req, resp)
}

// watchClient is the client's end of a watch stream.
type watchClient struct{ grpc.ClientStream }

func (c conn) watch(ctx context.Context) (watchClient, error) {
	s, err := c.NewStream(ctx, nil, "/"+watchService+"/Watch")
	return watchClient{s}, err
}

func (c watchClient) Send(r *pb.WatchRequest) error { return c.SendMsg(r) }

func (c watchClient) Recv() (*pb.WatchResponse, error) {
	r := new(pb.WatchResponse)
	return r, c.RecvMsg(r)
}
