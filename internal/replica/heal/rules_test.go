package heal

import (
	"slices"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

// choices is a number whose digits choose one case among all.
type choices int

func pick[T any](c *choices, among ...T) T {
	i := int(*c) % len(among)
	*c /= choices(len(among))
	return among[i]
}

// everyCase calls try with every combination of its picks.
func everyCase(try func(*choices)) {
	for n := choices(0); ; n++ {
		rest := n
		if try(&rest); rest > 0 {
			return
		}
	}
}

func TestNotAllNodesReload(t *testing.T) {
	const right = uint64(0)
	everyCase(func(c *choices) {
		nodes := make([]peerSum, 4)
		for i := range nodes {
			nodes[i] = peerSum{pick(c, right, 1, 2), pick(c, true, false)}
		}
		nodes = nodes[:pick(c, 1, 2, 3, 4)]
		doubted, soundOneExists := pick(c, true, false), slices.Contains(nodes, peerSum{right, true})
		for i, n := range nodes {
			peers := slices.Delete(slices.Clone(nodes), i, i+1)
			if v := judge(n.sum, peers, new(right), doubted); (v == reload) != (n.sum != right && soundOneExists) || (v == agrees) != (n.sum == right) {
				t.Fatalf("node %d of %v: verdict %d", i, nodes, v)
			}
			split := slices.ContainsFunc(nodes, func(p peerSum) bool { return p.sum != nodes[0].sum })
			if v := judge(n.sum, peers, nil, doubted); v == reload || v == stay || (v == askBucket) != (split || doubted) || v == agrees && len(peers) == 0 {
				t.Fatalf("without the bucket, node %d of %v: verdict %d", i, nodes, v)
			}
		}
	})
}

func TestNoOnlyCopyIsDropped(t *testing.T) {
	ref := func(id, incarnation string) registry.NodeRef {
		return registry.NodeRef{NodeID: id, Incarnation: incarnation}
	}
	self, earlier, other, none := ref("a", "2"), ref("a", "1"), ref("b", "1"), ref("", "")
	positions := []record.Pos{{}, {Epoch: 1, Revision: 1}, {Epoch: 1, Revision: 3}, {Epoch: 2, Revision: 2}, {Epoch: 2, Revision: 9}}
	everyCase(func(c *choices) {
		tail, logged, uploaded := pick(c, 0, 1, 2, 3, 4), pick(c, 0, 1, 2, 3, 4), pick(c, 0, 1, 2, 3, 4)
		voter, lone, lost := pick(c, self, earlier, other), pick(c, none, self, earlier, other), pick(c, false, true)
		s := standing{self: self, tail: positions[tail], logged: positions[logged], primaryLogged: positions[uploaded]}
		s.primary, s.cluster.Primary = pick(c, none, self, earlier, other), pick(c, none, self, earlier, other)
		s.cluster.Durability.Voters = []registry.NodeRef{voter}
		if lone != none {
			s.cluster.Durability.Local = &registry.Local{Node: lone}
		}
		if lost {
			s.cluster.Loss = registry.Loss{After: 1, Until: 8}
		}
		anotherCopyStays := s.primary == other && s.cluster.Primary == other
		mayHoldLostWrites := lost && logged < tail && tail < 4
		if want := anotherCopyStays && voter != self && lone != self && uploaded >= tail && !mayHoldLostWrites; (whyKeepCopy(s) == "") != want {
			t.Fatalf("%+v: %q", s, whyKeepCopy(s))
		}
		if want := anotherCopyStays && voter != earlier && lone != earlier && !lost; mayEmptyAside(s) != want {
			t.Fatalf("%+v: damaged files may go: %t", s, !want)
		}
	})
}

func TestOnlyAReloadThatHelps(t *testing.T) {
	const mb = 1 << 20
	for p, helps := range map[prospect]bool{
		{own: 100 * mb, needed: mb, tail: 5, snapshot: 6}:                     true,
		{own: 100 * mb, tail: 5, snapshot: 6}:                                 false,
		{own: 100 * mb, needed: 80 * mb, tail: 5, snapshot: 6}:                false,
		{free: 20 * mb, own: 100 * mb, needed: 80 * mb, tail: 5, snapshot: 6}: true,
		{free: 90 * mb, own: 100 * mb, needed: 90 * mb, tail: 5, snapshot: 6}: false,
		{own: 100 * mb, needed: mb, tail: 5, snapshot: 4, running: time.Hour}: false,
		{own: 100 * mb, needed: mb, tail: 5, snapshot: 5}:                     false,
		{own: 100 * mb, needed: mb, snapshot: 5}:                              false,
		{own: 100 * mb, needed: mb, snapshot: 5, running: time.Hour}:          true,
	} {
		if why := whyNoUse(p); (why == "") != helps {
			t.Errorf("%+v: %q", p, why)
		}
	}
}
