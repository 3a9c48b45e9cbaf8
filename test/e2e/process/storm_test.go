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

// storm injects random faults into a cluster of two nodes and two electors.
type storm struct {
	*site
	rnd *rand.Rand
	h   *check.History
}

// TestStorm randomly kills, wipes, pauses and resumes nodes and electors while clients write through both nodes. It
// then restores all members and checks the history.
func TestStorm(t *testing.T) {
	t.Parallel()
	// Commit through object storage, so that any disk can be deleted at any time. test/e2e/faults covers quorum
	// commits.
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
		// Faults last from much less than a failover to more than one.
		<-time.After(time.Duration(s.rnd.Int64N(int64(2 * cluster.FastPriorTimeout))))
	}
	for _, m := range s.Members() {
		s.repair(m)
	}
	s.AwaitPrimary()
	loads[0].More(t, ctx, 50)
	for _, l := range loads {
		l.Stop()
	}
	active := s.AwaitPrimary().ID
	s.conclude(ctx, s.h, watchers[active], clients[active])
}

// event either restores a member or injects a fault into a healthy one, with equal probability.
func (s *storm) event(round int) {
	well := slices.DeleteFunc(s.Members(), func(m *cluster.Member) bool { return m.Paused() || !m.Running() })
	if ill := cluster.Except(s.Members(), well...); len(well) == 0 || len(ill) > 0 && s.rnd.IntN(2) == 0 {
		m := ill[s.rnd.IntN(len(ill))]
		s.t.Logf("round %d: %s repaired", round, m)
		s.repair(m)
		return
	}
	m := well[s.rnd.IntN(len(well))]
	// Half of the faults target the Primary.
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

func (s *storm) repair(m *cluster.Member) {
	switch {
	case m.Paused():
		m.Resume()
	case !m.Running():
		if m.State().Exited() { // it exited on its own
			s.t.Errorf("%s ended by itself: %v", m.Name, m.State())
		}
		m.Start()
	}
}
