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
	b.tamper(t, "DELETE FROM records WHERE pos = 3<<20")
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
