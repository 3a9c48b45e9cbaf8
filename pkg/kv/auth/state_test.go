package auth

import (
	"encoding/base64"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/crypto/bcrypt"
	"pgregory.net/rapid"

	"github.com/netsy-io/netsy/pkg/record"
)

// do applies a request to s at the next revision, as a Primary does, and returns its records.
func do(t interface{ Fatal(...any) }, s *State, r *pb.InternalRaftRequest) ([]record.Record, error) {
	recs, err := s.Change(r)
	last := record.Revision(0)
	for _, k := range s.rows {
		last = max(last, k.ModRevision)
	}
	for i := range recs {
		recs[i].Revision, recs[i].Sub = last+1, int32(i)
		if recs[i].Created {
			recs[i].CreateRevision = last + 1
		}
		if err := s.Apply(&recs[i]); err != nil {
			t.Fatal(err)
		}
	}
	return recs, err
}

// commit applies records to s.
func commit(t testing.TB, s *State, recs []record.Record) {
	t.Helper()
	for i := range recs {
		if err := s.Apply(&recs[i]); err != nil {
			t.Fatal(err)
		}
	}
}

// login returns a new token of the user, and records it in s.
func login(t testing.TB, s *State, user string, at time.Time, ttl time.Duration) string {
	t.Helper()
	token := NewToken(user, at, ttl)
	recs, err := s.Login(s.LoginRequest(user, token).Authenticate, at)
	if err != nil {
		t.Fatal(err)
	}
	commit(t, s, recs)
	return token
}

type request = pb.InternalRaftRequest

func userAdd(name string) *request {
	return &request{AuthUserAdd: &pb.AuthUserAddRequest{Name: name, HashedPassword: base64.StdEncoding.EncodeToString([]byte(name + "'s"))}}
}
func grant(user, role string) *request {
	return &request{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: user, Role: role}}
}
func revoke(user, role string) *request {
	return &request{AuthUserRevokeRole: &pb.AuthUserRevokeRoleRequest{Name: user, Role: role}}
}
func userDelete(name string) *request {
	return &request{AuthUserDelete: &pb.AuthUserDeleteRequest{Name: name}}
}
func password(name, hash string) *request {
	return &request{AuthUserChangePassword: &pb.AuthUserChangePasswordRequest{Name: name, HashedPassword: hash}}
}
func roleAdd(name string) *request { return &request{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: name}} }
func roleDelete(name string) *request {
	return &request{AuthRoleDelete: &pb.AuthRoleDeleteRequest{Role: name}}
}
func permit(role, key, end string, how authpb.Permission_Type) *request {
	return &request{AuthRoleGrantPermission: &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: &authpb.Permission{Key: []byte(key), RangeEnd: []byte(end), PermType: how}}}
}
func forbid(role, key, end string) *request {
	return &request{AuthRoleRevokePermission: &pb.AuthRoleRevokePermissionRequest{Role: role, Key: []byte(key), RangeEnd: []byte(end)}}
}

var enable, disable = &request{AuthEnable: &pb.AuthEnableRequest{}}, &request{AuthDisable: &pb.AuthDisableRequest{}}

