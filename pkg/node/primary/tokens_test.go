package primary

import (
	"errors"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

// The first Primary of this version removes a stored signing secret without any request.
func TestSigningSecretIsDropped(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		m := newWorld(t).machine("a")
		m.mustStart()
		time.Sleep(time.Second) // this term must have looked for a secret before there is one
		_, err := m.term.users.term.propose(trusted(t), nil, written(nil), func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) {
			head := record.Record{Key: []byte(record.AuthKey), Value: []byte(`{"enabled":true,"revision":1,"secret":"c2VjcmV0"}`), Created: true, Version: 1}
			ch, err := w.ChangeAuth([]record.Record{head}, s)
			return nil, ch, err
		})
		testutil.Must(t, err)
		testutil.Equal(t, "there is a secret, as in an old history", m.st.Snapshot().Auth().HasSecret(), true)
		m.halt()
		m.boot()
		m.mustStart()
		time.Sleep(time.Second)
		testutil.Equal(t, "there is a secret in the next term", m.st.Snapshot().Auth().HasSecret(), false)
		testutil.Equal(t, "Auth is on", m.st.Snapshot().Auth().Enabled(), true)
	})
}

// A login is recorded although the quota refuses puts, and its token is valid on a Primary with an empty disk.
func TestLoginAtTheQuota(t *testing.T) {
	w := newWorld(t)
	a := w.machine("a")
	a.tune = func(c *Config) { c.Fine.QuotaBytes = 1 }
	a.mustStart()
	makeUsers(t, a)
	password := &pb.AuthUserChangePasswordRequest{Name: auth.Root, HashedPassword: "aGFzaA=="}
	if _, err := a.term.Administer(trusted(t), &pb.InternalRaftRequest{AuthUserChangePassword: password}); err != nil {
		t.Fatal(err)
	}
	if _, err := a.term.Put(trusted(t), &pb.PutRequest{Key: []byte("k")}); !errors.Is(err, ErrQuota) {
		t.Fatalf("a put: got %v, want %v", err, ErrQuota)
	}
	token := auth.NewToken(auth.Root, time.Now(), auth.TokenTTL)
	login := a.st.Snapshot().Auth().LoginRequest(auth.Root, token)
	if _, err := a.term.Administer(t.Context(), login); err == nil {
		t.Error("a login was recorded that no node has checked")
	}
	if _, err := a.term.Administer(trusted(t), login); err != nil {
		t.Fatal(err)
	}
	a.halt()
	b := w.machine("b")
	b.mustStart()
	if _, err := b.term.DeleteRange(auth.WithCaller(t.Context(), &auth.Caller{Token: token}), &pb.DeleteRangeRequest{Key: []byte("k")}); err != nil {
		t.Errorf("root's delete: %v", err)
	}
}
