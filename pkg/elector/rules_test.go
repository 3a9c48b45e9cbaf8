package elector

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

func ref(i int) registry.NodeRef {
	return registry.NodeRef{NodeID: fmt.Sprintf("n%d", i), Incarnation: "i"}
}

func refs(mask uint) (rs []registry.NodeRef) {
	for i := range bits.Len(mask) {
		if mask>>i&1 != 0 {
			rs = append(rs, ref(i))
		}
	}
	return rs
}

type candidate struct {
	Node      registry.NodeRef
	Tail      record.Pos
	StartTime int64
}

func chooseAmong(cs []candidate, w TransferHint) candidate {
	var states []*peerpb.NodeState
	for _, c := range cs {
		tail := &peerpb.Pos{Epoch: int64(c.Tail.Epoch), Revision: int64(c.Tail.Revision)}
		states = append(states, &peerpb.NodeState{NodeId: c.Node.NodeID, Tail: tail, StartTimeUnixNano: c.StartTime})
	}
	return cs[slices.Index(states, choose(states, w, ""))]
}

// For every pair and triple of candidates in a small domain, and every hint, choose picks the best one regardless of
// order. The hint never outweighs a longer history.
func TestChooseExhaustively(t *testing.T) {
	var all []candidate
	for e := range 3 {
		for r := range 2 {
			for s := range 2 {
				for n := range 3 {
					all = append(all, candidate{Node: ref(n), Tail: record.Pos{Epoch: record.Epoch(e), Revision: record.Revision(r)}, StartTime: int64(s)})
				}
			}
		}
	}
	hints := []TransferHint{{}}
	for e := range 3 {
		for _, to := range []string{"", "n0", "n1", "n9"} {
			hints = append(hints, TransferHint{Epoch: record.Epoch(e), SteppedDown: "n2", Successor: to})
		}
	}
	for _, w := range hints {
		rank := func(c candidate) int {
			hinted := 0
			if w.Epoch > 0 && c.Tail.Epoch == w.Epoch {
				switch c.Node.NodeID {
				case w.SteppedDown:
					hinted = -1
				case w.Successor:
					hinted = 1
				}
			}
			return int(c.Tail.Epoch)*100000 + int(c.Tail.Revision)*10000 + hinted*1000 + int(c.StartTime)*10 + int(c.Node.NodeID[1]-'0')
		}
		for _, a := range all {
			for _, b := range all {
				for _, c := range all {
					got := chooseAmong([]candidate{a, b, c}, w)
					if want := max(rank(a), rank(b), rank(c)); rank(got) != want {
						t.Fatalf("of %v, %v, %v chose %v by %+v", a, b, c, got, w)
					}
					if got.Tail.Less(a.Tail) || got.Tail.Less(b.Tail) || got.Tail.Less(c.Tail) {
						t.Fatalf("of %v, %v, %v chose %v, which isn't the longest history, by %+v", a, b, c, got, w)
					}
				}
			}
		}
		for _, a := range all { // a lone candidate is chosen, whatever the hint
			if got := chooseAmong([]candidate{a}, w); got != a {
				t.Errorf("%v alone: chose %v by %+v", a, got, w)
			}
		}
	}
}

// allAnswers returns every node state in a small domain, and nil.
func allAnswers() []*peerpb.NodeState {
	out := []*peerpb.NodeState{nil}
	for _, inc := range []string{"i", "another"} {
		for h := range peerpb.Health_name {
			for p := range peerpb.PrimaryState_name {
				for served := int64(3); served <= 5; served++ {
					for promised := served; promised <= 5; promised++ {
						out = append(out, &peerpb.NodeState{
							NodeId: "n0", Incarnation: inc, Health: peerpb.Health(h), PrimaryState: peerpb.PrimaryState(p),
							ServedEpoch: served, PromisedEpoch: promised,
						})
					}
				}
			}
		}
	}
	return out
}

// priorFacts describes a scene in the terms of the first step's specification.
type priorFacts struct {
	Primary registry.NodeRef
	Answer  *peerpb.NodeState

	Announced, Patience, LeasesOver, LeaseFree, Lost, Followed, PromisedNext, Unfit bool
}

