package mvcc

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestHistoryWithAHoleIsNotLoaded: a file that lost a record is corrupt, not shorter.
func TestHistoryWithAHoleIsNotLoaded(t *testing.T) {
	b := begin(t)
	b.put(t, "a", "1")
	b.put(t, "a", "2")
	b.put(t, "a", "3")
	b.lose(t, 3, 3)
	b.published.Store(&Snapshot{tree: newTree()})
	if _, err := b.NewWorking(t.Context()); !errors.Is(err, ErrCorrupt) {
		t.Fatal(err)
	}
}

func TestSorter(t *testing.T) {
	for _, n := range []int{0, 1, 2, sortRun - 1, sortRun, sortRun + 1, 2*sortRun + 5, 4*sortRun + 1, 6 * sortRun} {
		var s sorter
		for _, i := range rand.Perm(n) {
			s.add(&item{name: fmt.Sprintf("%07d", i)})
		}
		got := s.sorted()
		if len(got) != n || !slices.IsSortedFunc(got, byKey) {
			t.Fatalf("%d of %d keys", len(got), n)
		}
		for i, it := range got {
			if it.name != fmt.Sprintf("%07d", i) {
				t.Fatalf("%q at %d", it.name, i)
			}
		}
	}
}

// A long history of few keys takes no more memory than a short one, and ends in the state that a map does.
func TestStateBuilderFolds(t *testing.T) {
	var (
		b      stateBuilder
		want   = map[string]rowPos{}
		random = rand.New(rand.NewPCG(1, 2))
		e      entry
	)
	for i := range foldRecords + 1000 {
		e.pos, e.key, e.deleted = rowPos(i+1)<<subBits, fmt.Appendf(e.key[:0], "%d", random.IntN(5000)), random.IntN(3) == 0
		if want[string(e.key)] = e.pos; e.deleted {
			delete(want, string(e.key))
		}
		if err := b.add(&e); err != nil {
			t.Fatal(err)
		}
	}
	if held := len(b.items) + len(b.later.run) + sortRun*len(b.later.runs); held > 6000 {
		t.Errorf("%d records are held", held)
	}
	if err := b.fold(); err != nil || len(b.items) != len(want) {
		t.Fatalf("%d keys, want %d: %v", len(b.items), len(want), err)
	}
	for _, it := range b.items {
		if it.pos != want[it.name] {
			t.Fatalf("%s is at %d, want %d", it.name, it.pos, want[it.name])
		}
	}
}
