package disklog

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// Each value is read once and assigned to the right key, however many readers a list uses.
func TestLongListsShareReaders(t *testing.T) {
	for _, keys := range []int{2*worthAReader - 1, 2 * worthAReader, 3*worthAReader + 1, 5*worthAReader + 1} {
		b := begin(t)
		var recs []record.Record
		for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(keys) { // not in the order of the table
			recs = append(recs, b.w.put(numberedKey(i), "of "+numberedKey(i)))
		}
		b.commit(t, recs...)
		for _, cold := range []bool{false, true} {
			b.values.cold.Store(cold)
			before := metricValue(t, b.db.metrics.valueReads)
			values := contents(t, b.Log)
			if read := metricValue(t, b.db.metrics.valueReads) - before; read != float64(keys) || len(values) != keys {
				t.Errorf("cold: %t: got %d keys from %v reads, want %d", cold, len(values), read, keys)
			}
			for key, value := range values {
				testutil.Equal(t, "the value of "+key, value, "of "+key)
			}
		}
	}
}

func TestEachBatchIsPaced(t *testing.T) {
	const size = 10
	b := begin(t)
	b.putKeys(t, 0, 2*valuesPerBatch+1, size)
	var paced []int64
	stop := errors.New("stop")
	_, err := lastState(t, b.Log).values(ctx, b.Log, kvbase.Reading{Pace: func(_ context.Context, bytes int64) error {
		if paced = append(paced, bytes); len(paced) == 3 {
			return stop
		}
		return nil
	}})
	if want := []int64{valuesPerBatch * size, valuesPerBatch * size, size}; err != stop || !slices.Equal(paced, want) {
		t.Errorf("got batches of %v bytes and the error %v, want %v and the error of Pace", paced, err, want)
	}
}

func TestGetsDoNotWaitForTheReadersOfLists(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		b := begin(t)
		b.putKeys(t, 0, 2, 10)
		positions := b.positions(t, 2, 3)
		disk := make(chan struct{})
		defer close(disk)
		for range 2 * valueConnections {
			go b.values.shared.readForList(t.Context(), positions, func(kvbase.Pos, []byte) { <-disk })
		}
		synctest.Wait()
		get := []kvbase.WantedValue{{Pos: positions[0], Into: new([]byte)}}
		testutil.Must(t, b.KeyReader().ReadValues(ctx, get, kvbase.Reading{})) // would deadlock if the get waited for a reader
	})
}

// Each large value is a batch by itself, and must not be taken for a get.
func TestListsOfLargeValuesLeaveTheReadersOfGets(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		b := begin(t)
		b.putKeys(t, 0, 2, bytesPerBatch)
		for range cap(b.values.shared.lists) {
			b.values.shared.lists <- struct{}{}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := lastState(t, b.Log).values(ctx, b.Log, kvbase.Reading{}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the list didn't wait for the other lists: %v", err)
		}
	})
}

func TestWorthAPass(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, c := range []struct {
		misses, size, memory int64
		want                 bool
	}{
		{4 * mib, gib, 2 * gib, true},
		{4*mib - 1, gib, 2 * gib, false},
		{mib - 1, 10 * mib, gib, false},
		{gib, 3 * gib, 4 * gib, true},
		{gib, 3*gib + 1, 4 * gib, false},
		{gib, gib, 0, false},
	} {
		if got := worthAPass(c.misses, c.size, c.memory); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// pacedFile takes a second for each read.
type pacedFile struct{ reads chan int64 }

func (f pacedFile) ReadAt(p []byte, at int64) (int, error) {
	time.Sleep(time.Second)
	f.reads <- at
	return len(p), nil
}

func TestReadAheadRestsAndStops(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		const blocks = 10
		ctx, cancel := context.WithCancel(t.Context())
		file := pacedFile{make(chan int64, 100)}
		r := readAhead{ctx: ctx, file: file, memory: 1 << 30, size: func() int64 { return blocks * prefetchBlock }}
		for range 4 * blocks { // covers one pass and the pause after it
			r.missed(1 << 20)
			time.Sleep(time.Second - time.Millisecond)
		}
		if len(file.reads) != blocks {
			t.Errorf("%d blocks were read", len(file.reads))
		}
		time.Sleep(time.Second)
		r.missed(1)
		synctest.Wait()
		cancel()
		if r.wait(); len(file.reads) != blocks+1 {
			t.Errorf("%d blocks were read in all", len(file.reads))
		}
	})
}