func (p priorFacts) judge() action {
	s := newScene()
	s.cluster.Primary = p.Primary
	for _, c := range []struct {
		applies bool
		change  change
	}{
		{p.Announced, toldAgo(time.Minute)},
		{p.Announced && p.Patience, toldAgo(0)},
		{!p.LeasesOver, leased},
		{p.LeaseFree, leaseFree},
		{p.Lost, portClosed},
		{!p.Followed, abandoned},
		{p.PromisedNext, promised(1, 5)},
		{p.Unfit, slowDisk(0)},
		{!p.Unfit, silentFor(time.Second)},
	} {
		if c.applies {
			c.change(s)
		}
	}
	return prior{s.view(), p.Answer}.judge()
}

// The test checks the invariants of each action, for every input.
func TestJudgeExhaustively(t *testing.T) {
	bools := []bool{false, true}
	for _, a := range allAnswers() {
		for _, over := range bools {
			for _, told := range bools {
				for _, patience := range bools {
					for _, primary := range []registry.NodeRef{{}, ref(0)} {
						for _, next := range bools {
							p := priorFacts{Primary: primary, Answer: a, Announced: told, Patience: patience, LeasesOver: over, PromisedNext: next}
							checkVerdict(t, p, p.judge())
						}
					}
				}
			}
		}
	}
	if (prior{view: &view{}}).judge() != proceed {
		t.Error("the first term waits for something")
	}
}

func checkVerdict(t *testing.T, p priorFacts, got action) {
	t.Helper()
	a := p.Answer
	genuine := a != nil && peer.RefOf(a) == p.Primary && a.PrimaryState != peerpb.PrimaryState_PRIMARY_STATE_UNSPECIFIED
	isLeader := genuine && a.ServedEpoch == 4 && a.PrimaryState != peerpb.PrimaryState_PRIMARY_STATE_REPLICA
	steppedDown := genuine && a.ServedEpoch == 4 && !isLeader
	notBegun := genuine && a.ServedEpoch < 4 && a.PromisedEpoch <= 4
	degraded := genuine && a.Health == peerpb.Health_HEALTH_DEGRADED && a.PrimaryState != peerpb.PrimaryState_PRIMARY_STATE_DRAINING
	want := hold
	switch {
	case steppedDown:
		want = proceed
	case p.PromisedNext:
		if p.LeasesOver {
			want = proceed
		}
	case isLeader && !degraded:
		want = keep
	case notBegun && !p.Announced:
		want = tell
	case notBegun && p.Patience:
		want = keep
	case p.LeasesOver:
		want = proceed
	}
	if got != want {
		t.Errorf("%+v: %v, expected %v", p, got, want)
	}
	if got == proceed && !p.LeasesOver && !steppedDown {
		t.Errorf("%+v: a new term while a lease may be valid", p)
	}
}

// A lease is granted in exactly one situation.
func TestMayGrantExhaustively(t *testing.T) {
	granted := 0
	for _, held := range []bool{false, true} {
		for _, closed := range []bool{false, true} {
			for epoch := record.Epoch(0); epoch <= 5; epoch++ {
				for _, primary := range []registry.NodeRef{{}, ref(0), ref(1)} {
					for _, a := range allAnswers()[1:] {
						b := leaseBook{closed: closed}
						c := registry.Cluster{Epoch: epoch, Primary: primary}
						got := b.mayGrant(held, &c, a)
						want := held && !closed && peer.RefOf(a) == primary && a.ServedEpoch == int64(epoch) && a.PromisedEpoch == int64(epoch) &&
							a.PrimaryState == peerpb.PrimaryState_PRIMARY_STATE_ACTIVE && a.Health == peerpb.Health_HEALTH_HEALTHY
						if got != want {
							t.Fatalf("held %v, closed %v, %+v, %v: %v", held, closed, c, a, got)
						}
						if got {
							granted++
						}
					}
				}
			}
		}
	}
	if granted != 3 { // epochs 3, 4 and 5
		t.Errorf("%d situations grant, expected 3", granted)
	}
}

