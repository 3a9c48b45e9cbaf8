package auth

import (
	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// rolesField is the number of authpb.User's Roles. etcd before 3.7 accepts role names that aren't UTF-8, so an imported
// history may have some. The protobuf library refuses such strings, and no node could load that history. So this file
// encodes and decodes that one field itself.
const rolesField = 3

// EncodeUser returns u as etcd stores it.
func EncodeUser(u *authpb.User) ([]byte, error) {
	b, err := proto.Marshal(&authpb.User{Name: u.Name, Password: u.Password})
	if err != nil {
		return nil, err
	}
	for _, role := range u.Roles {
		b = protowire.AppendString(protowire.AppendTag(b, rolesField, protowire.BytesType), role)
	}
	rest := proto.CloneOf(u)
	rest.Name, rest.Password, rest.Roles = nil, nil, nil
	return proto.MarshalOptions{}.MarshalAppend(b, rest)
}

// decodeUser is the reverse of EncodeUser.
func decodeUser(b []byte) (*authpb.User, error) {
	var roles []string
	var rest []byte
	for len(b) > 0 {
		field, kind, length := protowire.ConsumeField(b)
		if length < 0 {
			return nil, protowire.ParseError(length)
		}
		if field == rolesField && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(b)
			role, _ := protowire.ConsumeString(b[tag:])
			roles = append(roles, role)
		} else {
			rest = append(rest, b[:length]...)
		}
		b = b[length:]
	}
	u := new(authpb.User)
	err := proto.Unmarshal(rest, u)
	u.Roles = roles
	return u, err
}

func decodeRole(b []byte) (*authpb.Role, error) {
	r := new(authpb.Role)
	return r, proto.Unmarshal(b, r)
}