var (
	coldKeys  = flag.Int("cold-keys", 100_000, "keys of BenchmarkColdList")
	coldValue = flag.Int("cold-value", 2048, "bytes of a value in BenchmarkColdList")
)

// BenchmarkColdList lists keys that were written in random order, in pages of 500, with a cold page
// cache. It compares that with a sequential read of the file.
func BenchmarkColdList(b *testing.B) {
	s := newPods(b, openDir(b, b.TempDir()), *coldKeys, *coldValue)
	state := lastState(b, s.Log)
	keys := slices.Sorted(maps.Keys(state.keys))
	path := filepath.Join(s.db.dir, dbName)
	measure := func(name string, cold bool, memory int64, read func(*testing.B)) {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(*coldKeys * *coldValue))
			cpu := -processorTime()
			for b.Loop() {
				b.StopTimer()
				s.values.readAhead.done.Wait()
				if s.values.readAhead.next, s.values.readAhead.memory = (time.Time{}), memory; cold {
					evict(b, path)
				}
				b.StartTimer()
				read(b)
			}
			b.ReportMetric(float64(cpu+processorTime())/float64(b.N**coldKeys), "cpu-ns/value")
		})
	}
	list := func(b *testing.B) {
		for page := range slices.Chunk(keys, 500) {
			values, wanted := make([][]byte, len(page)), make([]kvbase.WantedValue, len(page))
			for i, key := range page {
				wanted[i] = kvbase.WantedValue{Pos: state.keys[key].Pos, Size: int64(*coldValue), Into: &values[i]}
			}
			testutil.Must(b, s.KeyReader().ReadValues(b.Context(), wanted, kvbase.Reading{}))
		}
	}
	measure("file", true, 0, func(b *testing.B) {
		f, err := os.Open(path)
		if err != nil {
			b.Fatal(err)
		}
		defer f.Close()
		for buffer := make([]byte, prefetchBlock); err != io.EOF; {
			if _, err = f.Read(buffer); err != nil && err != io.EOF {
				b.Fatal(err)
			}
		}
	})
	measure("list/warm", false, 0, list)
	measure("list/fits", true, 1<<50, list)
	measure("list/exceeds", true, 0, list)
}

func processorTime() time.Duration {
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// The pool limits concurrent readers, replaces a reader that failed, and refuses reads after close.
func TestValueReaders(t *testing.T) {
	testutil.RealTime(t)
	b := begin(t)
	big := []byte(testutil.Incompressible(10_000))
	b.put(t, "a", string(big))
	v := newValueReaders(filepath.Join(b.db.dir, dbName), 2)
	read := func(r *valueReader) error {
		return r.read([]kvbase.Pos{kvbase.FirstOf(2)}, func(_ kvbase.Pos, value []byte) {
			if !bytes.Equal(value, big) {
				t.Errorf("%d bytes", len(value))
			}
		})
	}
	var all []*valueReader
	err := v.use(t.Context(), func(one *valueReader) error {
		return v.use(t.Context(), func(other *valueReader) error {
			all = append(all, one, other)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			time.AfterFunc(time.Millisecond, cancel)
			if err := v.use(ctx, read); !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
			return errors.Join(read(one), read(other))
		})
	})
	if err != nil || all[0] == all[1] {
		t.Fatal(all, err)
	}
	want := errors.New("as if the disk failed")
	var failed *valueReader
	if err := v.use(t.Context(), func(r *valueReader) error { failed = r; return want }); !errors.Is(err, want) {
		t.Error(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := v.use(ended, read); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	for range 2 {
		err := v.use(t.Context(), func(r *valueReader) error {
			if r == failed {
				t.Error("one that failed is used again")
			}
			return read(r)
		})
		if err != nil {
			t.Error(err)
		}
	}
	if err := v.close(); err != nil {
		t.Error(err)
	}
	if err := v.use(t.Context(), read); !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
}

// Writes wait behind a batch of each reader, so large values must not make batches long.
func TestBatchesAreShort(t *testing.T) {
	for size, want := range map[int]int{0: 64, 2 << 10: 64, 16 << 10: 16, 100_000: 3, 1 << 20: 1} {
		value := kvbase.WantedValue{Size: int64(size)}
		if n, bytes := firstBatch(slices.Repeat([]kvbase.WantedValue{value}, 100)); n != want || bytes != int64(want*size) {
			t.Errorf("values of %d bytes: got %d with %d bytes, want %d", size, n, bytes, want)
		}
	}
}
