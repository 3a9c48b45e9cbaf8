package primary

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/lease"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/record"
)

// A lease's keys and its record are deleted in one revision.
func TestRevokedTogether(t *testing.T) {
	m := newWorld(t).machine("a")
	m.mustStart()
	ctx := t.Context()
	granted, err := m.term.GrantLease(ctx, &pb.LeaseGrantRequest{ID: 42, TTL: 3600})
	if err != nil || granted.ID != 42 || granted.TTL != 3600 {
		t.Fatal(granted, err)
	}
	if _, err := m.term.GrantLease(ctx, &pb.LeaseGrantRequest{ID: 42, TTL: 5}); !errors.Is(err, lease.ErrLeaseExists) {
		t.Error(err)
	}
	for _, key := range []string{"b", "a", "kept"} {
		if _, err := m.term.Put(ctx, &pb.PutRequest{Key: []byte(key), Lease: 42}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := m.term.Put(ctx, &pb.PutRequest{Key: []byte("kept")}); err != nil {
		t.Fatal(err)
	}
	status, err := m.term.LeaseTerms(ctx, &pb.LeaseTimeToLiveRequest{ID: 42, Keys: true})
	if err != nil || status.GrantedTTL != 3600 || len(status.Keys) != 2 || string(status.Keys[0]) != "a" || status.TTL < 3000 {
		t.Fatal(status, err)
	}
	revoked, err := m.term.RevokeLease(ctx, &pb.LeaseRevokeRequest{ID: 42})
	if err != nil {
		t.Fatal(err)
	}
	var gone []string
	for _, r := range m.w.logged() {
		if r.Deleted {
			gone = append(gone, string(r.Key))
			if r.Revision != record.Revision(revoked.Header.Revision) {
				t.Errorf("%s was deleted at revision %d, not %d", r.Key, r.Revision, revoked.Header.Revision)
			}
		}
	}
	if !slices.Equal(gone, []string{"a", "b", string(record.LeaseKey(42))}) {
		t.Errorf("deleted: %q", gone)
	}
	if _, err := m.term.RevokeLease(ctx, &pb.LeaseRevokeRequest{ID: 42}); !errors.Is(err, lease.ErrLeaseNotFound) {
		t.Error(err)
	}
	if _, err := m.term.KeepLease(ctx, &pb.LeaseKeepAliveRequest{ID: 42}); !errors.Is(err, lease.ErrLeaseNotFound) {
		t.Error(err)
	}
	if _, err := m.term.Put(ctx, &pb.PutRequest{Key: []byte("late"), Lease: 42}); !errors.Is(err, lease.ErrLeaseNotFound) {
		t.Error(err)
	}
}

// The next term inherits all active leases, including those without keys, and no revoked ones.
func TestLeasesOutliveTheirPrimary(t *testing.T) {
	w := newWorld(t)
	a := w.machine("a")
	a.mustStart()
	ctx := t.Context()
	for id := range int64(3) {
		if _, err := a.term.GrantLease(ctx, &pb.LeaseGrantRequest{ID: id + 1, TTL: 3600}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := a.term.Put(ctx, &pb.PutRequest{Key: []byte("k"), Lease: 1}); err != nil {
		t.Fatal(err)
	}
	if _, err := a.term.RevokeLease(ctx, &pb.LeaseRevokeRequest{ID: 2}); err != nil {
		t.Fatal(err)
	}
	before := a.st.Tail().Revision
	for range 100 {
		if kept, err := a.term.KeepLease(ctx, &pb.LeaseKeepAliveRequest{ID: 1}); err != nil || kept.TTL != 3600 {
			t.Fatal(kept, err)
		}
	}
	if after := a.st.Tail().Revision; after != before {
		t.Errorf("to keep a lease alive has taken %d writes", after-before)
	}
	a.halt()
	b := w.machine("b")
	b.mustStart()
	all, err := b.term.Leases(ctx, &pb.LeaseLeasesRequest{})
	if err != nil {
		t.Fatal(err)
	}
	var ids []int64
	for _, l := range all.Leases {
		ids = append(ids, l.ID)
	}
	if !slices.Equal(ids, []int64{1, 3}) {
		t.Errorf("leases %v", ids)
	}
	if status, err := b.term.LeaseTerms(ctx, &pb.LeaseTimeToLiveRequest{ID: 1, Keys: true}); err != nil || len(status.Keys) != 1 {
		t.Error(status, err)
	}
	if _, err := b.term.Put(ctx, &pb.PutRequest{Key: []byte("k2"), Lease: 2}); !errors.Is(err, lease.ErrLeaseNotFound) {
		t.Errorf("a revoked lease is back: %v", err)
	}
	// Once renewals are disabled, leases no longer need records.
	unrecorded, _, err := b.term.GrantUnstoredLease(ctx, 60)
	if err != nil {
		t.Fatal(err)
	}
	for _, recorded := range []bool{true, false} {
		b.halt()
		b.boot()
		if !recorded {
			b.tune = func(c *Config) { c.RenewableLeases = false }
		}
		b.mustStart()
		_, err := b.term.Put(ctx, &pb.PutRequest{Key: []byte("event"), Lease: unrecorded})
		if recorded != errors.Is(err, lease.ErrLeaseNotFound) || !recorded && err != nil {
			t.Errorf("records needed: %v, a lease without one: %v", recorded, err)
		}
	}
}

// No response reveals a grant or revocation that is not committed yet.
func TestAnswersAboutLeasesAreCommitted(t *testing.T) {
	for name, change := range map[string]func(context.Context, *Term) error{
		"granted": func(ctx context.Context, r *Term) error {
			_, err := r.GrantLease(ctx, &pb.LeaseGrantRequest{ID: 2, TTL: 3600})
			return err
		},
		"revoked": func(ctx context.Context, r *Term) error {
			_, err := r.RevokeLease(ctx, &pb.LeaseRevokeRequest{ID: 1})
			return err
		},
		"run out": nil,
	} {
		t.Run(name, func(t *testing.T) {
			testutil.Bubble(t, func(t *testing.T) {
				m := newWorld(t).machine("a")
				m.mustStart()
				ttl := int64(3600)
				if change == nil {
					ttl = lease.MinTTL
				}
				if _, err := m.term.GrantLease(t.Context(), &pb.LeaseGrantRequest{ID: 1, TTL: ttl}); err != nil {
					t.Fatal(err)
				}
				release := make(chan struct{})
				m.net.Inject(fault.Once(fault.Puts("chunks/"), fault.Hold(release)))
				before := m.st.Tail().Revision
				changed := make(chan error, 1)
				go func() {
					if change == nil {
						changed <- nil
					} else {
						changed <- change(within(t), m.term)
					}
				}()
				for m.st.Tail().Revision == before {
					time.Sleep(time.Millisecond)
				}
				id := int64(1)
				if name == "granted" {
					id = 2
				}
				for what, ask := range map[string]func(context.Context) error{
					"KeepLease": func(ctx context.Context) error {
						_, err := m.term.KeepLease(ctx, &pb.LeaseKeepAliveRequest{ID: id})
						return err
					},
					"LeaseTerms": func(ctx context.Context) error {
						_, err := m.term.LeaseTerms(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
						return err
					},
					"Put": func(ctx context.Context) error {
						_, err := m.term.Put(ctx, &pb.PutRequest{Key: []byte("k"), Lease: id})
						return err
					},
				} {
					ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
					if err := ask(ctx); !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("%s is answered before the commit: %v", what, err)
					}
					cancel()
				}
				close(release)
				if err := <-changed; err != nil {
					t.Error(err)
				}
				if _, err := m.term.KeepLease(t.Context(), &pb.LeaseKeepAliveRequest{ID: id}); (err != nil) != (name != "granted") {
					t.Error(err)
				}
			})
		})
	}
}

// Ids stay unique although a new Primary doesn't know which leases have ended, and its clock may be behind.
func TestLeaseIDsAreNotGivenTwice(t *testing.T) {
	m := newWorld(t).machine("a")
	given := map[int64]bool{}
	for range 3 {
		m.mustStart()
		l, err := m.term.GrantLease(t.Context(), &pb.LeaseGrantRequest{TTL: 60})
		if err != nil {
			t.Fatal(err)
		}
		if given[l.ID] {
			t.Errorf("lease %x was given twice", l.ID)
		}
		given[l.ID] = true
		if _, err := m.term.RevokeLease(t.Context(), &pb.LeaseRevokeRequest{ID: l.ID}); err != nil {
			t.Fatal(err)
		}
		m.halt()
		m.boot()
	}
}

// leaseWithKeys grants lease 1, and gives it n keys.
func leaseWithKeys(t *testing.T, m *machine, n int) {
	t.Helper()
	if _, err := m.term.GrantLease(t.Context(), &pb.LeaseGrantRequest{ID: 1, TTL: 3600}); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		if _, err := m.term.Put(t.Context(), &pb.PutRequest{Key: []byte{'a' + byte(i)}, Lease: 1}); err != nil {
			t.Fatal(err)
		}
	}
}

func smallLeaseParts(c *Config) { c.LeasePartKeys = 2 }

// A partly revoked lease can't be renewed or get new keys, in this term or the next. The next term deletes its
// remaining keys.
func TestEndingOutlivesThePrimary(t *testing.T) {
	w := newWorld(t)
	a, b, ctx := w.machine("a"), w.machine("b"), within(t)
	gone := func(r *Term) {
		t.Helper()
		if _, err := r.KeepLease(ctx, &pb.LeaseKeepAliveRequest{ID: 1}); !errors.Is(err, lease.ErrLeaseNotFound) {
			t.Errorf("renewed: %v", err)
		}
		if _, err := r.Put(ctx, &pb.PutRequest{Key: []byte("late"), Lease: 1}); !errors.Is(err, lease.ErrLeaseNotFound) {
			t.Errorf("given to a key: %v", err)
		}
	}
	a.tune, b.tune = smallLeaseParts, smallLeaseParts
	a.mustStart()
	leaseWithKeys(t, a, 7)
	if part, err := a.term.leases.endPart(ctx, 1, false); err != nil || part.last {
		t.Fatal(part, err)
	}
	gone(a.term)
	a.halt()
	b.mustStart()
	gone(b.term)
	for b.term.HoldsLeases() && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	if err := b.term.leases.barrier(ctx); err != nil {
		t.Fatal(err)
	}
	left, err := b.st.Range(ctx, b.st.Snapshot(), &pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte("z")})
	if err != nil || left.Count != 0 {
		t.Error(left, err)
	}
	recs := slices.DeleteFunc(w.logged(), func(r record.Record) bool { return string(r.Key) != string(record.LeaseKey(1)) })
	if len(recs) != 3 || string(recs[1].Value) != "0" || recs[1].Version != 2 || !recs[2].Deleted {
		t.Fatalf("the lease's records: %+v", recs)
	}
	for i, r := range recs[1:] {
		if r.CreateRevision != recs[0].Revision || r.PrevRevision != recs[i].Revision {
			t.Errorf("%+v doesn't follow %+v", r, recs[i])
		}
	}
}

// A revocation returns only after all keys are deleted.
func TestRevokedInParts(t *testing.T) {
	m := newWorld(t).machine("a")
	m.tune = smallLeaseParts
	m.mustStart()
	leaseWithKeys(t, m, 7)
	if _, err := m.term.RevokeLease(t.Context(), &pb.LeaseRevokeRequest{ID: 1}); err != nil {
		t.Fatal(err)
	}
	left, err := m.st.Range(t.Context(), m.st.Snapshot(), &pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte("z")})
	if err != nil || left.Count != 0 || m.term.HoldsLeases() {
		t.Error(left, err)
	}
}

// No lease expires while the Primary can't prove its term, because it can't answer renewals then.
func TestLeaseOutlivesAnOutage(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		m := newWorld(t).machine("a")
		m.mustStart()
		if _, err := m.term.GrantLease(t.Context(), &pb.LeaseGrantRequest{ID: 1, TTL: 8}); err != nil {
			t.Fatal(err)
		}
		m.deny(objectstore.ErrUnavailable)
		time.Sleep(time.Minute)
		m.deny(nil)
		time.Sleep(5 * time.Second)
		if _, err := m.term.KeepLease(t.Context(), &pb.LeaseKeepAliveRequest{ID: 1}); err != nil {
			t.Error(err)
		}
		if time.Sleep(9 * time.Second); m.term.HoldsLeases() {
			t.Error("the lease doesn't run out afterwards")
		}
	})
}

