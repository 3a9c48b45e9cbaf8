package etcddiff

import (
	"context"
	"fmt"
	"regexp"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"pgregory.net/rapid"
)

// call is a request from a user whose password equals the user name. An empty name means unauthenticated.
type call struct {
	by string
	request
}

func (c call) String() string { return fmt.Sprintf("by %q: %T{%v}", c.by, c.request, c.request) }

var (
	genUser = pick("joe", "eve", "root")
	genRole = pick("r", "s", "t", "root")
	// genPermitted has one range per start key, because etcd may duplicate permissions that share one.
	genPermitted = pick([2]string{"a", "b"}, [2]string{"aa", ""}, [2]string{"b", "b0"}, [2]string{"b0", "\x00"}, [2]string{"c", "b"}, [2]string{"\x00", "a"}, [2]string{"b/1", ""})

	// genManagement generates requests that change or query users and roles.
	genManagement = rapid.Custom(func(t *rapid.T) request {
		user, role, on := genUser.Draw(t, "user"), genRole.Draw(t, "role"), genPermitted.Draw(t, "range")
		return pick[request](
			&pb.AuthRoleGrantPermissionRequest{Name: role, Perm: &authpb.Permission{Key: []byte(on[0]), RangeEnd: []byte(on[1]), PermType: authpb.Permission_Type(upTo(2).Draw(t, "type"))}},
			&pb.AuthRoleGrantPermissionRequest{Name: role, Perm: &authpb.Permission{Key: []byte(on[0]), RangeEnd: []byte(on[1]), PermType: authpb.Permission_READWRITE}},
			&pb.AuthUserGrantRoleRequest{User: user, Role: role},
			&pb.AuthUserGrantRoleRequest{User: user, Role: role},
			&pb.AuthRoleAddRequest{Name: role},
			&pb.AuthRoleRevokePermissionRequest{Role: role, Key: []byte(on[0]), RangeEnd: []byte(on[1])},
			&pb.AuthUserRevokeRoleRequest{Name: user, Role: role},
			&pb.AuthRoleDeleteRequest{Role: role},
			&pb.AuthUserChangePasswordRequest{Name: user, Password: user},
			&pb.AuthUserDeleteRequest{Name: user},
			&pb.AuthUserAddRequest{Name: user, Password: user},
			&pb.AuthUserGetRequest{Name: user}, &pb.AuthRoleGetRequest{Role: role},
			&pb.AuthUserListRequest{}, &pb.AuthRoleListRequest{}, &pb.AuthStatusRequest{},
			&pb.AuthDisableRequest{}, &pb.AuthEnableRequest{}, &pb.AuthEnableRequest{},
		).Draw(t, "change")
	})

	// genUse generates requests that are subject to permissions.
	genUse = pickOf(
		as(genUserRange), as(genUserRange), as(genUserPut), as(genUserPut), as(genUserDelete), as(genUserTxn), as(genUserTxn),
		as(rapid.Map(genUserRange, func(r *pb.RangeRequest) *pb.WatchCreateRequest {
			return &pb.WatchCreateRequest{Key: r.Key, RangeEnd: r.RangeEnd}
		})),
		rapid.Custom(func(t *rapid.T) request {
			id := genLease.Draw(t, "lease")
			return pick[request](
				&pb.LeaseGrantRequest{ID: id, TTL: 3600}, &pb.LeaseRevokeRequest{ID: id}, &pb.LeaseKeepAliveRequest{ID: id},
				&pb.LeaseTimeToLiveRequest{ID: id, Keys: true}, &pb.LeaseTimeToLiveRequest{ID: id}, &pb.LeaseLeasesRequest{},
				&pb.CompactionRequest{Revision: 1 << 40}, &pb.StatusRequest{}, &pb.HashKVRequest{}, &pb.DefragmentRequest{}, &pb.MemberListRequest{},
				&pb.AlarmRequest{}, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE},
			).Draw(t, "other")
		}),
	)
	genUserRange = rapid.Custom(func(t *rapid.T) *pb.RangeRequest {
		r := &pb.RangeRequest{Key: genKey.Draw(t, "key"), Serializable: genBool.Draw(t, "serializable")}
		r.RangeEnd = genRangeEnd(t, r.Key)
		return r
	})
	genUserPut = rapid.Custom(func(t *rapid.T) *pb.PutRequest {
		return &pb.PutRequest{Key: genKey.Draw(t, "key"), PrevKv: genBool.Draw(t, "prev_kv"), Lease: pickOf(rapid.Just[int64](0), genLease).Draw(t, "lease")}
	})
	genUserDelete = rapid.Custom(func(t *rapid.T) *pb.DeleteRangeRequest {
		r := &pb.DeleteRangeRequest{Key: genKey.Draw(t, "key"), PrevKv: genBool.Draw(t, "prev_kv")}
		r.RangeEnd = genRangeEnd(t, r.Key)
		return r
	})
	genUserTxn = rapid.Custom(func(t *rapid.T) *pb.TxnRequest {
		r := &pb.TxnRequest{Compare: []*pb.Compare{{Key: genKey.Draw(t, "compared"), Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{}}}}
		put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: genUserPut.Draw(t, "put")}}
		get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: genUserRange.Draw(t, "get")}}
		inner := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{put}}}}
		r.Success, r.Failure = pick([]*pb.RequestOp{put}, []*pb.RequestOp{get}, []*pb.RequestOp{inner}, nil).Draw(t, "success"), pick([]*pb.RequestOp{get}, nil).Draw(t, "failure")
		return r
	})

	genCalls = rapid.SliceOfN(pickOf(
		rapid.Map(genManagement, func(r request) call { return call{"root", r} }),
		rapid.Custom(func(t *rapid.T) call {
			return call{pick("joe", "eve", "").Draw(t, "by"), genManagement.Draw(t, "request")}
		}),
		rapid.Custom(func(t *rapid.T) call {
			return call{pick("joe", "joe", "eve", "root", "").Draw(t, "by"), genUse.Draw(t, "request")}
		}),
		rapid.Custom(func(t *rapid.T) call { return call{"joe", genUse.Draw(t, "request")} }),
	), 10, 60)
)

