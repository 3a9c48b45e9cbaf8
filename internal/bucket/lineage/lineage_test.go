package lineage

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

func kindOf(e *Error) Kind {
	if e == nil {
		return ""
	}
	return e.Kind
}

// The writes that cluster.json gets: an elector begins to lead, an election, a change by the Primary.
var writes = []func(Mark) Mark{
	func(m Mark) Mark { m.ElectorTerm++; m.Seq++; return m },
	func(m Mark) Mark { m.Epoch++; m.Seq++; m.Primary = []string{"a", "b"}[m.Epoch%2]; return m },
	func(m Mark) Mark { m.Seq++; return m },
}

// Over every history of five writes: a version never contradicts an earlier one, and an earlier one always a later one.
// Electors that restart on an old copy can't hide an election or a change by the Primary.
func TestCompareOverAllHistories(t *testing.T) {
	var extend func(h []Mark)
	extend = func(h []Mark) {
		now := h[len(h)-1]
		for _, old := range h[:len(h)-1] {
			if e := Compare(old, now); e != nil || old.Advance(now) != now {
				t.Fatalf("%+v after %+v: %v", now, old, e)
			}
			if kindOf(Compare(now, old)) != Older || now.Advance(old) != now {
				t.Fatalf("%+v was put back over %+v unnoticed", old, now)
			}
			restarted := old
			restarted.ElectorTerm, restarted.Seq = old.ElectorTerm+9, old.Seq+9
			if onlyElectorTerms := now.Seq-old.Seq == now.ElectorTerm-old.ElectorTerm; (Compare(now, restarted) == nil) != onlyElectorTerms {
				t.Fatalf("%+v over %+v: %v", restarted, now, Compare(now, restarted))
			}
		}
		for _, write := range writes {
			if len(h) <= 5 {
				extend(append(h[:len(h):len(h)], write(now)))
			}
		}
	}
	extend([]Mark{{ID: "x", ElectorTerm: 1, Seq: 2}})
}

func TestCompareOfOthersAndUnknowns(t *testing.T) {
	seen := Mark{ID: "x", Epoch: 3, Primary: "a", ElectorTerm: 2, Seq: 9}
	for name, c := range map[string]struct {
		now  Mark
		want Kind
	}{
		"another id, though later":             {Mark{ID: "y", Epoch: 9}, Other},
		"another id, and earlier":              {Mark{ID: "y", Epoch: 1}, Other},
		"the epoch has another Primary":        {Mark{ID: "x", Epoch: 3, Primary: "b", ElectorTerm: 3, Seq: 12}, Other},
		"an earlier version lost the id":       {Mark{Epoch: 3, Primary: "a", ElectorTerm: 2, Seq: 9}, ""},
		"an old elector tells no elector term": {Mark{Epoch: 3, Primary: "a", Seq: 1}, ""},
	} {
		if got := kindOf(Compare(seen, c.now)); got != c.want || seen.Advance(c.now) != seen {
			t.Errorf("%s: %q, and then %+v", name, got, seen.Advance(c.now))
		}
	}
}

func TestCompareLog(t *testing.T) {
	ours := &record.Record{Epoch: 2, LeaderID: "a"}
	for name, c := range map[string]struct {
		l    Logged
		want Kind
	}{
		"it is there":               {Logged{Leader: "a", Found: ours, AnyChunk: true, LaterChunks: true}, ""},
		"ours is purged":            {Logged{Purged: 7, Found: ours, AnyChunk: true}, ""},
		"it was freed":              {Logged{Snapshot: 7, LaterChunks: true}, ""},
		"a leftover in a free slot": {Logged{Snapshot: 9, Found: &record.Record{Epoch: 1}}, ""},
		"the end is lost":           {Logged{Snapshot: 4, Purged: 4, AnyChunk: true}, Short},
		"and purged here":           {Logged{Snapshot: 4, Purged: 5, AnyChunk: true}, Hole},
		"the log goes on behind it": {Logged{AnyChunk: true, LaterChunks: true}, Hole},
		"all chunks are lost":       {Logged{Snapshot: 4}, Hole},
		"another epoch":             {Logged{Found: &record.Record{Epoch: 3}}, Other},
		"the epoch was given twice": {Logged{Leader: "b", Found: ours}, Other},
	} {
		c.l.Pos = record.Pos{Epoch: 2, Revision: 7}
		if got := kindOf(CompareLog(c.l)); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestObjection(t *testing.T) {
	now := &Mark{ID: "x", Epoch: 2, ElectorTerm: 1, Seq: 5}
	says := func(k Kind, epoch int64) *peerpb.NodeState {
		return &peerpb.NodeState{History: &peerpb.History{Id: "x", Epoch: epoch, Mismatch: string(k)}}
	}
	for name, c := range map[string]struct {
		state *peerpb.NodeState
		now   *Mark
		want  Kind
	}{
		"a new node, a new bucket":          {&peerpb.NodeState{}, nil, ""},
		"a promise, and no cluster.json":    {&peerpb.NodeState{PromisedEpoch: 1}, nil, Missing},
		"a mere promise of a later epoch":   {&peerpb.NodeState{PromisedEpoch: 9}, now, ""},
		"an old version with later records": {&peerpb.NodeState{PromisedEpoch: 3, Tail: &peerpb.Pos{Epoch: 3}}, now, Older},
		"an old version that was Primary":   {&peerpb.NodeState{PromisedEpoch: 3, ServedEpoch: 3}, now, Older},
		"it hasn't noticed yet":             {says("", 3), now, Older},
		"a hole":                            {says(Hole, 2), now, Hole},
		"a short log":                       {says(Short, 2), now, ""},
		"a disk of another history":         {says(Other, 9), now, ""},
		"a kind of a later version":         {says("new", 2), now, "new"},
	} {
		c.state.NodeId = "node-1"
		got := ReportOf(c.state).Objection(c.now)
		if kindOf(got) != c.want || got != nil && !strings.Contains(got.Error(), "node-1") {
			t.Errorf("%s: %v, want %q", name, got, c.want)
		}
	}
}
