package auth

import (
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

func TestUsersEncodeAsInEtcd(t *testing.T) {
	u := &authpb.User{Name: []byte("u"), Password: []byte("hash"), Roles: []string{"a", "b"}, Options: &authpb.UserAddOptions{NoPassword: true}}
	want, err := proto.Marshal(u)
	testutil.Must(t, err)
	got, err := EncodeUser(u)
	testutil.Must(t, err)
	testutil.Equal(t, "the encoding", string(got), string(want))
	if back, err := decodeUser(want); err != nil || !proto.Equal(back, u) {
		t.Errorf("decoded %v, %v; want %v", back, err, u)
	}
}

func TestImportedRoleNeedNotBeUTF8(t *testing.T) {
	const user = "\x0a\x01u\x1a\x02\xe4\xff" // the user "u" with the role "\xe4\xff"
	records, err := Import(2, false, 1, map[string][]byte{"u": []byte(user)}, nil)
	testutil.Must(t, err)
	s := New()
	for i := range records {
		testutil.Must(t, s.Apply(&records[i]))
	}
	got, err := EncodeUser(s.User("u"))
	testutil.Must(t, err)
	testutil.Equal(t, "the exported user", string(got), user)
}
