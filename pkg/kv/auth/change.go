package auth

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/record"
)

// change collects the records that a request writes to a State. They have no revision yet.
type change struct {
	*State
	records []record.Record
}

// Change returns the records that apply the single request in r, or none if it changes nothing. It fails with etcd's
// errors.
func (s *State) Change(r *pb.InternalRaftRequest) ([]record.Record, error) {
	c := &change{State: s}
	var err error
	switch {
	case r.AuthEnable != nil:
		return c.enable()
	case r.AuthDisable != nil:
		if !s.head.Enabled {
			return nil, nil
		}
		return c.end(head{}), nil
	case r.AuthUserAdd != nil:
		err = c.addUser(r.AuthUserAdd)
	case r.AuthUserDelete != nil:
		err = c.deleteUser(r.AuthUserDelete.Name)
	case r.AuthUserChangePassword != nil:
		err = c.changePassword(r.AuthUserChangePassword)
	case r.AuthUserGrantRole != nil:
		err = c.grantRole(r.AuthUserGrantRole.User, r.AuthUserGrantRole.Role)
	case r.AuthUserRevokeRole != nil:
		err = c.revokeRole(r.AuthUserRevokeRole.Name, r.AuthUserRevokeRole.Role)
	case r.AuthRoleAdd != nil:
		err = c.addRole(r.AuthRoleAdd.Name)
	case r.AuthRoleDelete != nil:
		err = c.deleteRole(r.AuthRoleDelete.Role)
	case r.AuthRoleGrantPermission != nil:
		err = c.grantPermission(r.AuthRoleGrantPermission)
	case r.AuthRoleRevokePermission != nil:
		err = c.revokePermission(r.AuthRoleRevokePermission)
	default:
		err = status.Error(codes.Unimplemented, "netsy: this version doesn't support the requested change of users and roles")
	}
	if err != nil || len(c.records) == 0 {
		return nil, err
	}
	return c.end(s.head), nil
}

// end appends the head record with the next auth revision, and returns all records.
func (c *change) end(h head) []record.Record {
	h.Revision = c.head.Revision + 1
	c.setHead(h)
	return c.records
}

func (c *change) setHead(h head) {
	value, err := json.Marshal(h)
	if err != nil {
		panic(err) // can't fail for a bool, a number and bytes
	}
	c.put(record.AuthKey, value)
}

func (c *change) put(key string, value []byte) {
	was, there := c.rows[key]
	c.records = append(c.records, record.Record{
		Key: []byte(key), Value: value, Created: !there, CreateRevision: was.CreateRevision, PrevRevision: was.ModRevision, Version: was.Version + 1,
	})
}

func (c *change) delete(key string) {
	was := c.rows[key]
	c.records = append(c.records, record.Record{Key: []byte(key), Deleted: true, CreateRevision: was.CreateRevision, PrevRevision: was.ModRevision})
}

func (c *change) putUser(u *authpb.User) error {
	b, err := EncodeUser(u)
	c.put(usersPrefix+string(u.Name), b)
	return err
}

func (c *change) putRole(r *authpb.Role) error {
	b, err := proto.Marshal(r)
	c.put(rolesPrefix+string(r.Name), b)
	return err
}

// enable turns Auth on. As in etcd, that doesn't increment the auth revision.
func (c *change) enable() ([]record.Record, error) {
	switch root := c.users[Root]; {
	case c.head.Enabled:
		return nil, nil
	case root == nil:
		return nil, rpctypes.ErrGRPCRootUserNotExist
	case !slices.Contains(root.Roles, Root):
		return nil, rpctypes.ErrGRPCRootRoleNotExist
	}
	c.setHead(head{Enabled: true, Revision: c.head.Revision, EnabledAt: c.head.Revision})
	return c.records, nil
}

func (c *change) addUser(r *pb.AuthUserAddRequest) error {
	switch {
	case r.Name == "":
		return rpctypes.ErrGRPCUserEmpty
	case c.users[r.Name] != nil:
		return rpctypes.ErrGRPCUserAlreadyExist
	}
	if err := checkName(r.Name); err != nil {
		return err
	}
	u := &authpb.User{Name: []byte(r.Name), Options: &authpb.UserAddOptions{NoPassword: NoPassword(r.Options)}}
	if !u.Options.NoPassword {
		var err error
		if u.Password, err = decodeHash(r.HashedPassword); err != nil {
			return err
		}
	}
	return c.putUser(u)
}

func decodeHash(s string) ([]byte, error) {
	b, err := base64.StdEncoding.DecodeString(s)
	if err != nil {
		return nil, errNoPassword
	}
	return b, nil
}

func (c *change) deleteUser(name string) error {
	switch {
	case c.head.Enabled && name == Root:
		return rpctypes.ErrGRPCInvalidAuthMgmt
	case c.users[name] == nil:
		return rpctypes.ErrGRPCUserNotFound
	}
	c.delete(usersPrefix + name)
	return nil
}

