package primary

import (
	"testing"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

// Like acks, a lone node's disk commits only while its rule is in force.
func TestLedgerOfALoneNode(t *testing.T) {
	l := ledger{self: ref(0), assigned: 9, stored: 9, logged: 3, proven: 7, acks: map[registry.NodeRef]record.Revision{}}
	if got := l.commit(); got != 3 {
		t.Errorf("without a rule %d", got)
	}
	l.countAcks(registry.Durability{Mode: registry.ModeQuorum, Voters: refs(1), Local: &registry.Local{Node: ref(0)}})
	if l.late = true; l.commit() != 3 {
		t.Error("committed although the upload is late")
	}
	if l.late = false; l.commit() != 7 || l.mayLeaveQuorum() {
		t.Errorf("%+v", l)
	}
	l.ignoreAcks()
	if l.proven = 9; l.commit() != 7 {
		t.Errorf("without a rule again %d", l.acknowledged)
	}
}

// Acks commit only from a confirmed swap to mode quorum until the next swap is sent. The committed revision never
// decreases. The Primary doesn't leave mode quorum while the log lacks an acknowledged write.
func TestLedgerExhaustively(t *testing.T) {
	rule := registry.Durability{Mode: registry.ModeQuorum, Quorum: -1, Voters: refs(3)}
	type step struct {
		name string
		do   func(*ledger)
	}
	steps := []step{
		{"store", func(l *ledger) { l.stored = min(l.stored+1, l.assigned) }},
		{"log", func(l *ledger) { l.logged = min(l.logged+1, l.assigned) }},
		{"receipt", func(l *ledger) { l.acks[ref(1)] = min(l.acks[ref(1)]+1, l.assigned) }},
		{"count", func(l *ledger) { l.countAcks(rule) }},
		{"leave", func(l *ledger) {
			if l.mayLeaveQuorum() {
				l.ignoreAcks()
			}
		}},
	}
	var walk func(l ledger, depth int, path string)
	walk = func(l ledger, depth int, path string) {
		before := l.acknowledged
		got := l.commit()
		byLog := min(l.logged, l.stored)
		byAcks := min(l.acks[ref(1)], l.stored)
		want := max(before, byLog)
		if l.rule != nil {
			want = max(want, byAcks)
		}
		if got != want {
			t.Fatalf("after%s: committed %d, want %d (%+v)", path, got, want, l)
		}
		if l.rule == nil && got > l.logged {
			t.Fatalf("after%s: receipts don't count, yet %d is acknowledged and %d logged", path, got, l.logged)
		}
		if depth == 0 {
			return
		}
		for _, s := range steps {
			next := l
			next.acks = map[registry.NodeRef]record.Revision{ref(1): l.acks[ref(1)]}
			s.do(&next)
			walk(next, depth-1, path+" "+s.name)
		}
	}
	walk(ledger{self: ref(0), assigned: 2, acks: map[registry.NodeRef]record.Revision{}}, 7, "")
}
