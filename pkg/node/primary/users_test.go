package primary

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/kv/quota"
)

func trusted(t *testing.T) context.Context { return auth.WithCaller(t.Context(), auth.Trusted) }

// makeUsers creates root, and joe with access to the key "own", and enables authentication.
func makeUsers(t *testing.T, m *machine) {
	t.Helper()
	for _, r := range []*pb.InternalRaftRequest{
		{AuthUserAdd: &pb.AuthUserAddRequest{Name: "root"}},
		{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}},
		{AuthUserAdd: &pb.AuthUserAddRequest{Name: "joe"}},
		{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: "r"}},
		{AuthRoleGrantPermission: &pb.AuthRoleGrantPermissionRequest{Name: "r", Perm: &authpb.Permission{Key: []byte("own"), PermType: authpb.Permission_READWRITE}}},
		{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "joe", Role: "r"}},
		{AuthEnable: &pb.AuthEnableRequest{}},
	} {
		if _, err := m.term.Administer(trusted(t), r); err != nil {
			t.Fatalf("%v: %v", r, err)
		}
	}
}

// authorized checks that joe may use his key, and nothing else.
func authorized(t *testing.T, m *machine) {
	t.Helper()
	r, ctx := m.term, auth.WithCaller(t.Context(), &auth.Caller{Name: "joe"})
	for key, want := range map[string]error{"own": nil, "other": rpctypes.ErrGRPCPermissionDenied} {
		id := int64(len(key))
		op := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key)}}}
		if _, err := r.GrantLease(trusted(t), &pb.LeaseGrantRequest{ID: id, TTL: 600}); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Put(trusted(t), &pb.PutRequest{Key: []byte(key), Lease: id}); err != nil {
			t.Fatal(err)
		}
		for what, do := range map[string]func() (any, error){
			"put":          func() (any, error) { return r.Put(ctx, &pb.PutRequest{Key: []byte(key), IgnoreLease: true}) },
			"transaction":  func() (any, error) { return r.Txn(ctx, &pb.TxnRequest{Failure: []*pb.RequestOp{op}}) },
			"keep a lease": func() (any, error) { return r.KeepLease(ctx, &pb.LeaseKeepAliveRequest{ID: id}) },
			"a lease's keys": func() (any, error) {
				return r.LeaseTerms(ctx, &pb.LeaseTimeToLiveRequest{ID: id, Keys: true})
			},
			"put with the lease": func() (any, error) { return r.Put(ctx, &pb.PutRequest{Key: []byte("own"), Lease: id}) },
		} {
			if _, err := do(); !errors.Is(err, want) {
				t.Errorf("%s, %s: %v, want %v", key, what, err, want)
			}
		}
		if _, err := r.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(key)}); !errors.Is(err, want) {
			t.Errorf("delete %s: %v, want %v", key, err, want)
		}
		if _, err := r.RevokeLease(ctx, &pb.LeaseRevokeRequest{ID: id}); !errors.Is(err, want) {
			t.Errorf("end the lease of %s: %v, want %v", key, err, want)
		}
		if _, err := r.RevokeLease(trusted(t), &pb.LeaseRevokeRequest{ID: id}); (err == nil) != (want != nil) {
			t.Errorf("end the lease of %s afterwards: %v", key, err)
		}
	}
	if _, err := r.Administer(ctx, &pb.InternalRaftRequest{AuthDisable: &pb.AuthDisableRequest{}}); !errors.Is(err, rpctypes.ErrGRPCPermissionDenied) {
		t.Errorf("joe disables Auth: %v", err)
	}
	if _, err := r.GrantLease(auth.WithCaller(t.Context(), &auth.Caller{}), &pb.LeaseGrantRequest{TTL: 600}); !errors.Is(err, rpctypes.ErrGRPCUserEmpty) {
		t.Errorf("a lease for nobody: %v", err)
	}
}

// Permissions carry over to the next Primary, whether it has the same disk or an empty one.
func TestUsersOutliveTerms(t *testing.T) {
	w := newWorld(t)
	a := w.machine("a")
	a.mustStart()
	makeUsers(t, a)
	authorized(t, a)
	a.halt()
	a.boot()
	a.mustStart()
	authorized(t, a)
	a.halt()
	b := w.machine("b")
	b.mustStart()
	authorized(t, b)
	if got, want := b.st.Snapshot().Auth().Revision(), uint64(7); got != want { // enabling doesn't advance the auth revision
		t.Errorf("auth_revision %d, want %d", got, want)
	}
}

