package main

import (
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// authOperations come last, because those of the tenant leave Auth on.
var authOperations = slices.Concat(
	inTurns(1000, roleLife, "RoleAdd", "RoleGrantPermission", "RoleGet", "RoleList", "RoleRevokePermission", "RoleDelete"),
	inTurns(1000, userLife, "UserAdd", "UserGrantRole", "UserGet", "UserList", "UserRevokeRole", "UserDelete"),
	[]operation{
		{"UserChangePassword", func(s *session) {
			s.root()
			s.repeat(s.scale, func(int) {
				call(s, s.auth.UserChangePassword, &pb.AuthUserChangePasswordRequest{Name: "root", Password: password})
			})
		}},
		{"AuthStatus", polls(func(s *session) bool { return !call(s, s.auth.AuthStatus, &pb.AuthStatusRequest{}).GetEnabled() })},
		{"AuthEnable with many permissions", func(s *session) { s.tenant(); s.timed(s.enableAuth); s.login("root"); s.disableAuth() }},
		{"AuthDisable with many permissions", func(s *session) { s.tenant(); s.enableAuth(); s.login("root"); s.timed(s.disableAuth) }},
		{"Authenticate with many permissions", as("root", func(s *session) { s.repeat(s.scale, func(int) { s.login(tenant) }) })},
		{"RoleGet with many permissions", as("root", func(s *session) {
			s.repeat(10, func(int) {
				s.want("permissions", len(call(s, s.auth.RoleGet, &pb.AuthRoleGetRequest{Role: tenant}).GetPerm()), s.shards())
			})
		})},
		{"RoleGrantPermission with many permissions", as("root", func(s *session) {
			s.repeat(10, func(int) { call(s, s.auth.RoleGrantPermission, grantOf(tenant, s.anyShard())) })
		})},
		{"Put with many permissions", as(tenant, func(s *session) {
			s.putEach(several(s.part(200), func() []byte { return s.newKeys(s.anyShard(), 1)[0] }), &pb.PutRequest{})
		})},
		{"Range gets with many permissions", as(tenant, func(s *session) {
			s.gets(keysOf(s.write(s.puts(s.newKeys(s.anyShard(), 10)))), &pb.RangeRequest{})
		})},
		{"Txn across many permissions", as(tenant, countsAcrossShards)},
		{"Watch across many permissions", as(tenant, watchesAcrossShards)},
	},
)

const tenant, password = "tenant", "bench"

func grantOf(role string, in span) *pb.AuthRoleGrantPermissionRequest {
	return &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: in.key, RangeEnd: in.end}}
}

func roleLife(s *session) []func() {
	role, in := s.name(), s.scratch()
	return []func(){
		func() { call(s, s.auth.RoleAdd, &pb.AuthRoleAddRequest{Name: role}) },
		func() { call(s, s.auth.RoleGrantPermission, grantOf(role, in)) },
		func() {
			s.want("permissions", len(call(s, s.auth.RoleGet, &pb.AuthRoleGetRequest{Role: role}).GetPerm()), 1)
		},
		func() {
			s.want("the role is listed", slices.Contains(call(s, s.auth.RoleList, &pb.AuthRoleListRequest{}).GetRoles(), role), true)
		},
		func() {
			call(s, s.auth.RoleRevokePermission, &pb.AuthRoleRevokePermissionRequest{Role: role, Key: in.key, RangeEnd: in.end})
		},
		func() { call(s, s.auth.RoleDelete, &pb.AuthRoleDeleteRequest{Role: role}) },
	}
}

// userLife has no password, whose hash would hide all other costs.
func userLife(s *session) []func() {
	user, role := s.name(), s.root()
	return []func(){
		func() {
			call(s, s.auth.UserAdd, &pb.AuthUserAddRequest{Name: user, Options: &authpb.UserAddOptions{NoPassword: true}})
		},
		func() { call(s, s.auth.UserGrantRole, &pb.AuthUserGrantRoleRequest{User: user, Role: role}) },
		func() {
			s.want("roles", len(call(s, s.auth.UserGet, &pb.AuthUserGetRequest{Name: user}).GetRoles()), 1)
		},
		func() {
			s.want("the user is listed", slices.Contains(call(s, s.auth.UserList, &pb.AuthUserListRequest{}).GetUsers(), user), true)
		},
		func() { call(s, s.auth.UserRevokeRole, &pb.AuthUserRevokeRoleRequest{Name: user, Role: role}) },
		func() { call(s, s.auth.UserDelete, &pb.AuthUserDeleteRequest{Name: user}) },
	}
}

// account makes a user and a role of the same name.
func (s *session) account(name string, shards int) string {
	return fixture(s, "account "+name, func() string {
		call(s, s.auth.RoleAdd, &pb.AuthRoleAddRequest{Name: name})
		callAll(s, s.auth.RoleGrantPermission, mapped(s.rand.Perm(shards), func(i int) *pb.AuthRoleGrantPermissionRequest { return grantOf(name, shardsFrom(i, i+1)) }))
		call(s, s.auth.UserAdd, &pb.AuthUserAddRequest{Name: name, Password: password})
		call(s, s.auth.UserGrantRole, &pb.AuthUserGrantRoleRequest{User: name, Role: name})
		return name
	})
}

func (s *session) root() string { return s.account("root", 0) }

// tenant makes a user with one permission for each of many adjoining shards.
func (s *session) tenant() {
	s.root()
	s.account(tenant, s.shards())
}

func (s *session) shards() int { return s.part(20) }

func shardsFrom(first, end int) span {
	return span{fmt.Appendf(nil, "/shards/%07d", first), fmt.Appendf(nil, "/shards/%07d", end)}
}

func (s *session) anyShard() span {
	i := s.rand.IntN(s.shards())
	return shardsFrom(i, i+1)
}

func (s *session) enableAuth() { call(s, s.auth.AuthEnable, &pb.AuthEnableRequest{}) }

func (s *session) disableAuth() {
	call(s, s.auth.AuthDisable, &pb.AuthDisableRequest{})
	s.token = ""
}

func (s *session) login(user string) string {
	s.token = ""
	s.token = call(s, s.auth.Authenticate, &pb.AuthenticateRequest{Name: user, Password: password}).GetToken()
	return s.token
}

// as runs an operation under a user, with Auth on.
func as(user string, do func(*session)) func(*session) {
	return func(s *session) {
		fixture(s, "Auth is on", func() bool { s.tenant(); s.enableAuth(); return true })
		s.token = fixture(s, "token of "+user, func() string { return s.login(user) })
		do(s)
	}
}

func countsAcrossShards(s *session) {
	all, key := shardsFrom(0, s.shards()), s.newKeys(s.anyShard(), 1)[0]
	counts := slices.Repeat([]*pb.RequestOp{reading(&pb.RangeRequest{Key: all.key, RangeEnd: all.end, CountOnly: true})}, 20)
	s.timed(func() {
		resp := call(s, s.kv.Txn, &pb.TxnRequest{Success: append(counts, put(key, s.value()))})
		s.want("responses", len(resp.GetResponses()), len(counts)+1)
	})
}

func watchesAcrossShards(s *session) {
	all := shardsFrom(0, s.shards())
	s.timed(func() {
		w := s.startWatches(several(20, func() *pb.WatchCreateRequest { return &pb.WatchCreateRequest{Key: all.key, RangeEnd: all.end} })...)
		events := s.commit(s.puts(s.newKeys(s.anyShard(), 1)))
		w.expect(func(int) []*mvccpb.Event { return events })
	})
}
