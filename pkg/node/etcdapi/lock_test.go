package etcdapi_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/devcluster"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/etcdapi/lockpb"
)

// contest is the shared fixture of the Lock and Campaign tests.
type contest struct {
	*testing.T
	kv    pb.KVClient
	lease pb.LeaseClient
	conn  *grpc.ClientConn
}

func newContest(t *testing.T) *contest {
	conn := start(t, etcdapi.ProfileEtcd).dial(t, "client")
	return &contest{t, pb.NewKVClient(conn), pb.NewLeaseClient(conn), conn}
}

func (c *contest) grant(id int64) {
	c.Helper()
	_, err := c.lease.LeaseGrant(c.Context(), &pb.LeaseGrantRequest{ID: id, TTL: 60})
	must(c.T, err)
}

// await returns when there are n keys below the name.
func (c *contest) await(name string, n int) {
	c.Helper()
	for range 1000 {
		r, err := c.kv.Range(c.Context(), &pb.RangeRequest{Key: []byte(name + "/"), RangeEnd: []byte(name + "0")})
		must(c.T, err)
		if len(r.Kvs) == n {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	c.Fatalf("there are never %d keys below %q", n, name)
}

type outcome[T any] struct {
	value T
	err   error
}

// later runs f in a new goroutine.
func later[T any](f func() (T, error)) <-chan outcome[T] {
	c := make(chan outcome[T], 1)
	go func() {
		v, err := f()
		c <- outcome[T]{v, err}
	}()
	return c
}

func TestLock(t *testing.T) {
	c := newContest(t)
	locks := lockClient{c.conn}
	lock := func(ctx context.Context, lease int64) <-chan outcome[*lockpb.LockResponse] {
		return later(func() (*lockpb.LockResponse, error) {
			return locks.Lock(ctx, &lockpb.LockRequest{Name: []byte("l"), Lease: lease})
		})
	}
	for id := int64(1); id <= 4; id++ {
		c.grant(id)
	}
	first := <-lock(t.Context(), 1)
	must(t, first.err)
	if string(first.value.Key) != "l/1" || first.value.Header.Revision == 0 {
		t.Errorf("locked: %v", first.value)
	}
	must(t, (<-lock(t.Context(), 1)).err) // lease 1 already holds the lock

	impatient, leave := context.WithCancel(t.Context())
	second := lock(impatient, 2)
	c.await("l", 2)
	expiring := lock(t.Context(), 3)
	c.await("l", 3)
	third := lock(t.Context(), 4)
	c.await("l", 4)
	leave()
	wantCode(t, (<-second).err, codes.Canceled)
	c.await("l", 3) // a cancelled caller leaves no key behind
	_, err := c.lease.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: 3})
	must(t, err)
	select {
	case got := <-third:
		t.Fatalf("two hold the lock: %v", got)
	case <-time.After(100 * time.Millisecond):
	}
	_, err = locks.Unlock(t.Context(), &lockpb.UnlockRequest{Key: first.value.Key})
	must(t, err)
	got := <-third
	must(t, got.err)
	if string(got.value.Key) != "l/4" {
		t.Errorf("locked: %v", got.value)
	}
	if got := <-expiring; status.Convert(got.err).Message() != "mutex: session is expired" {
		t.Errorf("with an ended lease: %v", got)
	}

	t.Run("without a lease", func(t *testing.T) {
		resp, err := locks.Lock(t.Context(), &lockpb.LockRequest{Name: []byte("own")})
		must(t, err)
		var lease int64
		_, err = fmt.Sscanf(string(resp.Key), "own/%x", &lease)
		must(t, err)
		if ttl, err := c.lease.LeaseTimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: lease}); err != nil || ttl.GrantedTTL != 60 {
			t.Errorf("its lease: %v, %v", ttl, err)
		}
	})
	t.Run("refused", func(t *testing.T) {
		_, err := locks.Lock(t.Context(), &lockpb.LockRequest{Name: []byte("l"), Lease: 99})
		wantCode(t, err, codes.NotFound)
		_, err = locks.Lock(t.Context(), &lockpb.LockRequest{Name: []byte("_netsy"), Lease: 1})
		wantCode(t, err, codes.InvalidArgument)
	})
}

// A waiting caller doesn't delay the node's shutdown.
func TestLockEndsWithTheNode(t *testing.T) {
	c := start(t, etcdapi.ProfileEtcd)
	conn := c.dial(t, "client")
	locks := lockClient{conn}
	_, err := locks.Lock(t.Context(), &lockpb.LockRequest{Name: []byte("l")})
	must(t, err)
	waiting := later(func() (*lockpb.LockResponse, error) {
		return locks.Lock(t.Context(), &lockpb.LockRequest{Name: []byte("l")})
	})
	(&contest{T: t, kv: pb.NewKVClient(conn)}).await("l", 2)
	began := time.Now()
	must(t, c.Close())
	wantCode(t, (<-waiting).err, codes.Unavailable)
	if d := time.Since(began); d > 5*time.Second {
		t.Errorf("the node took %s to stop", d)
	}
}

