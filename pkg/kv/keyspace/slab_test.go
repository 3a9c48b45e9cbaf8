package keyspace

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"syscall"
	"testing"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestItemsOfSlabsKeepTheirKeys(t *testing.T) {
	var (
		s     slabs
		items []*item
	)
	key := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, i%131) }
	for i := range 20 * slabItems { // more than one slab of each size
		it := itemIn(&s, key(i))
		it.version = int64(i)
		items = append(items, it)
	}
	runtime.GC()
	for i, it := range items {
		if !bytes.Equal(it.key(), key(i)) || it.version != int64(i) || it.value.Load() != nil {
			t.Fatalf("item %d has the key %q and version %d", i, it.key(), it.version)
		}
	}
}

// Records above the purged revision don't use slabs, because their number is unbounded and most are superseded.
func TestOnlyThePurgedStateIsInSlabs(t *testing.T) {
	for rev, want := range map[record.Revision]float64{5: 0, 6: 1} {
		b, e := &stateBuilder{purged: 5}, &kvbase.Entry{Pos: kvbase.FirstOf(rev)}
		e.Key = []byte("/key")
		got := testing.AllocsPerRun(2*slabItems, func() {
			if err := b.add(e); err != nil {
				t.Fatal(err)
			}
		})
		if got != want {
			t.Errorf("a record of revision %d takes %v allocations, want %v", rev, got, want)
		}
	}
}

// BenchmarkMicroCollect measures a garbage collection with a million keys that were written in random order.
func BenchmarkMicroCollect(b *testing.B) {
	for _, s := range []*slabs{nil, {}} {
		b.Run(fmt.Sprint("slabs=", s != nil), func(b *testing.B) {
			order := rand.New(rand.NewPCG(1, 1)).Perm(1_000_000)
			sorted, t := make([]*item, len(order)), newTree()
			for _, i := range order {
				sorted[i] = itemIn(s, fmt.Appendf(nil, "/registry/pods/%09d", i))
			}
			for _, it := range sorted {
				t.Load(it)
			}
			clear(sorted)
			var before, after syscall.Rusage
			_ = syscall.Getrusage(syscall.RUSAGE_SELF, &before)
			for b.Loop() {
				runtime.GC()
			}
			_ = syscall.Getrusage(syscall.RUSAGE_SELF, &after)
			b.ReportMetric(float64(after.Utime.Nano()-before.Utime.Nano())/float64(b.N*len(order)), "cpu-ns/key")
			runtime.KeepAlive(t)
		})
	}
}