// TestChanges checks that each change has etcd's result and etcd's effect on auth_revision.
func TestChanges(t *testing.T) {
	s := New()
	for i, c := range []struct {
		r    *request
		err  error
		adds uint64
	}{
		{enable, rpctypes.ErrGRPCRootUserNotExist, 0},
		{disable, nil, 0},
		{userAdd(""), rpctypes.ErrGRPCUserEmpty, 0},
		{userAdd("root"), nil, 1},
		{userAdd("root"), rpctypes.ErrGRPCUserAlreadyExist, 0},
		{enable, rpctypes.ErrGRPCRootRoleNotExist, 0},
		{grant("root", "root"), nil, 1}, // the root role need not exist
		{grant("root", "root"), nil, 0},
		{grant("root", "r"), rpctypes.ErrGRPCRoleNotFound, 0},
		{grant("joe", "r"), rpctypes.ErrGRPCUserNotFound, 0},
		{enable, nil, 0},
		{enable, nil, 0},
		{userDelete("root"), rpctypes.ErrGRPCInvalidAuthMgmt, 0},
		{revoke("root", "root"), rpctypes.ErrGRPCInvalidAuthMgmt, 0},
		{roleDelete("root"), rpctypes.ErrGRPCInvalidAuthMgmt, 0},
		{roleAdd(""), rpctypes.ErrGRPCRoleEmpty, 0},
		{roleAdd("r"), nil, 1},
		{roleAdd("r"), rpctypes.ErrGRPCRoleAlreadyExist, 0},
		{userAdd("joe"), nil, 1},
		{grant("joe", "r"), nil, 1},
		{&request{AuthRoleGrantPermission: &pb.AuthRoleGrantPermissionRequest{Name: "r"}}, rpctypes.ErrGRPCPermissionNotGiven, 0},
		{permit("r", "b", "a", 0), rpctypes.ErrGRPCInvalidAuthMgmt, 0},
		{permit("r", "", "a", 0), rpctypes.ErrGRPCInvalidAuthMgmt, 0},
		{permit("q", "a", "", 0), rpctypes.ErrGRPCRoleNotFound, 0},
		{permit("r", "b", "", authpb.Permission_READ), nil, 1},
		{permit("r", "a", "b", authpb.Permission_READ), nil, 1},
		{permit("r", "a", "b", authpb.Permission_WRITE), nil, 1},
		{forbid("r", "a", ""), rpctypes.ErrGRPCPermissionNotGranted, 0},
		{forbid("q", "a", ""), rpctypes.ErrGRPCRoleNotFound, 0},
		{forbid("r", "b", ""), nil, 1},
		{revoke("joe", "q"), rpctypes.ErrGRPCRoleNotGranted, 0},
		{revoke("eve", "q"), rpctypes.ErrGRPCUserNotFound, 0},
		{password("joe", "bmV3"), nil, 1},
		{password("joe", "?"), errNoPassword, 0},
		{password("eve", ""), rpctypes.ErrGRPCUserNotFound, 0},
		{roleDelete("q"), rpctypes.ErrGRPCRoleNotFound, 0},
		{roleDelete("r"), nil, 1},
		{userDelete("eve"), rpctypes.ErrGRPCUserNotFound, 0},
	} {
		before := s.Revision()
		_, err := do(t, s, c.r)
		if err != c.err || s.Revision() != before+c.adds {
			t.Fatalf("%d: %v: %v, want %v; auth_revision from %d to %d", i, c.r, err, c.err, before, s.Revision())
		}
	}
	if joe := s.User("joe"); len(joe.Roles) > 0 || string(joe.Password) != "new" {
		t.Errorf("joe has lost his role, and has another password: %v", joe)
	}
	if got := s.Users(); !slices.Equal(got, []string{"joe", "root"}) || len(s.Roles()) > 0 || !s.Enabled() {
		t.Errorf("users %v, roles %v, enabled %t", got, s.Roles(), s.Enabled())
	}
	_, err := s.Change(&pb.InternalRaftRequest{})
	if err == nil {
		t.Error("an unknown change was made")
	}
}

// The state is the same whether it was updated live, replayed from all records, or built from each key's last record.
// Each record must also refer correctly to its predecessor.
func TestReplay(t *testing.T) {
	names := rapid.SampledFrom([]string{"root", "a", "b"})
	keys := rapid.SampledFrom([]string{"k", "l", "m"})
	rapid.Check(t, func(t *rapid.T) {
		s, again := New(), New()
		last := map[string]record.Record{}
		for range rapid.IntRange(1, 40).Draw(t, "changes") {
			x, y, key := names.Draw(t, "name"), names.Draw(t, "other"), keys.Draw(t, "key")
			all := []*request{
				enable, disable, userAdd(x), userDelete(x), grant(x, y), revoke(x, y), roleAdd(x), roleDelete(x), password(x, "bmV3"),
				permit(x, key, "", authpb.Permission_READ), permit(x, key, "z", authpb.Permission_WRITE), forbid(x, key, ""),
			}
			recs, _ := do(t, s, rapid.SampledFrom(all).Draw(t, "change"))
			for _, r := range recs {
				was, there := last[string(r.Key)]
				there = there && !was.Deleted
				if r.Created == there || there && (r.PrevRevision != was.Revision || r.CreateRevision != was.CreateRevision || !r.Deleted && r.Version != was.Version+1) {
					t.Fatalf("%+v follows %+v", r, was)
				}
				last[string(r.Key)] = r
				if err := again.Apply(&r); err != nil {
					t.Fatal(err)
				}
			}
		}
		short := New()
		for _, r := range last {
			if !r.Deleted {
				if err := short.Apply(&r); err != nil {
					t.Fatal(err)
				}
			}
		}
		for _, other := range []*State{again, short, s.Clone()} {
			if !reflect.DeepEqual(s, other) {
				t.Fatalf("%+v\nis another state than\n%+v", other, s)
			}
		}
	})
}

func TestApplyRefuses(t *testing.T) {
	for _, key := range []string{record.AuthKey, usersPrefix + "u", rolesPrefix + "r"} {
		if err := New().Apply(&record.Record{Key: []byte(key), Value: []byte{0xff}}); err == nil {
			t.Errorf("%s was taken", key)
		}
	}
	if err := New().Apply(&record.Record{Key: []byte(record.AuthPrefix + "later/x"), Value: []byte{0xff}}); err != nil {
		t.Errorf("a record of a later version: %v", err)
	}
}

