package etcdapi

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/node/etcdapi/lockpb"
)

// A rule returns nil if a caller may invoke an RPC. docs/internals/etcd-api.md documents the rules.
type rule func(auth.Access) error

var (
	// These three rules only refuse callers that have no identity at all. For RPCs with the first two rules, the
	// handler performs the actual authorization.
	byKeys  rule = identified
	own     rule = identified
	anyone  rule = identified
	user    rule = auth.Access.Some
	root    rule = auth.Access.Root
	allKeys rule = auth.Access.AllKeys
)

// services returns etcd's services, with the rule for each RPC. An RPC that isn't listed can't be called. The generated
// descriptors are not used, because they have no place for the rules.
func (s *Server) services() []grpc.ServiceDesc {
	kv, lease, watch := &kvServer{Server: s}, &leaseServer{Server: s}, s.watch
	cluster, maintenance, users := &clusterServer{Server: s}, &maintenanceServer{Server: s}, &authServer{s}
	lock, election := &lockServer{s}, &electionServer{s}
	return []grpc.ServiceDesc{
		s.service("etcdserverpb.KV", "rpc.proto",
			unary("Range", byKeys, kv.Range),
			serverStream[pb.RangeRequest, pb.RangeStreamResponse]("RangeStream", byKeys, kv.RangeStream),
			unary("Put", byKeys, kv.Put),
			unary("DeleteRange", byKeys, kv.DeleteRange),
			unary("Txn", byKeys, kv.Txn),
			unary("Compact", allKeys, kv.Compact),
		),
		s.service("etcdserverpb.Watch", "rpc.proto",
			bothStream[pb.WatchRequest, pb.WatchResponse]("Watch", byKeys, watch.Watch),
		),
		s.service("etcdserverpb.Lease", "rpc.proto",
			unary("LeaseGrant", user, lease.LeaseGrant),
			unary("LeaseRevoke", user, lease.LeaseRevoke),
			bothStream[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse]("LeaseKeepAlive", user, lease.LeaseKeepAlive),
			unary("LeaseTimeToLive", user, lease.LeaseTimeToLive),
			unary("LeaseLeases", user, lease.LeaseLeases),
		),
		s.service("etcdserverpb.Cluster", "rpc.proto",
			unary("MemberAdd", allKeys, cluster.MemberAdd),
			unary("MemberRemove", allKeys, cluster.MemberRemove),
			unary("MemberUpdate", allKeys, cluster.MemberUpdate),
			unary("MemberList", user, cluster.MemberList),
			unary("MemberPromote", allKeys, cluster.MemberPromote),
		),
		s.service("etcdserverpb.Maintenance", "rpc.proto",
			unary("Alarm", user, maintenance.Alarm),
			unary("Status", user, maintenance.Status),
			unary("Defragment", root, maintenance.Defragment),
			unary("Hash", root, maintenance.Hash),
			unary("HashKV", root, maintenance.HashKV),
			serverStream[pb.SnapshotRequest, pb.SnapshotResponse]("Snapshot", root, maintenance.Snapshot),
			unary("MoveLeader", root, maintenance.MoveLeader),
			unary("Downgrade", allKeys, maintenance.Downgrade),
		),
		s.service("etcdserverpb.Auth", "rpc.proto",
			unary("AuthEnable", root, users.AuthEnable),
			unary("AuthDisable", root, users.AuthDisable),
			unary("AuthStatus", root, users.AuthStatus),
			unary("Authenticate", anyone, users.Authenticate),
			unary("UserAdd", root, users.UserAdd),
			unary("UserGet", own, users.UserGet),
			unary("UserList", root, users.UserList),
			unary("UserDelete", root, users.UserDelete),
			unary("UserChangePassword", root, users.UserChangePassword),
			unary("UserGrantRole", root, users.UserGrantRole),
			unary("UserRevokeRole", root, users.UserRevokeRole),
			unary("RoleAdd", root, users.RoleAdd),
			unary("RoleGet", own, users.RoleGet),
			unary("RoleList", root, users.RoleList),
			unary("RoleDelete", root, users.RoleDelete),
			unary("RoleGrantPermission", root, users.RoleGrantPermission),
			unary("RoleRevokePermission", root, users.RoleRevokePermission),
		),
		s.service("v3lockpb.Lock", "v3lock.proto",
			unary("Lock", byKeys, lock.Lock),
			unary("Unlock", byKeys, lock.Unlock),
		),
		s.service("v3electionpb.Election", "v3election.proto",
			unary("Campaign", byKeys, election.Campaign),
			unary("Proclaim", byKeys, election.Proclaim),
			unary("Leader", byKeys, election.Leader),
			serverStream[lockpb.LeaderRequest, lockpb.LeaderResponse]("Observe", byKeys, election.Observe),
			unary("Resign", byKeys, election.Resign),
		),
	}
}

