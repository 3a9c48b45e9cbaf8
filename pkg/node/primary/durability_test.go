package primary

import (
	"slices"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

func TestWantedDurability(t *testing.T) {
	self, a, b := ref(0), ref(1), ref(2)
	wiped := registry.NodeRef{NodeID: a.NodeID, Incarnation: "new"}
	up := func(r registry.NodeRef) Replica { return Replica{Ref: r, Connected: true, Healthy: true} }
	all := map[registry.NodeRef]bool{a: true, b: true, wiped: true}
	local := &registry.Local{Node: self, Epoch: 1, Window: time.Second}
	const quorum, os = registry.ModeQuorum, registry.ModeObjectStorage
	for _, c := range []struct {
		name   string
		s      ruleInputs
		mode   registry.Mode
		voters []registry.NodeRef
	}{
		{"alone", ruleInputs{quorum: -1}, os, []registry.NodeRef{self}},
		{"a follower that has not caught up", ruleInputs{quorum: -1, replicas: []Replica{up(a)}}, os, []registry.NodeRef{self}},
		{"a follower that has", ruleInputs{quorum: -1, replicas: []Replica{up(a)}, caught: all}, quorum, []registry.NodeRef{self, a}},
		{"two at once", ruleInputs{quorum: -1, replicas: []Replica{up(b), up(a)}, caught: all}, quorum, []registry.NodeRef{self, a, b}},
		{"receipts switched off", ruleInputs{quorum: 0, replicas: []Replica{up(a)}, caught: all}, os, []registry.NodeRef{self, a}},
		{"a voter is silent", ruleInputs{quorum: -1, counting: true, voters: []registry.NodeRef{a, self, b}, silent: []registry.NodeRef{b}, replicas: []Replica{up(a)}, caught: all}, quorum, []registry.NodeRef{a, self}},
		{"a voter is unavailable, and acks don't count", ruleInputs{quorum: -1, voters: []registry.NodeRef{a, self, b}, replicas: []Replica{up(a)}, caught: all}, quorum, []registry.NodeRef{a, self}},
		{"a follower on probation", ruleInputs{quorum: -1, onProbation: []registry.NodeRef{a}, replicas: []Replica{up(a)}, caught: all}, os, []registry.NodeRef{self}},
		{"two were five", ruleInputs{quorum: -1, mostVoters: 5, replicas: []Replica{up(a)}, caught: all}, os, []registry.NodeRef{self, a}},
		{"two were four", ruleInputs{quorum: -1, mostVoters: 4, replicas: []Replica{up(a)}, caught: all}, quorum, []registry.NodeRef{self, a}},
		{"a voter is unavailable", ruleInputs{quorum: -1, counting: true, voters: []registry.NodeRef{a, self, b}, replicas: []Replica{up(a)}, caught: all}, quorum, []registry.NodeRef{a, self, b}},
		{"too many are away", ruleInputs{quorum: -1, counting: true, voters: []registry.NodeRef{a, self}}, os, []registry.NodeRef{self}},
		{"static: one receipt of one", ruleInputs{quorum: 1, replicas: []Replica{up(a)}, caught: all}, quorum, []registry.NodeRef{self, a}},
		{"static: two receipts of one", ruleInputs{quorum: 2, replicas: []Replica{up(a)}, caught: all}, os, []registry.NodeRef{self, a}},
		{"a voter to be removed", ruleInputs{quorum: -1, voters: []registry.NodeRef{self, a, b}, removed: []registry.NodeRef{b}, replicas: []Replica{up(a)}, caught: all}, quorum, []registry.NodeRef{self, a}},
		{"one to be removed that is there", ruleInputs{quorum: -1, voters: []registry.NodeRef{self, a}, removed: []registry.NodeRef{a}, replicas: []Replica{up(a)}, caught: all}, os, []registry.NodeRef{self}},
		{"a wiped voter is back", ruleInputs{quorum: -1, voters: []registry.NodeRef{self, a}, replicas: []Replica{up(wiped)}, caught: all}, quorum, []registry.NodeRef{self, wiped}},
		{"a wiped voter is back, not caught up", ruleInputs{quorum: -1, voters: []registry.NodeRef{self, a, b}, replicas: []Replica{up(wiped), up(b)}, caught: map[registry.NodeRef]bool{b: true}}, quorum, []registry.NodeRef{self, b}},
		{"the Primary's own lost incarnation", ruleInputs{quorum: -1, voters: []registry.NodeRef{{NodeID: self.NodeID, Incarnation: "old"}, a}, replicas: []Replica{up(a)}, caught: all}, quorum, []registry.NodeRef{a, self}},
		{"leaving", ruleInputs{quorum: -1, leaving: true, voters: []registry.NodeRef{self, a, b}, replicas: []Replica{up(a), up(b)}, caught: all}, os, []registry.NodeRef{a, b}},
		{"handing over", ruleInputs{quorum: -1, handingOver: true, voters: []registry.NodeRef{self, a, b}, replicas: []Replica{up(a), up(b)}, caught: all}, os, []registry.NodeRef{self, a, b}},
		{"alone, with a loss window", ruleInputs{quorum: -1, local: local}, quorum, []registry.NodeRef{self}},
		{"alone, receipts switched off", ruleInputs{quorum: 0, local: local}, quorum, []registry.NodeRef{self}},
		{"alone, and a deregistered node is a voter", ruleInputs{quorum: -1, local: local, voters: []registry.NodeRef{self, a}}, quorum, []registry.NodeRef{self}},
		{"alone, with a new disk", ruleInputs{quorum: -1, local: local, voters: []registry.NodeRef{{NodeID: self.NodeID, Incarnation: "old"}}}, quorum, []registry.NodeRef{self}},
		{"alone, leaving", ruleInputs{quorum: -1, local: local, leaving: true, voters: []registry.NodeRef{self}}, os, []registry.NodeRef{}},
		{"alone, handing over", ruleInputs{quorum: -1, local: local, handingOver: true, voters: []registry.NodeRef{self}}, os, []registry.NodeRef{self}},
		{"silent", ruleInputs{quorum: -1, replicas: []Replica{{Ref: a, Connected: true}}, caught: all}, os, []registry.NodeRef{self}},
		{"left", ruleInputs{quorum: -1, replicas: []Replica{{Ref: a, Receipt: 9}}, caught: all}, os, []registry.NodeRef{self}},
	} {
		c.s.self = self
		d := c.s.wanted()
		byDisk := c.s.local != nil && c.mode == quorum
		if byDisk {
			c.s.quorum = 0 // an election then needs the disk, whatever is configured
		}
		if d.Mode != c.mode || !slices.Equal(d.Voters, c.voters) || d.Quorum != c.s.quorum || (d.Alone() != nil) != byDisk || (d.Local != nil) != byDisk {
			t.Errorf("%s: %+v, want mode %s, voters %v", c.name, d, c.mode, c.voters)
		}
		if again := c.s.wanted(); !again.Equal(d) {
			t.Errorf("%s: not the same twice: %+v, %+v", c.name, d, again)
		}
	}
}