// Leases count against the user who requested them, until that user is deleted.
func TestLeaseSharesAreTheUsers(t *testing.T) {
	m := newWorld(t).machine("a")
	m.mustStart()
	makeUsers(t, m)
	grant := func(user string) error {
		_, err := m.term.GrantLease(auth.WithCaller(t.Context(), &auth.Caller{Name: user}), &pb.LeaseGrantRequest{TTL: 3600})
		return err
	}
	for id := range int64(100_000 - 1) {
		m.term.leases.table.Granted(id+1, 3600, 1, "joe")
	}
	if last, beyond, root := grant("joe"), grant("joe"), grant("root"); last != nil || !errors.Is(beyond, lease.ErrTooManyLeases) || root != nil {
		t.Errorf("the last of a share: %v; one more: %v; another user: %v", last, beyond, root)
	}
	for _, r := range []*pb.InternalRaftRequest{
		{AuthUserDelete: &pb.AuthUserDeleteRequest{Name: "joe"}}, {AuthUserAdd: &pb.AuthUserAddRequest{Name: "joe"}},
	} {
		if _, err := m.term.Administer(trusted(t), r); err != nil {
			t.Fatal(err)
		}
	}
	if err := grant("joe"); err != nil {
		t.Errorf("a new user of the same name: %v", err)
	}
}