// TestSameUsers compares authorization decisions and errors. Each case starts with auth enabled and three users: root
// with the role root, joe with the role r, and eve.
func TestSameUsers(t *testing.T) {
	if testing.Short() {
		t.Skip("each case hashes passwords")
	}
	t.Parallel()
	p := &pairs{t: t, flags: []string{"-like-etcd"}}
	defer p.discard()
	rapid.Check(t, func(rt *rapid.T) {
		calls := genCalls.Draw(rt, "calls")
		s, err := p.get(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s.etcd.leases, s.subject.leases = nil, nil
		u := &userSession{s: s, tokens: [2]map[string]string{{}, {}}}
		if err := u.begin(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, c := range calls {
			if err := u.call(t.Context(), c); err != nil {
				rt.Logf("the case:")
				for _, c := range calls {
					rt.Logf("  %v", c)
				}
				rt.Logf("%v", err)
				rt.Fatal("the servers differ")
			}
		}
	})
}

// userSession has the tokens that users have at both servers.
type userSession struct {
	s      *session
	tokens [2]map[string]string
}

// begin resets both servers to the initial state of a case.
func (u *userSession) begin(ctx context.Context) error {
	for i, side := range []*side{&u.s.etcd, &u.s.subject} {
		do := func(req request) (fmt.Stringer, error) { return side.sendAs(ctx, "", req) }
		if _, err := do(&pb.AuthDisableRequest{}); err != nil { // auth is enabled; root can disable it unless the case changed that user
			token, err := side.token(ctx, "root")
			if err != nil {
				return err
			}
			if _, err := side.sendAs(ctx, token, &pb.AuthDisableRequest{}); err != nil {
				return err
			}
		}
		for _, name := range []string{"r", "s", "t", "root"} {
			_, _ = do(&pb.AuthRoleDeleteRequest{Role: name})
		}
		for _, name := range []string{"root", "joe", "eve"} {
			there, err := pb.NewAuthClient(side.conn).UserGet(ctx, &pb.AuthUserGetRequest{Name: name})
			if err != nil { // otherwise keep the user, because hashing a password is slow
				_, err = do(&pb.AuthUserAddRequest{Name: name, Password: name})
			}
			for _, role := range there.GetRoles() {
				_, err = do(&pb.AuthUserRevokeRoleRequest{Name: name, Role: role})
			}
			if err != nil {
				return err
			}
		}
		for _, id := range leaseIDs {
			_, _ = do(&pb.LeaseRevokeRequest{ID: id})
		}
		for _, req := range []request{
			&pb.DeleteRangeRequest{Key: everything.Key, RangeEnd: everything.RangeEnd},
			&pb.AuthRoleAddRequest{Name: "r"}, &pb.AuthUserGrantRoleRequest{User: "joe", Role: "r"}, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"},
			&pb.AuthEnableRequest{},
		} {
			if _, err := do(req); err != nil {
				return fmt.Errorf("%T: %w", req, err)
			}
		}
		u.tokens[i] = map[string]string{}
	}
	return nil
}

// call sends a request to both servers and compares the responses, ignoring revisions.
func (u *userSession) call(ctx context.Context, c call) error {
	var said [2]string
	for i, side := range []*side{&u.s.etcd, &u.s.subject} {
		token := u.tokens[i][c.by]
		if c.by != "" && token == "" {
			var err error
			if token, err = side.token(ctx, c.by); err != nil {
				said[i] = "authenticate: " + side.text(nil, err)
				if status.Convert(err).Message() != rpctypes.ErrorDesc(rpctypes.ErrGRPCAuthNotEnabled) {
					continue
				}
			}
			u.tokens[i][c.by] = token
		}
		resp, err := side.sendAs(ctx, token, c.request)
		if rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCInvalidAuthToken) {
			delete(u.tokens[i], c.by)
		}
		said[i] += timelessText(side, resp, err)
	}
	return same(c, said[0], said[1])
}

func timelessText(s *side, resp fmt.Stringer, err error) string {
	if err != nil {
		return s.text(nil, err)
	}
	switch r := resp.(type) {
	case *pb.StatusResponse, *pb.HashKVResponse, *pb.DefragmentResponse, *pb.MemberListResponse, *pb.AlarmResponse, *pb.LeaseLeasesResponse:
		return "ok"
	case *pb.WatchResponse:
		return fmt.Sprintf("canceled %t: %s", r.Canceled, r.CancelReason)
	case *pb.LeaseTimeToLiveResponse:
		r.TTL = min(r.TTL, 1)
	}
	return timed.ReplaceAllString(s.text(resp, nil), "")
}

// timed matches headers and key revisions.
var timed = regexp.MustCompile(`header:\{[^}]*\} *|(create|mod)_revision:\d+ *`)

func (s *side) token(ctx context.Context, user string) (string, error) {
	resp, err := pb.NewAuthClient(s.conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: user, Password: user})
	return resp.GetToken(), err
}

