package etcdapi

import (
	"cmp"
	"context"
	"encoding/base64"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/crypto/bcrypt"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

// Logins holds the equivalents of etcd's --bcrypt-cost and --auth-token-ttl. Zero means the default.
type Logins struct {
	BcryptCost int
	TokenTTL   time.Duration // time from a token's last use to its expiry, in whole seconds
}

func (l Logins) tokenTTL() time.Duration { return cmp.Or(l.TokenTTL, auth.TokenTTL) }

// authServer serves etcd's Auth service, in the etcd profile. Reads are linearizable, and changes go to the Primary.
type authServer struct{ *Server }

func (s *authServer) change(ctx context.Context, rpc string, r *pb.InternalRaftRequest) (*pb.ResponseHeader, error) {
	if err := s.only(ProfileEtcd, rpc); err != nil {
		return nil, err
	}
	if err := s.o.Limits.checkSize(r); err != nil {
		return nil, err
	}
	rev, err := s.propose(ctx, func(ctx context.Context, p Primary) (record.Revision, error) { return p.Administer(ctx, r) })
	if err != nil {
		return nil, toStatus(ctx, err)
	}
	s.log(ctx, rpc, r)
	return s.header(rev), nil
}

// log records a change of users or roles, and the caller who made it.
func (s *authServer) log(ctx context.Context, rpc string, r *pb.InternalRaftRequest) {
	by := accessTo(s.o.Backend.Store().Snapshot(), s.caller(ctx)).User()
	if id, ok := identity.FromContext(ctx); ok && by == "" {
		by = id.String()
	}
	user, role := auth.About(r)
	s.o.Logger.Info("users or roles were changed", "event", logevent.UsersChanged, "change", rpc, "user", user, "role", role, "by", by)
}

func (s *authServer) read(ctx context.Context, rpc string) (*keyspace.Snapshot, *pb.ResponseHeader, error) {
	if err := s.only(ProfileEtcd, rpc); err != nil {
		return nil, nil, err
	}
	sn, err := s.snapshot(ctx, false)
	if err != nil {
		return nil, nil, toStatus(ctx, err)
	}
	return sn, s.header(sn.Revision()), nil
}

func (s *authServer) AuthEnable(ctx context.Context, r *pb.AuthEnableRequest) (*pb.AuthEnableResponse, error) {
	h, err := s.change(ctx, "AuthEnable", &pb.InternalRaftRequest{AuthEnable: r})
	return answered(&pb.AuthEnableResponse{Header: h}, err)
}

func (s *authServer) AuthDisable(ctx context.Context, r *pb.AuthDisableRequest) (*pb.AuthDisableResponse, error) {
	h, err := s.change(ctx, "AuthDisable", &pb.InternalRaftRequest{AuthDisable: r})
	return answered(&pb.AuthDisableResponse{Header: h}, err)
}

func (s *authServer) AuthStatus(ctx context.Context, _ *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	sn, h, err := s.read(ctx, "AuthStatus")
	if err != nil {
		return nil, err
	}
	return &pb.AuthStatusResponse{Header: h, Enabled: sn.Auth().Enabled(), AuthRevision: sn.Auth().Revision()}, nil
}

// Authenticate checks a password and issues a token.
func (s *authServer) Authenticate(ctx context.Context, r *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	sn, h, err := s.read(ctx, "Authenticate")
	if err != nil {
		return nil, err
	}
	if err := sn.Auth().CheckPassword(r.Name, r.Password); err != nil {
		return nil, err
	}
	token, err := s.issueToken(ctx, sn.Auth(), r.Name)
	if err != nil {
		return nil, toStatus(ctx, err)
	}
	return &pb.AuthenticateResponse{Header: h, Token: token}, nil
}

// UserAdd creates a user. The plaintext password never leaves this node.
func (s *authServer) UserAdd(ctx context.Context, r *pb.AuthUserAddRequest) (*pb.AuthUserAddResponse, error) {
	hashed := &pb.AuthUserAddRequest{Name: r.Name, Options: r.Options}
	if !auth.NoPassword(r.Options) {
		var err error
		if hashed.HashedPassword, err = s.o.Logins.hash(r.Password); err != nil {
			return nil, toStatus(ctx, err)
		}
	}
	h, err := s.change(ctx, "UserAdd", &pb.InternalRaftRequest{AuthUserAdd: hashed})
	return answered(&pb.AuthUserAddResponse{Header: h}, err)
}

// UserChangePassword changes a password. An empty one disables password login for the user.
func (s *authServer) UserChangePassword(ctx context.Context, r *pb.AuthUserChangePasswordRequest) (*pb.AuthUserChangePasswordResponse, error) {
	hashed := &pb.AuthUserChangePasswordRequest{Name: r.Name, HashedPassword: r.HashedPassword}
	if r.Password != "" {
		var err error
		if hashed.HashedPassword, err = s.o.Logins.hash(r.Password); err != nil {
			return nil, toStatus(ctx, err)
		}
	}
	h, err := s.change(ctx, "UserChangePassword", &pb.InternalRaftRequest{AuthUserChangePassword: hashed})
	return answered(&pb.AuthUserChangePasswordResponse{Header: h}, err)
}

// hash hashes a password as etcd does: with bcrypt, encoded in base64.
func (l Logins) hash(password string) (string, error) {
	b, err := bcrypt.GenerateFromPassword([]byte(password), cmp.Or(l.BcryptCost, bcrypt.DefaultCost))
	return base64.StdEncoding.EncodeToString(b), err
}

// UserGet returns a user's roles. The caller must be that user, or have root access.
func (s *authServer) UserGet(ctx context.Context, r *pb.AuthUserGetRequest) (*pb.AuthUserGetResponse, error) {
	sn, h, err := s.read(ctx, "UserGet")
	if err != nil {
		return nil, err
	}
	if a := accessTo(sn, s.caller(ctx)); !a.Is(r.Name) {
		if err := a.Root(); err != nil {
			return nil, err
		}
	}
	u := sn.Auth().User(r.Name)
	if u == nil {
		return nil, rpctypes.ErrGRPCUserNotFound
	}
	return &pb.AuthUserGetResponse{Header: h, Roles: u.Roles}, nil
}

func (s *authServer) UserList(ctx context.Context, _ *pb.AuthUserListRequest) (*pb.AuthUserListResponse, error) {
	sn, h, err := s.read(ctx, "UserList")
	if err != nil {
		return nil, err
	}
	return &pb.AuthUserListResponse{Header: h, Users: sn.Auth().Users()}, nil
}

func (s *authServer) UserDelete(ctx context.Context, r *pb.AuthUserDeleteRequest) (*pb.AuthUserDeleteResponse, error) {
	h, err := s.change(ctx, "UserDelete", &pb.InternalRaftRequest{AuthUserDelete: r})
	return answered(&pb.AuthUserDeleteResponse{Header: h}, err)
}

func (s *authServer) UserGrantRole(ctx context.Context, r *pb.AuthUserGrantRoleRequest) (*pb.AuthUserGrantRoleResponse, error) {
	h, err := s.change(ctx, "UserGrantRole", &pb.InternalRaftRequest{AuthUserGrantRole: r})
	return answered(&pb.AuthUserGrantRoleResponse{Header: h}, err)
}

func (s *authServer) UserRevokeRole(ctx context.Context, r *pb.AuthUserRevokeRoleRequest) (*pb.AuthUserRevokeRoleResponse, error) {
	h, err := s.change(ctx, "UserRevokeRole", &pb.InternalRaftRequest{AuthUserRevokeRole: r})
	return answered(&pb.AuthUserRevokeRoleResponse{Header: h}, err)
}

func (s *authServer) RoleAdd(ctx context.Context, r *pb.AuthRoleAddRequest) (*pb.AuthRoleAddResponse, error) {
	h, err := s.change(ctx, "RoleAdd", &pb.InternalRaftRequest{AuthRoleAdd: r})
	return answered(&pb.AuthRoleAddResponse{Header: h}, err)
}

// everything is the permission that etcd reports for the root role.
var everything = []*authpb.Permission{{PermType: authpb.Permission_READWRITE, Key: []byte{}, RangeEnd: []byte{0}}}

// RoleGet returns a role's permissions. The caller must have that role, or root access.
func (s *authServer) RoleGet(ctx context.Context, r *pb.AuthRoleGetRequest) (*pb.AuthRoleGetResponse, error) {
	sn, h, err := s.read(ctx, "RoleGet")
	if err != nil {
		return nil, err
	}
	if a := accessTo(sn, s.caller(ctx)); !a.Has(r.Role) {
		if err := a.Root(); err != nil {
			return nil, err
		}
	}
	role := sn.Auth().Role(r.Role)
	switch {
	case role == nil:
		return nil, rpctypes.ErrGRPCRoleNotFound
	case r.Role == auth.Root:
		return &pb.AuthRoleGetResponse{Header: h, Perm: everything}, nil
	}
	return &pb.AuthRoleGetResponse{Header: h, Perm: role.KeyPermission}, nil
}

func (s *authServer) RoleList(ctx context.Context, _ *pb.AuthRoleListRequest) (*pb.AuthRoleListResponse, error) {
	sn, h, err := s.read(ctx, "RoleList")
	if err != nil {
		return nil, err
	}
	return &pb.AuthRoleListResponse{Header: h, Roles: sn.Auth().Roles()}, nil
}

func (s *authServer) RoleDelete(ctx context.Context, r *pb.AuthRoleDeleteRequest) (*pb.AuthRoleDeleteResponse, error) {
	h, err := s.change(ctx, "RoleDelete", &pb.InternalRaftRequest{AuthRoleDelete: r})
	return answered(&pb.AuthRoleDeleteResponse{Header: h}, err)
}

func (s *authServer) RoleGrantPermission(ctx context.Context, r *pb.AuthRoleGrantPermissionRequest) (*pb.AuthRoleGrantPermissionResponse, error) {
	h, err := s.change(ctx, "RoleGrantPermission", &pb.InternalRaftRequest{AuthRoleGrantPermission: r})
	return answered(&pb.AuthRoleGrantPermissionResponse{Header: h}, err)
}

func (s *authServer) RoleRevokePermission(ctx context.Context, r *pb.AuthRoleRevokePermissionRequest) (*pb.AuthRoleRevokePermissionResponse, error) {
	h, err := s.change(ctx, "RoleRevokePermission", &pb.InternalRaftRequest{AuthRoleRevokePermission: r})
	return answered(&pb.AuthRoleRevokePermissionResponse{Header: h}, err)
}

func answered[T any](resp *T, err error) (*T, error) {
	if err != nil {
		return nil, err
	}
	return resp, nil
}
