package findings

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func TestMissingElectorIsOneFinding(t *testing.T) {
	const unheard = "no elector has been heard for 8s"
	warns := func(n *node) {
		n.Answer.Readiness.WarningCode, n.Answer.Readiness.Warning = string(CodeNoElector), unheard
	}
	waits := func(n *node) {
		n.Answer.Readiness.Code, n.Answer.Readiness.Reason = string(CodeNoElector), unheard
	}
	lapsed := func(s *Observation) { s.Renewed = s.Leadership.Add(-time.Minute) }
	for name, s := range map[string]*Observation{
		"the lock has lapsed":      all(warns).with(lapsed),
		"only the nodes notice":    all(warns),
		"the Primary is dead, too": three(fails(syscall.ECONNREFUSED), 0).with(lapsed),
		"the cluster hasn't begun": all(waits).with(func(s *Observation) {
			s.Trouble, s.Leadership = registry.ErrNotFound, time.Time{}
			s.Waiting = []string{"n0", "n1", "n2"}
		}),
	} {
		found := s.Diagnose()
		if len(found) != 1 || !strings.Contains(found[0].String(), "netsy-elector") {
			t.Errorf("%s: want one finding that says how to start an elector, got %v", name, found)
		}
		for _, n := range s.View.Nodes {
			if n.State != nil {
				testutil.Equal(t, name+": the note of "+n.NodeID, n.State.Note(), "")
			}
		}
	}

	// A node that alone hears no elector has a fault of its own.
	s := three(warns, 1)
	testutil.Equal(t, "one node is cut off: an elector is missing", s.LacksElector(), false)
	testutil.Equal(t, "one node is cut off: the nodes at fault", fmt.Sprint(s.Diagnose()[0].Nodes), "[n1]")
}

func TestOwnTimeoutShowsNoLostQuorum(t *testing.T) {
	timesOut, isDead := fails(context.DeadlineExceeded), fails(syscall.ECONNREFUSED)
	serves := func(n *node) { n.Answer.Readiness.Code = string(CodeOK) }
	waits := func(n *node) { n.Answer.Readiness.Code = string(CodeNoPrimary) }
	c := registry.Cluster{Epoch: 1, Primary: ref(0, "1"), Durability: registry.Durability{
		Mode: registry.ModeQuorum, Quorum: registry.QuorumMajority, Voters: []registry.NodeRef{ref(0, "1"), ref(1, "1"), ref(2, "1")}}}
	for name, tc := range map[string]struct {
		nodes [3]func(*node) // the first is the Primary
		lost  bool
	}{
		"all time out":              {[3]func(*node){timesOut, timesOut, timesOut}, false},
		"a replica serves":          {[3]func(*node){timesOut, timesOut, serves}, false},
		"a replica is dead":         {[3]func(*node){timesOut, isDead, serves}, false},
		"a replica lacks a Primary": {[3]func(*node){timesOut, timesOut, waits}, true},
		"the Primary is dead":       {[3]func(*node){isDead, timesOut, waits}, true},
	} {
		nodes := []node{replica(0), replica(1), replica(2)}
		for i, change := range tc.nodes {
			change(&nodes[i])
		}
		found := fmt.Sprint(observe(c, nodes...).Diagnose())
		for _, claim := range []string{"An election needs 2 of the 3 voters", "--accept-data-loss"} {
			if strings.Contains(found, claim) != tc.lost {
				t.Errorf("%s: want %q to appear: %t; got %s", name, claim, tc.lost, found)
			}
		}
	}
}

func TestLockShowsWhetherAnUnaskedNodeLives(t *testing.T) {
	c := registry.Cluster{Epoch: 1, Primary: ref(0, "1"), Durability: registry.Durability{Mode: registry.ModeObjectStorage}}
	for _, tc := range []struct {
		quiet bool
		age   time.Duration
		want  Verdict
	}{
		{false, 8 * time.Second, Unknown}, {false, 9 * time.Second, Degraded},
		{true, 68 * time.Second, Unknown}, {true, 69 * time.Second, Degraded},
	} {
		s := observe(c, replica(0))
		s.View.Asked, s.Asked, s.View.Nodes[0].State = false, time.Time{}, nil
		s.View.Elector = &clusterview.Leader{LeaderID: leaderlock.NodeLeaderID("n0", "1"), Quiet: tc.quiet}
		s.DateLock(tc.age)
		r := s.Report()
		if isDead := strings.Contains(fmt.Sprint(r.Findings), "n0 has shown no sign of life"); r.Verdict != tc.want || isDead != (tc.want == Degraded) {
			t.Errorf("quiet: %t, written %v ago: got %+v, want %s", tc.quiet, tc.age, r, tc.want)
		}
	}
}