// sendAs sends a request with a token, or without one.
func (s *side) sendAs(ctx context.Context, token string, req request) (fmt.Stringer, error) {
	if token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
	}
	auth, maintenance := pb.NewAuthClient(s.conn), pb.NewMaintenanceClient(s.conn)
	switch r := req.(type) {
	case *pb.AuthEnableRequest:
		return auth.AuthEnable(ctx, r)
	case *pb.AuthDisableRequest:
		return auth.AuthDisable(ctx, r)
	case *pb.AuthStatusRequest:
		return auth.AuthStatus(ctx, r)
	case *pb.AuthUserAddRequest:
		return auth.UserAdd(ctx, r)
	case *pb.AuthUserGetRequest:
		return auth.UserGet(ctx, r)
	case *pb.AuthUserListRequest:
		return auth.UserList(ctx, r)
	case *pb.AuthUserDeleteRequest:
		return auth.UserDelete(ctx, r)
	case *pb.AuthUserChangePasswordRequest:
		return auth.UserChangePassword(ctx, r)
	case *pb.AuthUserGrantRoleRequest:
		return auth.UserGrantRole(ctx, r)
	case *pb.AuthUserRevokeRoleRequest:
		return auth.UserRevokeRole(ctx, r)
	case *pb.AuthRoleAddRequest:
		return auth.RoleAdd(ctx, r)
	case *pb.AuthRoleGetRequest:
		return auth.RoleGet(ctx, r)
	case *pb.AuthRoleListRequest:
		return auth.RoleList(ctx, r)
	case *pb.AuthRoleDeleteRequest:
		return auth.RoleDelete(ctx, r)
	case *pb.AuthRoleGrantPermissionRequest:
		return auth.RoleGrantPermission(ctx, r)
	case *pb.AuthRoleRevokePermissionRequest:
		return auth.RoleRevokePermission(ctx, r)
	case *pb.StatusRequest:
		return maintenance.Status(ctx, r)
	case *pb.HashKVRequest:
		return maintenance.HashKV(ctx, r)
	case *pb.DefragmentRequest:
		return maintenance.Defragment(ctx, r)
	case *pb.AlarmRequest:
		return maintenance.Alarm(ctx, r)
	case *pb.MemberListRequest:
		return pb.NewClusterClient(s.conn).MemberList(ctx, r)
	case *pb.WatchCreateRequest:
		return s.firstOfWatch(ctx, r)
	}
	return s.send(ctx, req)
}

// firstOfWatch creates a watch and returns its first response.
func (s *side) firstOfWatch(ctx context.Context, r *pb.WatchCreateRequest) (fmt.Stringer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.Watch.Watch(ctx)
	if err == nil {
		err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}})
	}
	if err != nil {
		return nil, err
	}
	return stream.Recv()
}
