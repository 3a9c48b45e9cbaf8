package keyspace

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// The keys use a small alphabet that includes zero, so they share prefixes of all lengths and often repeat.
func TestSortItems(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{0, 1, 2, smallGroup, smallGroup + 1, 1000, 8 * largeGroup} {
		items := make([]*item, n)
		for i, pos := range random.Perm(n) {
			key := make([]byte, random.IntN(4*keyPartBytes))
			for range min(len(key), random.IntN(3)) {
				key[random.IntN(len(key))] = []byte{1, keyPartBytes, 0xff}[random.IntN(3)]
			}
			items[i] = &item{name: string(key), pos: kvbase.Pos(pos)}
		}
		want := slices.SortedFunc(slices.Values(items), byKey)
		if sortItems(items); !slices.Equal(items, want) {
			t.Errorf("%d keys are out of order", n)
		}
	}
}

// A long history of few keys takes no more memory than a short one, and yields the same state as a map.
func TestStateBuilderFolds(t *testing.T) {
	var (
		b      stateBuilder
		want   = map[string]kvbase.Pos{}
		random = rand.New(rand.NewPCG(1, 2))
		e      kvbase.Entry
	)
	for i := range foldRecords + 1000 {
		e.Pos, e.Key, e.Deleted = kvbase.Pos(i+1)<<kvbase.SubBits, fmt.Appendf(e.Key[:0], "%d", random.IntN(5000)), random.IntN(3) == 0
		if want[string(e.Key)] = e.Pos; e.Deleted {
			delete(want, string(e.Key))
		}
		if err := b.add(&e); err != nil {
			t.Fatal(err)
		}
	}
	if held := len(b.items); held > 6000 {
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
