package restore

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/history/verify/verifytest"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// grants describes an auth state with one possible user and one possible role.
type grants struct {
	enabled    bool
	password   string // of the user; "" if there is none
	hasRole    bool
	permission string // the key that the role may read; "" if there is no role
}

func (g grants) records(t *testing.T) []record.Record {
	users, roles := map[string][]byte{}, map[string][]byte{}
	var err error
	if g.password != "" {
		u := &authpb.User{Name: []byte("app"), Password: []byte(g.password)}
		if g.hasRole {
			u.Roles = []string{"reader"}
		}
		users["app"], err = proto.Marshal(u)
		testutil.Must(t, err)
	}
	if g.permission != "" {
		roles["reader"], err = proto.Marshal(&authpb.Role{Name: []byte("reader"), KeyPermission: []*authpb.Permission{{Key: []byte(g.permission)}}})
		testutil.Must(t, err)
	}
	recs, err := auth.Import(1, g.enabled, 1, users, roles)
	testutil.Must(t, err)
	return recs
}

func stateOf(t *testing.T, recs []record.Record) *auth.State {
	s := auth.New()
	for _, r := range recs {
		if auth.Concerns(r.Key) {
			testutil.Must(t, s.Apply(&r))
		}
	}
	return s
}

func (g grants) admits(password, key string) bool {
	return !g.enabled || (g.password == password && g.hasRole && g.permission == key)
}

// Whenever the restored state admits a request that the latest one refuses, the rule says so. It is silent about a state
// that has only gained since.
func TestRevivedAccess(t *testing.T) {
	var all []grants
	for _, enabled := range []bool{false, true} {
		for _, password := range []string{"", "old", "new"} {
			for _, hasRole := range []bool{false, true} {
				for _, permission := range []string{"", "a", "b"} {
					all = append(all, grants{enabled, password, hasRole && password != "", permission})
				}
			}
		}
	}
	for _, was := range all {
		for _, is := range all {
			revived := revivedAccess(stateOf(t, was.records(t)), stateOf(t, is.records(t)))
			for _, password := range []string{"old", "new", "wrong"} {
				for _, key := range []string{"a", "b"} {
					if was.admits(password, key) && !is.admits(password, key) && len(revived) == 0 {
						t.Errorf("%+v admits %q to %q, and %+v doesn't, but nothing is reported", was, password, key, is)
					}
				}
			}
			keepsAll := was.enabled && (was.password == "" || was.password == is.password) && (!was.hasRole || is.hasRole) &&
				(was.permission == "" || was.permission == is.permission)
			if (keepsAll || !is.enabled) && len(revived) > 0 {
				t.Errorf("%+v has lost nothing in %+v, but got %q", was, is, revived)
			}
		}
	}
}

// fixtureSink adds records to a bucket's history.
type fixtureSink struct{ *buckettest.Fixture }

func (f fixtureSink) Begin(snapshot.Base) error { return nil }
func (f fixtureSink) Add(r *record.Record) error {
	f.Recs = append(f.Recs, *r)
	return nil
}

// historyOf returns a bucket in which revision 2 has the first grants, revision 3 the second, and so on. Each has its own chunk.
func historyOf(t *testing.T, steps ...grants) *buckettest.Fixture {
	b := buckettest.New(t)
	b.Seal(1)
	b.Flush()
	writer := NewAccess(fixtureSink{b})
	testutil.Must(t, writer.Begin(snapshot.Base{}))
	writer.last = b.Recs[0].Pos()
	for _, g := range steps {
		rows := map[string]record.Record{}
		for _, r := range g.records(t) {
			rows[string(r.Key)] = r
		}
		testutil.Must(t, writer.replaceRows(rows))
		b.Flush()
	}
	return b
}

func TestRestoreOfRevokedAccess(t *testing.T) {
	open, leaked := grants{false, "leaked", true, "a"}, grants{true, "leaked", true, "a"}
	latest := grants{enabled: true, permission: "b"}
	b := historyOf(t, grants{}, open, leaked, latest)
	for rev, c := range map[record.Revision]struct {
		then grants
		says string
	}{2: {grants{}, "Auth would be off"}, 3: {open, "Auth would be off"}, 4: {leaked, `the user "app" was deleted`}} {
		o := Options{Source: b.Store, Target: Target{Revision: rev}}
		if _, _, err := Make(t.Context(), o); !errors.As(err, new(*AccessError)) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("revision %d without a choice: got the error %v, want %q", rev, err, c.says)
		}
		for choice, want := range map[Auth]grants{AuthRestored: c.then, AuthLatest: latest} {
			for _, o.Jump = range []bool{true, false} {
				o.Auth = choice
				into, _, res, recs := begun(t, o)
				testutil.Must(t, into.Delete(t.Context(), registry.ClusterKey, objectstore.Always())) // no elector has run
				verifytest.Check(t, into)
				name := fmt.Sprintf("revision %d with --auth %s, jump %t", rev, choice, o.Jump)
				testutil.Equal(t, name+": the kept revision", res.Kept.Revision, rev)
				if got, want := contentsOf(stateOf(t, recs)), contentsOf(stateOf(t, want.records(t))); !reflect.DeepEqual(got, want) {
					t.Errorf("%s: got %v, want %v", name, got, want)
				}
			}
		}
	}
	begun(t, Options{Source: b.Store, Target: Target{Revision: 5}}) // nothing was revoked later
}

func contentsOf(s *auth.State) []string {
	return []string{fmt.Sprint(s.Enabled()), fmt.Sprint(s.User("app")), fmt.Sprint(s.Role("reader"))}
}

// A lost chunk may have revoked something. That matters only to a cluster that uses Auth.
func TestRestoreBeforeAGap(t *testing.T) {
	for _, enabled := range []bool{false, true} {
		b := historyOf(t, grants{enabled: enabled}, grants{enabled: enabled, password: "a"}, grants{enabled: enabled, password: "b"})
		b.Remove(objectlog.ChunkKey(3))
		for choice, refused := range map[Auth]bool{AuthUnchosen: enabled, AuthLatest: true, AuthRestored: false} {
			d, _, err := Make(t.Context(), Options{Source: b.Store, Target: Target{Revision: 2}, Auth: choice})
			if err == nil {
				testutil.Must(t, d.Close())
			}
			if errors.As(err, new(*AccessError)) != refused || (err != nil) != refused {
				t.Errorf("Auth on: %t, --auth %q: got the error %v, want a refusal: %t", enabled, choice, err, refused)
			}
		}
	}
}
