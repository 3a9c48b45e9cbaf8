package node

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/primary"
)

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// A stream that began under one Primary is told when the node gives up on a later one, and not before.
func TestLeaderLost(t *testing.T) {
	s := newState()
	lead := func(r *primary.Term) { s.setRole(pb.PrimaryState_PRIMARY_STATE_REPLICA, r) }
	lead(&primary.Term{})
	held := s.Lost()
	lead(nil)
	lead(&primary.Term{})
	if s.giveUpOnLeader(); !s.HasLeader() || isClosed(held) {
		t.Fatal("a late assessment has ended the streams of a node with a leader")
	}
	lead(nil)
	if s.HasLeader() || isClosed(held) {
		t.Fatal("the streams ended before the node gave up")
	}
	s.giveUpOnLeader()
	if s.giveUpOnLeader(); !isClosed(held) || !isClosed(s.Lost()) {
		t.Fatal("the streams outlast the leader")
	}
	if lead(&primary.Term{}); isClosed(s.Lost()) {
		t.Fatal("the new leader counts as lost")
	}
}

func TestOlderClusterStatesAreIgnored(t *testing.T) {
	n := &Node{o: Options{ClusterID: "c"}, state: newState(), log: hclog.NewNullLogger()}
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

// The first state after a start shows an election only if the node has yet to serve that term.
func TestFirstElectionIsRecorded(t *testing.T) {
	store, err := mvcc.Open(t.Context(), mvcc.Options{Dir: t.TempDir(), ClusterID: "c", NodeID: "a"})
	testutil.Must(t, err)
	defer store.Close()
	_, err = store.Serve(t.Context(), 2)
	testutil.Must(t, err)
	for _, c := range []struct {
		primary string
		epoch   int64
		want    int
	}{{"a", 3, 1}, {"a", 2, 0}, {"b", 3, 0}} {
		n := &Node{o: Options{ClusterID: "c", NodeID: "a"}, state: newState(), mvcc: store}
		named := &pb.NodeRef{NodeId: c.primary, Incarnation: store.Incarnation()}
		n.learn(&pb.ClusterState{ClusterId: "c", Seq: 5, Epoch: c.epoch, Primary: named})
		if got := len(n.activity.elections); got != c.want {
			t.Errorf("%s in epoch %d: %d elections, want %d", c.primary, c.epoch, got, c.want)
		}
	}
}

// A node accepts clients once it has caught up, however long that takes, or when it finds no Primary.
func TestAwaitUse(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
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
			n.loader.loading.Store(c.loads > 0)
			if c.loads > 0 {
				time.AfterFunc(c.loads, func() { n.loader.loading.Store(false) })
			}
			if c.leads > 0 {
				time.AfterFunc(c.leads, func() { n.state.setRemote(&remote{following: t.Context()}) })
			}
			start := time.Now()
			n.awaitUse(t.Context())
			if took := time.Since(start); took < c.want-primaryDiscoveryTimeout/10 || took > c.want+primaryDiscoveryTimeout/10 {
				t.Errorf("%s: after %s, want %s", c.name, took, c.want)
			}
		}
	})
}
