//go:build linux

package process

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"
)

// storm is a cluster of two nodes and two electors to which random things happen.
type storm struct {
	*site
	rnd *rand.Rand
	h   *check.History
}

// TestStorm kills, wipes, pauses and continues nodes and electors at random while
// clients write through both nodes. At the end everything runs again, and there is
// one history.
func TestStorm(t *testing.T) {
	t.Parallel()
	// All in object storage: any disk may be deleted at any moment. test/e2e/faults does this
	// to clusters that commit by acks.
	c := newCluster(t, cluster.Nodes(2), cluster.Electors(2), cluster.EtcdAPI(), cluster.Set("replication.quorum", 0))
	s := &storm{site: c, rnd: random(t), h: check.NewHistory()}
	ctx := t.Context()
	s.follow()
	s.StartAll()
	s.AwaitPrimary()
	clients, watchers, loads := map[string]*load.Client{}, map[string]*load.Watcher{}, []*load.Load(nil)
	for _, node := range s.Nodes() {
		clients[node.ID] = node.Client()
		watchers[node.ID] = load.Watch(t, clients[node.ID], 1)
		loads = append(loads, startEtcdLoad(t, s.h, clients[node.ID], node.ID))
	}
	loads[0].More(t, ctx, 50)
	for round := range rounds(t, 12) {
		s.event(round)
		// A fault lasts for a random while, from far below to beyond the time in which
		// another Primary is elected.
		<-time.After(time.Duration(s.rnd.Int64N(int64(2 * cluster.FastPriorTimeout))))
	}
	for _, m := range s.Members() {
		s.mend(m)
	}
	s.AwaitPrimary()
	loads[0].More(t, ctx, 50)
	for _, l := range loads {
		l.Stop()
	}
	active := s.AwaitPrimary().ID
	s.conclude(ctx, s.h, watchers[active], clients[active])
}

// event mends a member or, as often, does something new to one that is well.
func (s *storm) event(round int) {
	well := slices.DeleteFunc(s.Members(), func(m *cluster.Member) bool { return m.Paused() || !m.Running() })
	if ill := cluster.Except(s.Members(), well...); len(well) == 0 || len(ill) > 0 && s.rnd.IntN(2) == 0 {
		m := ill[s.rnd.IntN(len(ill))]
		s.t.Logf("round %d: %s mended", round, m)
		s.mend(m)
		return
	}
	m := well[s.rnd.IntN(len(well))]
	// Half of what happens, happens to the Primary.
	if primary := s.Primary(); s.rnd.IntN(2) == 0 && slices.Contains(well, primary) {
		m = primary
	}
	s.t.Logf("round %d: %s %s, revision %d was known", round, m, s.harm(m), s.h.Acked())
}

func (s *storm) harm(m *cluster.Member) (what string) {
	if s.rnd.IntN(2) == 0 {
		m.Pause()
		return "paused"
	}
	m.Kill()
	what = "killed"
	if m.DataDir != "" && s.rnd.IntN(3) == 0 {
		what = "killed and wiped"
		m.Wipe()
	}
	if s.rnd.IntN(2) == 0 {
		what += " and started again"
		m.Start()
	}
	return what
}

func (s *storm) mend(m *cluster.Member) {
	switch {
	case m.Paused():
		m.Resume()
	case !m.Running():
		if m.State().Exited() { // not killed: it gave up by itself
			s.t.Errorf("%s ended by itself: %v", m.Name, m.State())
		}
		m.Start()
	}
}
