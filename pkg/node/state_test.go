package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/cluster/primary"
	"github.com/netsy-io/netsy/internal/health"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Lost fires only after a full grace period without a leader. If a leader returns in time, channels obtained earlier
// stay open too.
func TestLeaderLostAfterTheGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newState()
		defer s.close()
		term := &primary.Term{}
		lead := func(r *primary.Term) { s.setRole(pb.PrimaryState_PRIMARY_STATE_REPLICA, r) }

		lead(term)
		held := s.Lost()
		time.Sleep(2 * health.LeaderlessGrace)
		if !s.HasLeader() || isClosed(held) {
			t.Fatal("a leader counts as lost")
		}
		lead(nil)
		time.Sleep(health.LeaderlessGrace - 1)
		synctest.Wait()
		if s.HasLeader() || isClosed(held) {
			t.Fatal("told before the grace was over")
		}
		lead(term)
		time.Sleep(2 * health.LeaderlessGrace)
		synctest.Wait()
		if !s.HasLeader() || isClosed(held) || isClosed(s.Lost()) {
			t.Fatal("told though a leader came in time")
		}
		lead(nil)
		lead(nil) // doesn't restart the grace period
		time.Sleep(health.LeaderlessGrace)
		synctest.Wait()
		if !isClosed(held) || !isClosed(s.Lost()) {
			t.Fatal("not told after the grace")
		}
		lead(term)
		if isClosed(s.Lost()) {
			t.Fatal("the new leader counts as lost")
		}
	})
}

func TestOlderClusterStatesAreIgnored(t *testing.T) {
	n := &Node{o: Options{ClusterID: "c"}, state: newState(), log: hclog.NewNullLogger()}
	defer n.state.close()
	for _, cs := range []*pb.ClusterState{
		{ClusterId: "c", Seq: 5, Epoch: 2},
		{ClusterId: "c", Seq: 4, Epoch: 1},
		{ClusterId: "other", Seq: 9, Epoch: 9},
	} {
		n.learn(cs)
	}
	if cs := n.ClusterState(); cs.Seq != 5 || cs.Epoch != 2 {
		t.Fatal(cs)
	}
	n.learn(&pb.ClusterState{ClusterId: "c", Seq: 5, Epoch: 2, Members: []*pb.Member{{NodeId: "x"}}}) // the members may change without a new Seq
	if cs := n.ClusterState(); len(cs.Members) != 1 {
		t.Fatal(cs)
	}
}

// A node accepts clients once it has caught up, however long that takes, or when it finds no Primary.
func TestAwaitUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			name         string
			loads, leads time.Duration // time until it has loaded, and until there is a leader; 0 means never
			want         time.Duration
		}{
			{"no Primary", 0, 0, primaryDiscoveryTimeout},
			{"it catches up", time.Minute, time.Minute, time.Minute},
			{"nobody leads afterwards", time.Minute, 0, time.Minute + primaryDiscoveryTimeout},
			{"it is elected", 0, primaryDiscoveryTimeout / 3, primaryDiscoveryTimeout / 3},
		} {
			n := &Node{state: newState()}
			n.loading.Store(c.loads > 0)
			if c.loads > 0 {
				time.AfterFunc(c.loads, func() { n.loading.Store(false) })
			}
			if c.leads > 0 {
				time.AfterFunc(c.leads, func() { n.state.setRemote(&remote{following: t.Context()}) })
			}
			start := time.Now()
			n.awaitUse(t.Context())
			if took := time.Since(start); took < c.want-primaryDiscoveryTimeout/10 || took > c.want+primaryDiscoveryTimeout/10 {
				t.Errorf("%s: after %s, want %s", c.name, took, c.want)
			}
			n.state.close()
		}
	})
}