// A token is valid until it expires, its user is deleted or gets a new password, or Auth is turned off.
func TestTokens(t *testing.T) {
	s := New()
	for _, r := range []*request{userAdd("root"), grant("root", "root"), userAdd("joe"), enable} {
		if _, err := do(t, s, r); err != nil {
			t.Fatal(err)
		}
	}
	token := login(t, s, "joe", now, TokenTTL)
	whose := func(s *State, token string, at time.Time) string {
		if u := s.owner(token, at); u != nil {
			return string(u.Name)
		}
		return ""
	}
	if got := whose(s, token, now.Add(TokenTTL-time.Second)); got != "joe" {
		t.Fatalf("it is %q's", got)
	}
	if got := whose(s, token, now.Add(TokenTTL)); got != "" {
		t.Errorf("it is %q's after its time", got)
	}
	for i := range token {
		if other := token[:i] + string(token[i]^1) + token[i+1:]; whose(s, other, now) == "root" || whose(s, other, now) == "joe" && i < len(token)-1 {
			t.Errorf("%s is as good as %s", other, token)
		}
	}
	for name, changes := range map[string][]*request{
		"another password": {password("joe", "bmV3")},
		"deleted":          {userDelete("joe")},
		"no password":      {password("joe", "")},
		"off and on":       {disable, enable},
	} {
		c := s.Clone()
		for _, r := range changes {
			if _, err := do(t, c, r); err != nil {
				t.Fatal(err)
			}
		}
		if got := whose(c, token, now); got != "" {
			t.Errorf("%s: the token is still %q's", name, got)
		}
	}
}

// Whoever reads the records, in the bucket or a backup, finds nothing that serves as a token's secret, or signs one.
func TestRecordsSufficeForNoLogin(t *testing.T) {
	s := withJoe(t)
	text := login(t, s, "root", now, TokenTTL)
	issued, _ := parseToken(text)
	guesses := [][]byte{nil, s.users["root"].Password, issued.digest(s.head.Secret, s.users["root"])}
	for id := range s.expiries {
		hash, _ := decode(strings.TrimPrefix(id, idPrefix("root")))
		guesses = append(guesses, hash, issued.digest(hash, s.users["root"]))
	}
	for _, guess := range guesses {
		forged := issued
		if forged.secret = guess; s.owner(forged.String(), now) != nil {
			t.Errorf("%s is root's token", forged)
		}
	}
	if s.HasSecret() || s.owner(text, now) == nil {
		t.Errorf("want no signing secret, and a valid token: %+v", s)
	}
}

// A login counts only if the password that the node has checked is still the user's.
func TestLoginIsOvertaken(t *testing.T) {
	for r, want := range map[*request]error{
		password("joe", "bmV3"): rpctypes.ErrGRPCAuthFailed,
		userDelete("joe"):       rpctypes.ErrGRPCAuthFailed,
		disable:                 rpctypes.ErrGRPCAuthNotEnabled,
		roleAdd("unrelated"):    nil,
	} {
		s := withJoe(t)
		login := s.LoginRequest("joe", NewToken("joe", now, TokenTTL))
		if _, err := do(t, s, r); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Login(login.Authenticate, now); err != want {
			t.Errorf("after %v: got %v, want %v", r, err, want)
		}
	}
}

// A token that 0.10.0 has signed is refused, even while the history still has the secret.
func TestSigningSecret(t *testing.T) {
	const released = "am9l.1800003600.CndTikBRehsv_XrrdIbPeP02NaBOqR63BI6ipdGFQYE" // what 0.10.0 issues in this state
	s, at := withJoe(t), time.Unix(1_800_000_000, 0)
	s.head.Secret = []byte("secret")
	if s.owner(released, at) != nil {
		t.Error("a signed token is accepted")
	}
	revision := s.Revision()
	commit(t, s, s.DropSecret())
	if !s.Enabled() || s.Revision() != revision || s.DropSecret() != nil {
		t.Errorf("want only the secret gone: %+v", s.head)
	}
}

func TestPasswords(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("right"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	s := New()
	s.users = map[string]*authpb.User{"u": {Name: []byte("u"), Password: hash}, "cert": {Options: &authpb.UserAddOptions{NoPassword: true}}, "none": {}}
	if err := s.CheckPassword("u", "right"); err != rpctypes.ErrGRPCAuthNotEnabled {
		t.Error(err)
	}
	s.head.Enabled = true
	got := map[string]error{}
	for _, try := range [][2]string{{"u", "right"}, {"u", "wrong"}, {"u", ""}, {"none", ""}, {"cert", ""}, {"eve", "right"}} {
		got[try[0]+" "+try[1]] = s.CheckPassword(try[0], try[1])
	}
	failed := rpctypes.ErrGRPCAuthFailed
	if want := map[string]error{"u right": nil, "u wrong": failed, "u ": failed, "none ": failed, "cert ": errNoPassword, "eve right": failed}; !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func FuzzToken(f *testing.F) {
	s := New()
	s.head = head{Enabled: true, Secret: []byte("secret")}
	s.users["u"] = &authpb.User{Name: []byte("u"), Password: []byte("p")}
	recorded := login(f, s, "u", now, TokenTTL)
	f.Add(recorded)
	f.Add("dY" + recorded[2:]) // another spelling of the name in base64
	f.Add("..")
	f.Add("dQ.9999999999.")
	f.Fuzz(func(t *testing.T, text string) {
		if got, _ := parseToken(text); s.owner(text, now) != nil && got.String() != recorded {
			t.Fatalf("%q is good", text)
		}
	})
}
