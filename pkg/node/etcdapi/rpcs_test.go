package etcdapi_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/netsy-io/netsy/pkg/node/etcdapi/lockpb"
)

// rpc is one method of etcd's API, known by its descriptor only.
type rpc struct {
	name   string // KV.Range
	method string // /etcdserverpb.KV/Range
	client bool   // the client streams
	server bool   // the server streams
}

// etcdRPCs lists every RPC that etcd declares. Those that need a lease come before
// the one that revokes it.
func etcdRPCs(t *testing.T) []rpc {
	t.Helper()
	var out []rpc
	files := lockpb.Files()
	slices.SortFunc(files, func(a, b protoreflect.FileDescriptor) int { return strings.Compare(b.Path(), a.Path()) }) // Lock first
	for _, file := range append(files, pb.File_rpc_proto) {
		for i := range file.Services().Len() {
			s := file.Services().Get(i)
			for j := range s.Methods().Len() {
				out = append(out, describe(s, s.Methods().Get(j)))
			}
		}
	}
	if len(out) < 49 { // etcd 3.7 has 49: an empty list would prove nothing
		t.Fatalf("only %d RPCs found", len(out))
	}
	return out
}

func describe(s protoreflect.ServiceDescriptor, m protoreflect.MethodDescriptor) rpc {
	return rpc{
		name:   string(s.Name()) + "." + string(m.Name()),
		method: "/" + string(s.FullName()) + "/" + string(m.Name()),
		client: m.IsStreamingClient(), server: m.IsStreamingServer(),
	}
}

// aLease is the id of the lease that grantLease creates.
const aLease = 42

func grantLease(t *testing.T, conn *grpc.ClientConn) {
	t.Helper()
	_, err := pb.NewLeaseClient(conn).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: aLease, TTL: 60})
	must(t, err)
}

// makeRoot makes the user root, without whom Auth can't be enabled, and a role.
func makeRoot(t *testing.T, conn *grpc.ClientConn) {
	t.Helper()
	a := pb.NewAuthClient(conn)
	_, err := a.UserAdd(t.Context(), &pb.AuthUserAddRequest{Name: "root", Password: "root"})
	must(t, err)
	_, err = a.UserGrantRole(t.Context(), &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
	must(t, err)
	_, err = a.RoleAdd(t.Context(), &pb.AuthRoleAddRequest{Name: "role"})
	must(t, err)
}

// request returns the message for calling an RPC. RPCs that are not listed get an empty message.
func request(name string) any {
	switch name {
	case "KV.Range", "KV.RangeStream":
		return &pb.RangeRequest{Key: []byte("k")}
	case "KV.Put":
		return &pb.PutRequest{Key: []byte("k"), Value: []byte("v")}
	case "KV.DeleteRange":
		return &pb.DeleteRangeRequest{Key: []byte("k")}
	case "KV.Txn":
		return &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{
			RequestPut: &pb.PutRequest{Key: []byte("k"), Value: []byte("v")}}}}}
	case "KV.Compact":
		return &pb.CompactionRequest{Revision: 1}
	case "Lease.LeaseGrant":
		return &pb.LeaseGrantRequest{TTL: 60}
	case "Lease.LeaseRevoke":
		return &pb.LeaseRevokeRequest{ID: aLease}
	case "Lock.Lock":
		return &lockpb.LockRequest{Name: []byte("lock"), Lease: aLease}
	case "Lock.Unlock":
		return &lockpb.UnlockRequest{Key: []byte("lock/2a")}
	case "Election.Campaign":
		return &lockpb.CampaignRequest{Name: []byte("election"), Lease: aLease}
	case "Election.Proclaim", "Election.Resign": // both take a key that was never created
		return &lockpb.ProclaimRequest{Leader: &lockpb.LeaderKey{Key: []byte("other")}}
	case "Election.Leader", "Election.Observe":
		return &lockpb.LeaderRequest{Name: []byte("election")}
	case "Watch.Watch":
		return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}}
	case "Auth.Authenticate":
		return &pb.AuthenticateRequest{Name: "root", Password: "root"}
	case "Auth.UserAdd", "Auth.UserDelete", "Auth.RoleAdd", "Auth.RoleDelete": // the name is the first field of all these messages
		return &pb.AuthUserAddRequest{Name: "new"}
	case "Auth.UserGet", "Auth.UserChangePassword":
		return &pb.AuthUserGetRequest{Name: "root"}
	case "Auth.UserGrantRole", "Auth.UserRevokeRole":
		return &pb.AuthUserGrantRoleRequest{User: "root", Role: "role"}
	case "Auth.RoleGet":
		return &pb.AuthRoleGetRequest{Role: "role"}
	case "Auth.RoleGrantPermission":
		return &pb.AuthRoleGrantPermissionRequest{Name: "role", Perm: &authpb.Permission{Key: []byte("k")}}
	case "Auth.RoleRevokePermission":
		return &pb.AuthRoleRevokePermissionRequest{Role: "role", Key: []byte("k")}
	}
	return &emptypb.Empty{}
}

// call invokes r once and returns its error. For a stream, that is the error of the first response.
func (r rpc) call(ctx context.Context, conn *grpc.ClientConn) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if r.name == "Maintenance.MoveLeader" {
		return stay(ctx, conn)
	}
	if r.name == "Auth.Authenticate" { // there are no tokens while Auth is off
		a := pb.NewAuthClient(conn)
		if _, err := a.AuthEnable(ctx, &pb.AuthEnableRequest{}); err == nil {
			defer a.AuthDisable(ctx, &pb.AuthDisableRequest{})
		}
	}
	if !r.client && !r.server {
		return conn.Invoke(ctx, r.method, request(r.name), &emptypb.Empty{})
	}
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: r.client, ServerStreams: r.server}, r.method)
	if err != nil {
		return err
	}
	if err := stream.SendMsg(request(r.name)); err != nil && !errors.Is(err, io.EOF) {
		return err
	} // after EOF, Recv returns the call's status
	return stream.RecvMsg(&emptypb.Empty{})
}

// stay asks the only node to hand over to itself.
func stay(ctx context.Context, conn *grpc.ClientConn) error {
	m := pb.NewMaintenanceClient(conn)
	st, err := m.Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return err
	}
	_, err = m.MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: st.Header.MemberId})
	return err
}