func (c *change) changePassword(r *pb.AuthUserChangePasswordRequest) error {
	was := c.users[r.Name]
	if was == nil {
		return rpctypes.ErrGRPCUserNotFound
	}
	u := &authpb.User{Name: was.Name, Roles: was.Roles, Options: was.Options}
	if !NoPassword(was.Options) {
		var err error
		if u.Password, err = decodeHash(r.HashedPassword); err != nil {
			return err
		}
	}
	return c.putUser(u)
}

func (c *change) grantRole(user, role string) error {
	u := c.users[user]
	switch {
	case u == nil:
		return rpctypes.ErrGRPCUserNotFound
	case role != Root && c.roles[role] == nil:
		return rpctypes.ErrGRPCRoleNotFound
	case slices.Contains(u.Roles, role):
		return nil
	}
	return c.setRoles(u, append(slices.Clone(u.Roles), role))
}

func (c *change) revokeRole(user, role string) error {
	u := c.users[user]
	switch {
	case c.head.Enabled && user == Root && role == Root:
		return rpctypes.ErrGRPCInvalidAuthMgmt
	case u == nil:
		return rpctypes.ErrGRPCUserNotFound
	case !slices.Contains(u.Roles, role):
		return rpctypes.ErrGRPCRoleNotGranted
	}
	return c.setRoles(u, without(u.Roles, role))
}

func without(roles []string, role string) []string {
	return slices.DeleteFunc(slices.Clone(roles), func(r string) bool { return r == role })
}

func (c *change) setRoles(u *authpb.User, roles []string) error {
	slices.Sort(roles)
	return c.putUser(&authpb.User{Name: u.Name, Password: u.Password, Options: u.Options, Roles: roles})
}

func (c *change) addRole(name string) error {
	switch {
	case name == "":
		return rpctypes.ErrGRPCRoleEmpty
	case c.roles[name] != nil:
		return rpctypes.ErrGRPCRoleAlreadyExist
	}
	if err := checkName(name); err != nil {
		return err
	}
	return c.putRole(&authpb.Role{Name: []byte(name)})
}

// deleteRole deletes a role and its quota, and revokes it from all users.
func (c *change) deleteRole(name string) error {
	switch {
	case c.head.Enabled && name == Root:
		return rpctypes.ErrGRPCInvalidAuthMgmt
	case c.roles[name] == nil:
		return rpctypes.ErrGRPCRoleNotFound
	}
	c.delete(rolesPrefix + name)
	if c.quotas[name] != (Quota{}) {
		c.delete(quotasPrefix + name)
	}
	for _, user := range c.Users() {
		if u := c.users[user]; slices.Contains(u.Roles, name) {
			if err := c.setRoles(u, without(u.Roles, name)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *change) grantPermission(r *pb.AuthRoleGrantPermissionRequest) error {
	switch {
	case r.Perm == nil:
		return rpctypes.ErrGRPCPermissionNotGiven
	case !validRange(r.Perm.Key, r.Perm.RangeEnd):
		return rpctypes.ErrGRPCInvalidAuthMgmt
	case c.roles[r.Name] == nil:
		return rpctypes.ErrGRPCRoleNotFound
	}
	permissions := append(others(c.roles[r.Name], r.Perm.Key, r.Perm.RangeEnd), r.Perm)
	slices.SortStableFunc(permissions, func(a, b *authpb.Permission) int {
		return cmp.Or(bytes.Compare(a.Key, b.Key), bytes.Compare(a.RangeEnd, b.RangeEnd))
	})
	return c.putRole(&authpb.Role{Name: []byte(r.Name), KeyPermission: permissions})
}

func (c *change) revokePermission(r *pb.AuthRoleRevokePermissionRequest) error {
	role := c.roles[r.Role]
	if role == nil {
		return rpctypes.ErrGRPCRoleNotFound
	}
	left := others(role, r.Key, r.RangeEnd)
	if len(left) == len(role.KeyPermission) {
		return rpctypes.ErrGRPCPermissionNotGranted
	}
	return c.putRole(&authpb.Role{Name: role.Name, KeyPermission: left})
}

// others returns the role's permissions except the one on the given range.
func others(r *authpb.Role, key, end []byte) []*authpb.Permission {
	return slices.DeleteFunc(slices.Clone(r.KeyPermission), func(p *authpb.Permission) bool {
		return bytes.Equal(p.Key, key) && bytes.Equal(p.RangeEnd, end)
	})
}

// About returns the user and the role that a request refers to. Either may be empty.
func About(r *pb.InternalRaftRequest) (user, role string) {
	user = r.AuthUserAdd.GetName() + r.AuthUserDelete.GetName() + r.AuthUserChangePassword.GetName() + r.AuthUserGrantRole.GetUser() + r.AuthUserRevokeRole.GetName()
	role = r.AuthUserGrantRole.GetRole() + r.AuthUserRevokeRole.GetRole() + r.AuthRoleAdd.GetName() + r.AuthRoleDelete.GetRole() +
		r.AuthRoleGrantPermission.GetName() + r.AuthRoleRevokePermission.GetRole()
	return user, role
}