func TestElection(t *testing.T) {
	c := newContest(t)
	elections := electionClient{c.conn}
	name := []byte("e")
	campaign := func(value string, lease int64) <-chan outcome[*lockpb.CampaignResponse] {
		return later(func() (*lockpb.CampaignResponse, error) {
			return elections.Campaign(t.Context(), &lockpb.CampaignRequest{Name: name, Value: []byte(value), Lease: lease})
		})
	}
	observer, err := elections.Observe(t.Context(), &lockpb.LeaderRequest{Name: name})
	must(t, err)
	observe := func(want string) {
		t.Helper()
		r, err := observer.Recv()
		must(t, err)
		if string(r.Kv.Value) != want || r.Header.Revision < r.Kv.ModRevision || r.Header.MemberId == 0 {
			t.Errorf("observed %v, want %q", r, want)
		}
	}
	_, err = elections.Leader(t.Context(), &lockpb.LeaderRequest{Name: name})
	if status.Convert(err).Message() != "election: no leader" {
		t.Errorf("without a leader: %v", err)
	}
	c.grant(1)
	c.grant(2)
	first := <-campaign("a", 1)
	must(t, first.err)
	observe("a")
	second := campaign("b", 2)
	c.await("e", 2)
	_, err = elections.Proclaim(t.Context(), &lockpb.ProclaimRequest{Leader: first.value.Leader, Value: []byte("a2")})
	must(t, err)
	observe("a2")
	must(t, (<-campaign("a3", 1)).err) // lease 1 is already the leader, with another value
	observe("a3")
	leader, err := elections.Leader(t.Context(), &lockpb.LeaderRequest{Name: name})
	must(t, err)
	if string(leader.Kv.Key) != "e/1" || string(leader.Kv.Value) != "a3" {
		t.Errorf("leader: %v", leader)
	}
	_, err = elections.Resign(t.Context(), &lockpb.ResignRequest{Leader: first.value.Leader})
	must(t, err)
	got := <-second
	must(t, got.err)
	if l := got.value.Leader; string(l.Key) != "e/2" || l.Lease != 2 || string(l.Name) != "e" || l.Rev == 0 {
		t.Errorf("leader: %v", l)
	}
	observe("b")

	_, err = elections.Proclaim(t.Context(), &lockpb.ProclaimRequest{Leader: first.value.Leader, Value: []byte("late")})
	if status.Convert(err).Message() != "election: not leader" {
		t.Errorf("who has resigned proclaims: %v", err)
	}
	_, err = elections.Resign(t.Context(), &lockpb.ResignRequest{Leader: first.value.Leader})
	must(t, err)
	for _, err := range []error{
		errOf(elections.Proclaim(t.Context(), &lockpb.ProclaimRequest{})),
		errOf(elections.Resign(t.Context(), &lockpb.ResignRequest{})),
	} {
		if status.Convert(err).Message() != `"leader" field must be provided` {
			t.Errorf("without a leader's key: %v", err)
		}
	}
}

func errOf[T any](_ T, err error) error { return err }

// A caller that waits on another node keeps waiting across a change of Primary.
func TestLockOutlivesThePrimary(t *testing.T) {
	testutil.RealTime(t)
	if testing.Short() {
		t.Skip("three nodes")
	}
	c, err := devcluster.Start(t.Context(), devcluster.Options{Dir: t.TempDir(), Nodes: 3, Profile: etcdapi.ProfileEtcd})
	must(t, err)
	defer func() { must(t, c.Close()) }()
	cfg, err := c.ClientTLS()
	must(t, err)
	primary, replica := -1, (*grpc.ClientConn)(nil)
	for i, endpoint := range c.Endpoints() {
		conn := dial(t, strings.TrimPrefix(endpoint, "https://"), cfg)
		st, err := pb.NewMaintenanceClient(conn).Status(t.Context(), &pb.StatusRequest{})
		must(t, err)
		if st.Leader == st.Header.MemberId {
			primary = i
		} else {
			replica = conn
		}
	}
	locks := lockClient{replica}
	held, err := locks.Lock(t.Context(), &lockpb.LockRequest{Name: []byte("l")})
	must(t, err)
	waiting := later(func() (*lockpb.LockResponse, error) {
		return locks.Lock(t.Context(), &lockpb.LockRequest{Name: []byte("l")})
	})
	(&contest{T: t, kv: pb.NewKVClient(replica)}).await("l", 2)
	must(t, c.StopNode(primary))
	_, err = locks.Unlock(t.Context(), &lockpb.UnlockRequest{Key: held.Key})
	must(t, err)
	must(t, (<-waiting).err)
}