// A role's quota limits only its own users, and carries over to the next Primary.
func TestTenants(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		m := newWorld(t).machine("a")
		m.mustStart()
		makeUsers(t, m)
		if err := m.term.SetQuota(t.Context(), "nobody", auth.Quota{Bytes: 1}); !errors.Is(err, rpctypes.ErrGRPCRoleNotFound) {
			t.Error(err)
		}
		joe := auth.WithCaller(t.Context(), &auth.Caller{Name: "joe"})
		put := func(ctx context.Context, size int) error {
			_, err := m.term.Put(ctx, &pb.PutRequest{Key: []byte("own"), Value: make([]byte, size)})
			return err
		}
		if err := put(trusted(t), 997); err != nil {
			t.Fatal(err)
		}
		if err := m.term.SetQuota(t.Context(), "r", auth.Quota{Bytes: 2000}); err != nil {
			t.Fatal(err)
		}
		for _, next := range []bool{false, true} {
			if next {
				m.halt()
				m.boot()
				m.mustStart()
			}
			for m.term.TenantUse()[0].InUse == 0 {
				time.Sleep(time.Millisecond) // it is counted in the background
			}
			if use := m.term.TenantUse(); len(use) != 1 || use[0] != (quota.TenantUse{Role: "r", Quota: auth.Quota{Bytes: 2000}, InUse: 1000}) {
				t.Errorf("%+v", use)
			}
			if err := put(joe, 1000); !errors.Is(err, ErrTenantQuota) || !errors.Is(err, ErrNoSpace) {
				t.Errorf("next %t: %v", next, err)
			}
			if err := put(joe, 900); err != nil {
				t.Error(err)
			}
			if err := put(trusted(t), 5000); err != nil {
				t.Errorf("who is no tenant: %v", err)
			}
			if _, err := m.term.DeleteRange(joe, &pb.DeleteRangeRequest{Key: []byte("own")}); err != nil {
				t.Errorf("a deletion: %v", err)
			}
			if err := put(joe, 997); err != nil {
				t.Errorf("after it: %v", err)
			}
		}
		if err := m.term.SetQuota(t.Context(), "r", auth.Quota{Writes: 1}); err != nil {
			t.Fatal(err)
		}
		var refused error
		var all errgroup.Group
		for range 20 { // five may wait
			all.Go(func() error { return put(joe, 1) })
		}
		if refused = all.Wait(); !errors.Is(refused, ErrTenantWrites) || !errors.Is(refused, ErrQueueFull) {
			t.Error(refused)
		}
	})
}

// A request that names no caller is refused once Auth is on. A lease's expiry is Netsy's own request, and goes through.
func TestMissingCaller(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		_, m, _, _ := inQuorum(t)
		makeUsers(t, m)
		put := &pb.PutRequest{Key: []byte("k"), Lease: 7}
		if _, err := m.term.GrantLease(trusted(t), &pb.LeaseGrantRequest{ID: put.Lease, TTL: 5}); err != nil {
			t.Fatal(err)
		}
		if _, err := m.term.Put(t.Context(), put); !errors.Is(err, rpctypes.ErrGRPCUserEmpty) {
			t.Errorf("a put without a caller: %v", err)
		}
		if _, err := m.term.Put(trusted(t), put); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if m.term.HoldsLeases() {
			t.Error("the lease did not expire")
		}
	})
}

// A role grows until a data file couldn't hold it. That grant is refused, writes go on, and the role can shrink.
func TestRoleFitsIntoARecord(t *testing.T) {
	testutil.Heavy(t)
	m := newWorld(t).machine("a")
	m.mustStart()
	makeUsers(t, m)
	keyOf := func(first byte, size int) []byte { return append([]byte{first}, make([]byte, size)...) }
	grant := func(key []byte) error {
		r := &pb.AuthRoleGrantPermissionRequest{Name: "r", Perm: &authpb.Permission{Key: key}}
		_, err := m.term.Administer(trusted(t), &pb.InternalRaftRequest{AuthRoleGrantPermission: r})
		return err
	}
	if err := grant(keyOf('a', datafile.MaxRecordSize-1000)); err != nil {
		t.Fatalf("a role that fits: %v", err)
	}
	if err := grant(keyOf('b', 1000)); !errors.As(err, new(*limit.Error)) {
		t.Fatalf("a role that doesn't fit: got %v, want a *limit.Error", err)
	}
	revoke := &pb.AuthRoleRevokePermissionRequest{Role: "r", Key: []byte("own")}
	if _, err := m.term.Administer(trusted(t), &pb.InternalRaftRequest{AuthRoleRevokePermission: revoke}); err != nil {
		t.Errorf("shrinking the role: %v", err)
	}
	if _, err := m.term.Put(trusted(t), &pb.PutRequest{Key: []byte("k")}); err != nil {
		t.Errorf("a later put: %v", err)
	}
}
