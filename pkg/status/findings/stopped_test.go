package findings

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// shutDown returns three nodes that have stopped together, and so are still registered.
func shutDown(cause peer.Cause, roles ...presence.Role) *Observation {
	return all(fails(peer.WithCause(cause, errors.New("no answer")))).with(func(s *Observation) {
		s.URL, s.View.Elector, s.View.Durability.Mode = "s3://b/p", nil, registry.ModeObjectStorage
		s.View.EndedCleanly = true
		for _, n := range s.View.Nodes {
			s.View.Processes = append(s.View.Processes, settings.Process{Role: presence.Node, Name: n.NodeID, BuiltIn: roles})
		}
	})
}

func TestStoppedNeedsEvidence(t *testing.T) {
	but := func(change func(*Observation)) *Observation {
		return shutDown(peer.Timeout, presence.Elector).with(change)
	}
	leads := &clusterview.Leader{LeaderID: "e"}
	for name, s := range map[string]*Observation{
		"their machines are gone":       shutDown(peer.Timeout, presence.Elector),
		"their ports are closed":        shutDown(peer.NothingListens),
		"only a separate elector stays": but(func(s *Observation) { s.View.Nodes, s.View.Elector = nil, leads }),
	} {
		testutil.Equal(t, "the verdict if "+name, s.Report().Verdict, Stopped)
	}
	for name, s := range map[string]*Observation{
		"they were killed":           but(func(s *Observation) { s.View.Elector = leads }),
		"they ended with an error":   but(func(s *Observation) { s.View.EndedCleanly = false }),
		"their disks have writes":    but(func(s *Observation) { s.View.Durability.Mode = registry.ModeQuorum }),
		"one answers":                but(func(s *Observation) { s.View.Nodes[1] = three(nil).View.Nodes[1] }),
		"one was not asked":          but(func(s *Observation) { s.View.Nodes[1].Error = "" }),
		"one sleeps":                 but(func(s *Observation) { s.View.Nodes[1].Asleep = true }),
		"a document is unreadable":   but(func(s *Observation) { s.View.Problems = []string{"x"} }),
		"none has ever been Primary": but(func(s *Observation) { s.View.Epoch = 0 }),
		"the status page asks":       but(func(s *Observation) { s.URL = "" }),
		"its history is gone":        but(func(s *Observation) { s.View.Reach = &clusterview.RestoreWindow{} }),
		"they may be cut off":        shutDown(peer.Timeout),
	} {
		if r := s.Report(); r.Verdict == Stopped {
			t.Errorf("%s: got %v, want another verdict", name, r)
		}
	}
}

func TestRoleAtItsQuotaIsANote(t *testing.T) {
	r := three(nil).with(func(s *Observation) {
		s.View.Users = &clusterview.Users{Quotas: []clusterview.RoleQuota{
			{Role: "full", InUse: 99, Bytes: 100}, {Role: "roomy", InUse: 50, Bytes: 100}, {Role: "unlimited", InUse: 99},
		}}
	}).Report()
	testutil.Equal(t, "the verdict", r.Verdict, Healthy)
	testutil.Contains(t, "the findings", fmt.Sprint(r.Findings), "The role full")
	testutil.Lacks(t, "the findings", fmt.Sprint(r.Findings), "roomy", "unlimited")
}

func TestStoppedWithoutItsLastChunk(t *testing.T) {
	short := func(s *Observation) {
		s.View.Cluster = &registry.Cluster{Logged: record.Pos{Epoch: 1, Revision: 9}}
		s.View.ObjectLog = &clusterview.LogEnd{Epoch: 1, Revision: 8}
		s.End = s.Leadership
	}
	r := shutDown(peer.Timeout, presence.Elector).with(short).Report()
	testutil.Equal(t, "the verdict", r.Verdict, Down)
	testutil.Contains(t, "the command", r.Findings[0].Command, "cluster recover --accept-data-loss")

	s := shutDown(peer.Timeout, presence.Elector).with(short)
	s.End = s.Leadership.Add(-time.Second)
	testutil.Equal(t, "the findings if the log was read first", len(shortLogFindings(s)), 0)
}

// All members answer, but the disks that had the log's end were replaced.
func TestRebuildFromShortDisksLosesWrites(t *testing.T) {
	end := record.Pos{Epoch: 1, Revision: 5}
	for tail, lossless := range map[int64]bool{8: false, 9: true} {
		n := clusterview.Asked{Answer: &peerpb.NodeState{
			NodeId: "n1", PrimaryState: peerpb.PrimaryState_PRIMARY_STATE_REPLICA, Tail: &peerpb.Pos{Epoch: 1, Revision: tail},
			History: &peerpb.History{Mismatch: string(registry.MismatchShort)},
		}}
		p, err := PlanRebuild(&registry.Cluster{Epoch: 1, Logged: record.Pos{Epoch: 1, Revision: 9}}, end, []clusterview.Asked{n})
		testutil.Must(t, err)
		testutil.Equal(t, fmt.Sprint("lossless from revision ", tail), p.Lossless(), lossless)
	}
}
