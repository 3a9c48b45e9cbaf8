package etcdsnap

import (
	"reflect"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

// TestUsersGoBothWays checks that users and roles survive an export and an import, except for the secret, which etcd
// doesn't store.
func TestUsersGoBothWays(t *testing.T) {
	encoded := func(m proto.Message) []byte {
		b, err := proto.Marshal(m)
		check(t, err)
		return b
	}
	users := map[string][]byte{
		"root": encoded(&authpb.User{Name: []byte("root"), Password: []byte("hash"), Roles: []string{"root"}}),
		"joe":  encoded(&authpb.User{Name: []byte("joe"), Roles: []string{"r"}, Options: &authpb.UserAddOptions{NoPassword: true}}),
	}
	roles := map[string][]byte{"r": encoded(&authpb.Role{Name: []byte("r"), KeyPermission: []*authpb.Permission{{Key: []byte("k"), RangeEnd: []byte("l"), PermType: authpb.Permission_READWRITE}}})}
	recs, err := auth.Import(2, true, 9, users, roles)
	check(t, err)
	want := auth.New()
	for i := range recs {
		recs[i].Sub = int32(i)
		check(t, want.Apply(&recs[i]))
	}
	path, s := exported(t, 0, recs)
	if s.Users != 2 || s.Roles != 1 {
		t.Errorf("%+v", s)
	}
	summary, back, err := convert(t, path)
	check(t, err)
	if !summary.Auth || summary.Users != 2 || summary.Roles != 1 || string(back[len(back)-5].Key) != record.EpochStartKey {
		t.Errorf("%+v, %+v", summary, back)
	}
	got := auth.New()
	for i := range back {
		if auth.Concerns(back[i].Key) {
			check(t, got.Apply(&back[i]))
		}
	}
	if !got.Enabled() || got.Revision() != 9 || got.HasSecret() || !reflect.DeepEqual(got.Users(), want.Users()) ||
		!proto.Equal(got.User("joe"), want.User("joe")) || !proto.Equal(got.User("root"), want.User("root")) || !proto.Equal(got.Role("r"), want.Role("r")) {
		t.Errorf("%+v became %+v", want, got)
	}
}

// TestQuotasGoBothWays checks that quotas survive an export and an import, although etcd doesn't support them.
func TestQuotasGoBothWays(t *testing.T) {
	role, err := proto.Marshal(&authpb.Role{Name: []byte("tenant")})
	check(t, err)
	recs, err := auth.Import(2, false, 3, nil, map[string][]byte{"tenant": role})
	check(t, err)
	quotas, err := quotaRecords(recs, map[string][]byte{"tenant": []byte(`{"bytes":5,"writes":7}`), "deleted": []byte(`{"bytes":1}`)}, 2)
	check(t, err)
	recs = append(recs, quotas...)
	for i := range recs {
		recs[i].Sub = int32(i)
	}
	path, out := exported(t, 0, recs)
	in, back, err := convert(t, path)
	check(t, err)
	got := auth.New()
	for i := range back {
		check(t, got.Apply(&back[i]))
	}
	if out.Quotas != 1 || in.Quotas != 1 || got.Quota("tenant") != (auth.Quota{Bytes: 5, Writes: 7}) {
		t.Errorf("exported %+v, imported %+v, the quota is %+v", out, in, got.Quota("tenant"))
	}
	for _, bad := range []string{`{`, `{"bytes":-1}`} {
		_, err := quotaRecords(recs, map[string][]byte{"tenant": []byte(bad)}, 2)
		wantError(t, err, ErrCorrupt)
	}
}
