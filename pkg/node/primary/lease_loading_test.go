package primary

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/lease"
)

// startLoading begins the next term. Each call of the result lets it complete one of its leaseStages.
func (m *machine) startLoading() (nextStage func()) {
	proceed := make(chan struct{})
	m.tune = func(c *Config) {
		c.beforeStage = func(ctx context.Context) {
			select {
			case <-proceed:
			case <-ctx.Done():
			}
		}
	}
	m.crashAndStart()
	return func() { proceed <- struct{}{} }
}

func errorOf[T any](_ T, err error) error { return err }

func TestServesWhileLeasesLoad(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		const revoked, expiring, kept, unknown = 1, 2, 3, 4
		m, root := newWorld(t).machine("a"), trusted(t)
		joe := auth.WithCaller(t.Context(), &auth.Caller{Name: "joe"})
		put := func(ctx context.Context, key string, lease int64) error {
			return errorOf(m.term.Put(ctx, &pb.PutRequest{Key: []byte(key), Lease: lease}))
		}
		m.mustStart()
		unrecorded, _, err := m.term.GrantUnstoredLease(root, 3600)
		testutil.Must(t, err)
		m.mustGrant(revoked, 3600)
		m.mustGrant(expiring, 2)
		m.mustGrant(kept, 3600)
		for key, id := range map[string]int64{
			"revoked": revoked, "freed": revoked, "moved": revoked, "rewritten": revoked,
			"expired": expiring, "deleted": kept, "kept": kept, "old": unrecorded,
		} {
			testutil.Must(t, put(root, key, id))
		}
		makeUsers(t, m)
		nextStage := m.startLoading()

		nested := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: createTxn("added", "")}}}}
		nested.Success[0].GetRequestTxn().Success[0].GetRequestPut().Lease = revoked
		var terms *pb.LeaseTimeToLiveResponse
		requests := []struct {
			name  string
			stage int // the number of stages that it waits for
			want  error
			do    func() error
		}{
			{"put without a lease", 0, nil, func() error { return put(root, "freed", 0) }},
			{"delete", 0, nil, func() error {
				return errorOf(m.term.DeleteRange(root, &pb.DeleteRangeRequest{Key: []byte("deleted")}))
			}},
			{"put with a lease", 1, nil, func() error { return put(root, "moved", kept) }},
			{"nested put", 1, nil, func() error { return errorOf(m.term.Txn(root, nested)) }},
			{"put that keeps the lease", 1, nil, func() error {
				return errorOf(m.term.Put(root, &pb.PutRequest{Key: []byte("rewritten"), IgnoreLease: true}))
			}},
			{"grant", 1, nil, func() error { return errorOf(m.term.GrantLease(root, &pb.LeaseGrantRequest{TTL: 60})) }},
			{"renewal", 1, nil, func() error { return errorOf(m.term.KeepLease(root, &pb.LeaseKeepAliveRequest{ID: kept})) }},
			{"put with an unknown lease", 2, lease.ErrLeaseNotFound, func() error { return put(root, "never", unknown) }},
			{"put with a lease that only a key holds", 2, nil, func() error { return put(root, "new", unrecorded) }},
			{"grant of that id", 2, lease.ErrLeaseExists, func() error {
				return errorOf(m.term.GrantLease(root, &pb.LeaseGrantRequest{ID: unrecorded, TTL: 60}))
			}},
			{"put with the lease of others' keys", 2, rpctypes.ErrGRPCPermissionDenied, func() error { return put(joe, "own", kept) }},
			{"change of users", 2, nil, func() error {
				return errorOf(m.term.Administer(root, &pb.InternalRaftRequest{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: "new"}}))
			}},
			{"revocation", 2, nil, func() error { return errorOf(m.term.RevokeLease(root, &pb.LeaseRevokeRequest{ID: revoked})) }},
			{"list", 2, nil, func() error { return errorOf(m.term.Leases(root, nil)) }},
			{"a lease's keys", 2, nil, func() (err error) {
				terms, err = m.term.LeaseTerms(root, &pb.LeaseTimeToLiveRequest{ID: kept, Keys: true})
				return err
			}},
		}
		answers := make([]chan error, len(requests))
		for i, r := range requests {
			answers[i] = make(chan error, 1)
			go func() { answers[i] <- r.do() }()
		}
		for stage := range 3 {
			if stage > 0 {
				nextStage()
			}
			time.Sleep(5 * time.Second)
			for i, r := range requests {
				if answered := len(answers[i]) > 0; answered != (r.stage <= stage) {
					t.Fatalf("%s: answered is %t after %d stages, want it answered after %d", r.name, answered, stage, r.stage)
				}
			}
		}
		for i, r := range requests {
			if err := <-answers[i]; !errors.Is(err, r.want) {
				t.Errorf("%s: %v, want %v", r.name, err, r.want)
			}
		}
		var left []string
		for key := range m.st.Snapshot().Sizes() {
			left = append(left, key)
		}
		if want := []string{"freed", "kept", "moved", "new", "old"}; !slices.Equal(left, want) {
			t.Errorf("keys %q, want %q", left, want)
		}
		if got := fmt.Sprintf("%s", terms.GetKeys()); got != "[kept moved]" {
			t.Errorf("the lease has the keys %s, want kept and moved", got)
		}
	})
}

// A request that still waits has had no effect, so the next Primary may get it.
func TestTermEndsWhileLeasesLoad(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		m := newWorld(t).machine("a")
		m.mustStart()
		m.mustGrant(1, 60)
		m.startLoading()
		if !m.term.HoldsLeases() {
			t.Error("the node may sleep, want it awake until it knows its leases")
		}
		done := make(chan error, 1)
		go func() { done <- errorOf(m.term.RevokeLease(t.Context(), &pb.LeaseRevokeRequest{ID: 1})) }()
		pending(t, done)
		m.term.Stop(ErrStopped)
		if err := <-done; !errors.Is(err, ErrNotPrimary) {
			t.Errorf("%v, want ErrNotPrimary", err)
		}
	})
}
