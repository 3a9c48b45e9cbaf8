package etcdapi

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/lease"
	"github.com/netsy-io/netsy/pkg/kv/watch"
	"github.com/netsy-io/netsy/pkg/node/etcdapi/lockpb"
	"github.com/netsy-io/netsy/pkg/node/primary"
)

// begin grants the lease if necessary, and starts a call. It returns when the call blocks or finishes.
func (b *bubble) begin(id int64, call func() error) <-chan error {
	if _, err := b.term.GrantLease(b.trusted(), &pb.LeaseGrantRequest{ID: id, TTL: 1e6}); !errors.Is(err, lease.ErrLeaseExists) {
		must(b.T, err)
	}
	done := make(chan error, 1)
	go func() { done <- call() }()
	synctest.Wait()
	return done
}

func (n *bubbleNode) campaign(ctx context.Context, id int64) <-chan error {
	return n.b.begin(id, func() error {
		_, err := (&electionServer{n.Server}).Campaign(ctx, &lockpb.CampaignRequest{Name: []byte("k"), Lease: id})
		return err
	})
}

func (n *bubbleNode) lock(ctx context.Context, id int64) <-chan error {
	return n.b.begin(id, func() error {
		_, err := (&lockServer{n.Server}).Lock(ctx, &lockpb.LockRequest{Name: []byte("k"), Lease: id})
		return err
	})
}

func (b *bubble) revoke(id int64) {
	_, err := b.term.RevokeLease(b.trusted(), &pb.LeaseRevokeRequest{ID: id})
	must(b.T, err)
}

// wantKeys checks the contenders' keys, once everything has had time to settle.
func (b *bubble) wantKeys(want ...string) {
	b.Helper()
	time.Sleep(time.Minute)
	resp, err := b.store.Range(b.Context(), b.store.Snapshot(), &pb.RangeRequest{Key: []byte("k/"), RangeEnd: []byte("k0")})
	must(b.T, err)
	var got []string
	for _, kv := range resp.Kvs {
		got = append(got, string(kv.Key))
	}
	if !slices.Equal(got, want) {
		b.Errorf("the keys are %q, want %q", got, want)
	}
}

type contendFunc func(*bubbleNode, context.Context, int64) <-chan error

// eachCall runs f for Lock and for Campaign, on a node where lease 1 already holds the lock.
func eachCall(t *testing.T, o watch.Options, f func(*bubble, *bubbleNode, contendFunc)) {
	for name, call := range map[string]contendFunc{"Lock": (*bubbleNode).lock, "Campaign": (*bubbleNode).campaign} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, o, func(b *bubble) {
				n := b.node()
				must(b.T, <-call(n, b.trusted(), 1))
				f(b, n, call)
			})
		})
	}
}

func TestFailedContenderLeavesNoKey(t *testing.T) {
	for name, fail := range map[string]func(*bubble, *bubbleNode, context.CancelFunc){
		"the caller leaves": func(_ *bubble, _ *bubbleNode, leave context.CancelFunc) { leave() },
		"the node stops":    func(_ *bubble, n *bubbleNode, _ context.CancelFunc) { n.EndContenders() },
		"the user is deleted": func(b *bubble, _ *bubbleNode, _ context.CancelFunc) {
			b.administer(&pb.InternalRaftRequest{AuthUserDelete: &pb.AuthUserDeleteRequest{Name: "joe"}})
		},
		"there is no Primary for a while": func(b *bubble, n *bubbleNode, _ context.CancelFunc) {
			n.cut.Store(true)
			b.revoke(1)
			time.Sleep(time.Minute)
			n.cut.Store(false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachCall(t, watch.Options{}, func(b *bubble, n *bubbleNode, call contendFunc) {
				ctx, leave := context.WithCancel(n.admitted(b.joe()))
				defer leave()
				waiting := call(n, ctx, 2)
				b.wantKeys("k/1", "k/2")
				fail(b, n, leave)
				_, err := b.term.DeleteRange(b.trusted(), &pb.DeleteRangeRequest{Key: []byte("k/1")})
				must(b.T, err)
				if <-waiting == nil {
					b.Error("the call didn't fail")
				}
				b.wantKeys()
			})
		})
	}
}

// A call fails instead of polling if its user has reached the watch limit.
func TestContenderWithoutAWatch(t *testing.T) {
	eachCall(t, watch.Options{MaxWatches: 1}, func(b *bubble, n *bubbleNode, call contendFunc) {
		joe := n.admitted(b.joe())
		waiting := call(n, joe, 2)
		if <-call(n, joe, 3) == nil {
			b.Error("the call didn't fail")
		}
		b.wantKeys("k/1", "k/2")
		b.revoke(1)
		must(b.T, <-waiting)
	})
}

// The key is committed long after the caller has cancelled.
func TestContenderLeavesDuringItsWrite(t *testing.T) {
	eachCall(t, watch.Options{}, func(b *bubble, n *bubbleNode, call contendFunc) {
		b.revoke(1)
		slow := true
		n.txn = func(ctx context.Context, do func() (*pb.TxnResponse, error)) (*pb.TxnResponse, error) {
			resp, err := do()
			if slow {
				slow = false
				time.Sleep(30 * time.Second)
			}
			return resp, errors.Join(err, ctx.Err())
		}
		ctx, cancel := context.WithTimeout(b.trusted(), time.Second)
		defer cancel()
		if <-call(n, ctx, 2) == nil {
			b.Error("the call didn't fail")
		}
		b.wantKeys()
	})
}

// The response to the key's write is lost in a change of Primary.
func TestContenderInDoubt(t *testing.T) {
	eachCall(t, watch.Options{}, func(b *bubble, n *bubbleNode, call contendFunc) {
		lose := true
		n.txn = func(_ context.Context, do func() (*pb.TxnResponse, error)) (*pb.TxnResponse, error) {
			resp, err := do()
			if lose {
				lose = false
				return nil, primary.ErrUnknownOutcome
			}
			return resp, err
		}
		waiting := call(n, b.trusted(), 2)
		b.wantKeys("k/1", "k/2")
		b.revoke(1)
		must(b.T, <-waiting)
	})
}

// A client gives up on a partitioned node, and acquires the lock through another. The first node's late cleanup must
// not delete its key.
func TestLateWithdrawalSparesTheNextCall(t *testing.T) {
	eachCall(t, watch.Options{}, func(b *bubble, n *bubbleNode, call contendFunc) {
		ctx, leave := context.WithCancel(b.trusted())
		waiting := call(n, ctx, 2)
		n.cut.Store(true)
		leave()
		<-waiting
		b.revoke(1)
		must(b.T, <-call(b.node(), b.trusted(), 2))
		n.cut.Store(false)
		b.wantKeys("k/2")
	})
}