// For any order of leader changes, grants and polls, over is false while a lease may be valid, and true within a second
// afterwards.
func TestLeaseBookExhaustively(t *testing.T) {
	const own = 3 // seconds; a lease ends at most 2 s after its grant
	base := time.Unix(1000, 0)
	at := func(s int) time.Time { return base.Add(time.Duration(s) * time.Second) }
	for _, earlier := range []int{own, 5, 9} {
		for grants := range uint(1 << 8) { // granted in second i, for each set of seconds
			b := leaseBook{own: own * time.Second, earlier: time.Duration(earlier) * time.Second, vacant: at(0)}
			end := earlier - 1 // an earlier elector's lease, granted just before this one became leader
			for s := range 16 {
				if s < 8 && grants>>s&1 != 0 {
					b.granted(at(s))
					end = max(end, s+2)
				}
				over := b.over(at(s))
				if over && s < end {
					t.Fatalf("earlier %d, grants %b: over at %d, a lease is valid until %d", earlier, grants, s, end)
				}
				if !over && s >= end+1 {
					t.Fatalf("earlier %d, grants %b: not over at %d, the last lease ended at %d", earlier, grants, s, end)
				}
			}
		}
	}
	b := leaseBook{own: own, earlier: time.Minute, vacant: base, lastGrant: base}
	if b.clear(); !b.over(base) {
		t.Error("found to be over, and not over")
	}
	if b.granted(base); b.left(base) != own {
		t.Errorf("%v left of a lease just granted after the others were over, expected %v", b.left(base), time.Duration(own))
	}
}

// world models cluster.json's lease timeout, the leading elector, and the lease that ends last. Times are in seconds.
type world struct {
	now, end int // no lease is valid from end on
	recorded time.Duration
	terms    int64
	isLeader bool
	book     leaseBook
	done     string // the steps so far, for failure messages
}

func (w world) time() time.Time { return time.Unix(int64(1000+w.now), 0) }

// Electors with different timeouts take over, grant leases and check them, in every order. None considers a valid lease
// expired, and the recorded timeout always suffices for the next leader.
func TestLeaseTimeoutExhaustively(t *testing.T) {
	takes := func(own int) func(world) (world, bool) {
		return func(w world) (world, bool) {
			d := time.Duration(own) * time.Second
			w.recorded = leaseTimeout(w.recorded, d, false)
			w.terms++
			w.book = newLeaseBook(&registry.Cluster{ElectorTerm: w.terms, LeaseTimeout: w.recorded}, d, w.time())
			w.isLeader = true
			return w, true
		}
	}
	term := func(lands bool) func(world) (world, bool) {
		return func(w world) (world, bool) {
			if !w.isLeader || !w.book.over(w.time()) {
				return w, false
			}
			w.book.clear()
			if lands {
				w.recorded = leaseTimeout(w.recorded, w.book.own, w.book.over(w.time()))
			}
			return w, true
		}
	}
	acts := map[string]func(world) (world, bool){
		"1": takes(1), "2": takes(2), "4": takes(4), // becomes leader, with this timeout
		"g": func(w world) (world, bool) { // grants
			w.book.granted(w.time())
			w.end = max(w.end, w.now+int(w.book.own/time.Second))
			return w, w.isLeader
		},
		".": func(w world) (world, bool) { w.now++; return w, true }, // a second passes
		"w": func(w world) (world, bool) { // the Primary announces its step-down
			w.book.clear()
			w.end = w.now
			return w, w.isLeader
		},
		"r": term(true), "x": term(false), // a term begins, or its write never lands
	}
	states := 0
	var explore func(w world, depth int)
	explore = func(w world, depth int) {
		states++
		if w.isLeader && w.book.over(w.time()) && w.now < w.end {
			t.Fatalf("%s: leases are said to be over, one is valid for %d s", w.done, w.end-w.now)
		}
		if left := time.Duration(w.end-w.now) * time.Second; left > w.recorded {
			t.Fatalf("%s: a lease is valid for %v, recorded are %v", w.done, left, w.recorded)
		}
		if w.isLeader && w.recorded < w.book.own {
			t.Fatalf("%s: recorded are %v, leases of the leading one may last %v", w.done, w.recorded, w.book.own)
		}
		if depth == 0 {
			return
		}
		for name, act := range acts {
			if next, ok := act(w); ok {
				next.done += name
				explore(next, depth-1)
			}
		}
	}
	explore(world{}, 8)
	if states < 1_000_000 {
		t.Errorf("only %d states", states)
	}
}