// rpc adds an RPC to a service of s.
type rpc func(s *Server, to *grpc.ServiceDesc)

func (s *Server) service(name, file string, rpcs ...rpc) grpc.ServiceDesc {
	d := grpc.ServiceDesc{ServiceName: name, Metadata: file}
	for _, add := range rpcs {
		add(s, &d)
	}
	return d
}

func unary[Req, Resp any](name string, who rule, call func(context.Context, *Req) (*Resp, error)) rpc {
	return func(s *Server, to *grpc.ServiceDesc) {
		method := "/" + to.ServiceName + "/" + name
		timed := isTimed(method)
		serve := func(ctx context.Context, req any) (any, error) {
			if err := s.checkLeader(ctx); err != nil {
				return nil, err
			}
			ctx, err := s.admit(ctx, who)
			if err != nil {
				return nil, err
			}
			if !timed {
				return call(ctx, req.(*Req))
			}
			t := &timing{Context: ctx, start: time.Now()}
			resp, err := call(t, req.(*Req))
			if err == nil {
				s.metrics.count(resp)
			}
			s.logIfSlow(t, method, req, resp, err)
			return resp, err
		}
		handle := func(ctx context.Context, req any) (any, error) {
			resp, err := serve(ctx, req)
			s.noteRefusal(ctx, err)
			return resp, err
		}
		to.Methods = append(to.Methods, grpc.MethodDesc{MethodName: name, Handler: func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			req := new(Req)
			if err := decode(req); err != nil {
				return nil, err
			}
			if intercept == nil {
				return handle(ctx, req)
			}
			return intercept(ctx, req, &grpc.UnaryServerInfo{FullMethod: method}, handle)
		}})
	}
}

// serverStream declares a server-streaming RPC. Stream is the interface type that its handler takes.
func serverStream[Req, Resp, Stream any](name string, who rule, call func(*Req, Stream) error) rpc {
	return stream(name, who, false, func(s *Server, g grpc.ServerStream) error {
		req := new(Req)
		if err := g.RecvMsg(req); err != nil {
			return err
		}
		return s.whileLeader(g.Context(), func(ctx context.Context) error {
			return call(req, any(&grpc.GenericServerStream[Req, Resp]{ServerStream: &admittedStream{g, ctx}}).(Stream))
		})
	})
}

func bothStream[Req, Resp, Stream any](name string, who rule, call func(Stream) error) rpc {
	return stream(name, who, true, func(_ *Server, g grpc.ServerStream) error {
		return call(any(&grpc.GenericServerStream[Req, Resp]{ServerStream: g}).(Stream))
	})
}

func stream(name string, who rule, client bool, serve func(*Server, grpc.ServerStream) error) rpc {
	return func(s *Server, to *grpc.ServiceDesc) {
		to.Streams = append(to.Streams, grpc.StreamDesc{StreamName: name, ServerStreams: true, ClientStreams: client, Handler: func(_ any, g grpc.ServerStream) error {
			ctx, err := s.admit(g.Context(), who)
			if err != nil && client {
				awaitFirstRequest(g)
			}
			if err != nil {
				return err
			}
			defer s.keepToken(ctx)()
			return serve(s, &admittedStream{g, ctx})
		}})
	}
}

type admittedStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s *admittedStream) Context() context.Context { return s.ctx }

// firstRequestWithin bounds awaitFirstRequest. A client that sends nothing must learn of its refusal too, and must not
// delay the node's stop.
const firstRequestWithin = 250 * time.Millisecond

// awaitFirstRequest delays a refusal. etcd's client reports io.EOF instead of the cause if the stream ends before that
// client has sent its first request.
func awaitFirstRequest(g grpc.ServerStream) {
	arrived := make(chan struct{})
	go func() { // ends with the stream
		defer close(arrived)
		_ = g.RecvMsg(new(emptypb.Empty))
	}()
	select {
	case <-arrived:
	case <-time.After(firstRequestWithin):
	}
}