// A longer recorded timeout is lowered at the next election, and not before.
func TestLeaseTimeout(t *testing.T) {
	for _, c := range []struct {
		recorded, own time.Duration
		over          bool
		want          time.Duration
	}{
		{0, 2, false, 2}, {0, 2, true, 2}, // no timeout is recorded
		{30, 2, false, 30}, {30, 2, true, 2},
		{2, 30, false, 30}, {2, 30, true, 30},
		{2, 2, false, 2}, {2, 2, true, 2},
	} {
		if got := leaseTimeout(c.recorded, c.own, c.over); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

// For every pair of resignations and every epoch, the newest unexpired hint applies, until a later term starts.
func TestHintForExhaustively(t *testing.T) {
	said := func(id string, epoch int64) *peerpb.NodeState {
		s := &peerpb.NodeState{NodeId: id}
		if epoch > 0 {
			s.Resigned = &peerpb.Resignation{Epoch: epoch, Successor: "to-" + id}
		}
		return s
	}
	for a := range int64(8) {
		for b := range int64(8) {
			for i := range int64(100) {
				next, served := i%10, i/10
				var want TransferHint
				for _, x := range []*peerpb.NodeState{said("n1", a), said("n2", b)} {
					e := x.GetResigned().GetEpoch()
					if e > int64(want.Epoch) && e+1 <= next && next <= e+hintEpochs {
						want = TransferHint{Epoch: record.Epoch(e), SteppedDown: x.NodeId, Successor: "to-" + x.NodeId}
					}
				}
				if served > int64(want.Epoch) {
					want = TransferHint{}
				}
				term := &peerpb.NodeState{NodeId: "n3", ServedEpoch: served}
				heard := &peerpb.NodeState{NodeId: "n4", Tail: &peerpb.Pos{Epoch: served}} // a replica of a Primary that is gone
				for _, states := range [][]*peerpb.NodeState{{nil, said("n1", a), said("n2", b), term}, {heard, said("n2", b), nil, said("n1", a)}} {
					if got := HintFor(states, record.Epoch(next)); got != want && a != b {
						t.Errorf("resigned %d and %d, was Primary in %d, election of %d: %+v, want %+v", a, b, served, next, got, want)
					}
				}
			}
		}
	}
	if w := HintFor(nil, 1); w != (TransferHint{}) || !w.met(nil) {
		t.Error(w)
	}
}

func TestHintMet(t *testing.T) {
	of := func(ids ...string) (ss []*peerpb.NodeState) {
		for _, id := range ids {
			ss = append(ss, &peerpb.NodeState{NodeId: id})
		}
		return ss
	}
	any, one := TransferHint{Epoch: 1, SteppedDown: "n1"}, TransferHint{Epoch: 1, SteppedDown: "n1", Successor: "n2"}
	for _, c := range []struct {
		w    TransferHint
		of   []*peerpb.NodeState
		want bool
	}{
		{TransferHint{}, nil, true}, {any, nil, false}, {any, of("n1"), false}, {any, of("n1", "n3"), true},
		{one, of("n1"), false}, {one, of("n3"), false}, {one, of("n3", "n1", "n2"), true},
	} {
		if got := c.w.met(c.of); got != c.want {
			t.Errorf("%+v, %v: %t", c.w, c.of, got)
		}
	}
}

// Without an answer from the Primary, an election begins only if no lease can be in use. It begins
// against the view of the nodes only once the Primary is unfit.
func TestJudgeWithoutAnAnswer(t *testing.T) {
	for bits := range 1 << 6 {
		p := priorFacts{
			Primary:      ref(0),
			LeasesOver:   bits&1 != 0,
			LeaseFree:    bits&2 != 0,
			Lost:         bits&4 != 0,
			Followed:     bits&8 != 0,
			PromisedNext: bits&16 != 0,
			Unfit:        bits&32 != 0,
		}
		safe := p.LeasesOver || p.LeaseFree
		needed := p.PromisedNext || p.Unfit || !p.Followed && (p.Lost || p.LeasesOver)
		if got := p.judge(); (got == proceed) != (safe && needed) || got != proceed && got != hold {
			t.Errorf("%+v: %v, want go: %t", p, got, safe && needed)
		}
	}
}

func TestViewOfTheNodes(t *testing.T) {
	const follows, lost, badLink = 'f', 'l', 'b'
	for replicas, want := range map[string]struct{ followed, lost bool }{
		"ff": {true, false}, "fl": {true, false}, "ll": {false, true}, "l": {false, false},
		"bl":   {false, false},
		"flll": {false, true}, "ffll": {true, false},
	} {
		c := registry.Cluster{Epoch: 2, Primary: registry.NodeRef{NodeID: "p", Incarnation: "i"}}
		c.Durability = registry.Durability{Mode: registry.ModeQuorum, Quorum: -1, Voters: []registry.NodeRef{c.Primary}}
		var heard []*peerpb.NodeState
		for i, kind := range replicas {
			s := &peerpb.NodeState{NodeId: string(rune('a' + i)), Incarnation: "i"}
			switch kind {
			case follows, badLink:
				s.FollowingEpoch = new(int64(2))
				s.Vitals = &peerpb.Vitals{Links: map[string]*peerpb.Reading{"p": {Bad: kind == badLink}}}
			case lost:
				s.FollowingEpoch = new(int64(0))
			}
			heard, c.Durability.Voters = append(heard, s), append(c.Durability.Voters, peer.RefOf(s))
		}
		if len(replicas) == 1 { // a third voter is silent
			c.Durability.Voters = append(c.Durability.Voters, registry.NodeRef{NodeID: "z", Incarnation: "i"})
		}
		v := view{cluster: c, heard: heard}
		if v.mostNodesFollow() != want.followed || v.lostByVoters() != want.lost {
			t.Errorf("%s: followed: %t, lost: %t, want %+v", replicas, v.mostNodesFollow(), v.lostByVoters(), want)
		}
	}
}

func TestDrainedExhaustively(t *testing.T) {
	stepsDown := func(s *scene) *peerpb.NodeState {
		down := proto.CloneOf(s.states[0])
		down.PrimaryState = replica
		return down
	}
	states := map[string]func(*scene) *peerpb.NodeState{
		"unknown":      func(*scene) *peerpb.NodeState { return nil },
		"active":       func(s *scene) *peerpb.NodeState { return s.states[0] },
		"a replica's":  func(s *scene) *peerpb.NodeState { return s.states[1] },
		"stepped down": stepsDown,
		"about to begin": func(s *scene) *peerpb.NodeState {
			state := stepsDown(s)
			state.ServedEpoch--
			return state
		},
		"another disk's": func(s *scene) *peerpb.NodeState {
			state := stepsDown(s)
			state.Incarnation = "another"
			return state
		},
	}
	inherited := func(s *scene) { s.leases.earlier, s.leases.vacant = time.Second, s.now }
	for leases, grant := range map[string]change{"none": func(*scene) {}, "own": leased, "an earlier leader's": inherited} {
		for heard, heardState := range states {
			for own, ownState := range states {
				s := newScene(grant)
				s.nodes[0].lastState = heardState(s)
				want := leases == "none" || heard == "stepped down" || own == "stepped down"
				if got := s.view().drained(ownState(s)); got != want {
					t.Errorf("leases: %s; last heartbeat: %s; own node: %s: drained is %t", leases, heard, own, got)
				}
			}
		}
	}
}

func TestIsOnlyNode(t *testing.T) {
	alone := func(changes ...change) *view {
		v := newScene(changes...).view()
		maps.DeleteFunc(v.nodes, func(id string, _ contact) bool { return id != "n0" })
		return v
	}
	testutil.Equal(t, "the lone Primary", alone().isOnlyNode("n0"), true)
	testutil.Equal(t, "for a dedicated elector", alone().isOnlyNode(""), false)
	testutil.Equal(t, "before its term", alone(idleSince(3)).isOnlyNode("n0"), false)
	testutil.Equal(t, "after an old node", alone(func(s *scene) { s.oldNodeLeft = true }).isOnlyNode("n0"), false)
	testutil.Equal(t, "with other nodes", newScene().view().isOnlyNode("n0"), false)
}
