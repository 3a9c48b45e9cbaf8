package disklog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

func readCopy(t *testing.T, c *Copy) (all []record.Record) {
	t.Helper()
	for {
		r, err := c.Next(t.Context())
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, *r)
	}
}

func scanCopy(t *testing.T, c *Copy) (all []record.Record) {
	t.Helper()
	testutil.Must(t, c.Scan(t.Context(), func(r *record.Record) {
		kept := *r
		kept.Key, kept.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
		all = append(all, kept)
	}))
	return all
}

func beginCopy(t *testing.T, s *Log, rev record.Revision) *Copy {
	t.Helper()
	c, err := s.Copy(t.Context(), rev)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// A copy has the same records before, during and after a purge. The purge waits for open copies.
func TestCopyIsTheSameWhateverIsPurged(t *testing.T) {
	for seed := range uint64(20) {
		b, rng := begin(t), rand.New(rand.NewPCG(seed, 1))
		for b.Tail().Revision < 40 {
			key := fmt.Sprint(rng.IntN(6))
			var recs []record.Record
			if rng.IntN(3) == 0 {
				recs = b.w.deleteRange(key, "5")
			}
			if len(recs) == 0 {
				recs = append(recs, b.w.put(key, fmt.Sprint(rng.Int())))
			}
			b.commit(t, recs...)
		}
		compacted := 2 + rng.Int64N(30)
		whole := beginCopy(t, b.Log, 0)
		history := readCopy(t, whole)
		whole.Close()
		if err := b.Compact(t.Context(), record.Revision(compacted)); err != nil {
			t.Fatal(err)
		}
		want := map[record.Revision][]record.Record{}
		for _, rev := range []record.Revision{record.Revision(compacted), 38, 0} {
			c := beginCopy(t, b.Log, rev)
			want[rev] = readCopy(t, c)
			c.Close()
			if expected := reduced(history, c.Base(), c.Revision); !reflect.DeepEqual(want[rev], expected) {
				t.Fatalf("seed %d, compacted at %d, up to %d:\ngot  %v\nwant %v", seed, compacted, rev, want[rev], expected)
			}
		}
		open := beginCopy(t, b.Log, 0)
		if err := b.Compact(t.Context(), 39); err != nil {
			t.Fatal(err)
		}
		b.SetLogged(1, b.Tail())
		purgeAll(t, b.Log)
		if got := b.Purged(); got > open.Base() {
			t.Fatalf("purged up to %d, and a copy needs what is after %d", got, open.Base())
		}
		if got := readCopy(t, open); !reflect.DeepEqual(got, want[0]) {
			t.Fatalf("seed %d: with a purge:\ngot  %v\nwant %v", seed, got, want[0])
		}
		open.Close()
		purgeAll(t, b.Log)
		if got := b.Purged(); got != 38 {
			t.Fatalf("purged up to %d, want 38", got)
		}
		after := beginCopy(t, b.Log, 0)
		if got := readCopy(t, after); !reflect.DeepEqual(got, reduced(history, 38, 40)) {
			t.Fatalf("seed %d: after a purge: %v", seed, got)
		}
		after.Close()
	}
}

// reduced returns the state at base, followed by the records in (base, to].
func reduced(history []record.Record, base, to record.Revision) (out []record.Record) {
	last := map[string]record.Place{}
	for _, r := range history {
		if r.Revision <= base {
			last[string(r.Key)] = r.Place()
		}
	}
	for _, r := range history {
		if r.Revision > base && r.Revision <= to || r.Place() == last[string(r.Key)] && !r.Deleted {
			out = append(out, r)
		}
	}
	return out
}

// The history has several pieces, superseded records, a packed deletion, and values that are empty, split or compressed.
// Its last records are only in the journal.
func TestScanHasTheRecordsOfNext(t *testing.T) {
	b, random := begin(t), rand.NewChaCha8([32]byte{})
	overwrite := func(sizes ...int) {
		for i, size := range sizes {
			value := make([]byte, size)
			random.Read(value[:size>>(i%2)]) // half of every second value is zeros, which compress
			b.put(t, "big", string(value))
		}
	}
	overwrite(9000, 5000, 0, 1, 20_000, 3000)
	b.putKeys(t, 0, 5000, 3)
	compacted := b.Tail().Revision
	overwrite(100, 30_000, 7000, 2000, 0, 4100, 5)
	b.deleteAll(t)
	testutil.Must(t, b.Compact(t.Context(), compacted))
	overwrite(2000, 10, 3000)

	read, scanned := beginCopy(t, b.Log, 0), beginCopy(t, b.Log, 0)
	defer read.Close()
	defer scanned.Close()
	got, want := scanCopy(t, scanned), readCopy(t, read)
	if len(want) < 10_000 || !reflect.DeepEqual(got, want) {
		t.Errorf("Scan passed %d records, want the same as the %d of Next, and at least 10,000", len(got), len(want))
	}
}

func TestScanAllocatesNothingForARecord(t *testing.T) {
	const records = 5000
	b := begin(t)
	b.putKeys(t, 0, records, 30)
	allocations := testing.AllocsPerRun(1, func() {
		c := beginCopy(t, b.Log, 0)
		defer c.Close()
		testutil.Must(t, c.Scan(t.Context(), func(*record.Record) {}))
	})
	if allocations >= records {
		t.Errorf("%.0f allocations, want fewer than the %d records", allocations, records)
	}
}

func TestCopyRefused(t *testing.T) {
	b := begin(t)
	b.put(t, "a", "1")
	b.put(t, "a", "2")
	if err := b.Compact(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	for rev, want := range map[record.Revision]error{2: kvbase.ErrCompacted, 3: nil, 4: kvbase.ErrFutureRev} {
		c, err := b.Copy(t.Context(), rev)
		if !errors.Is(err, want) {
			t.Errorf("revision %d: %v, want %v", rev, err, want)
		}
		if err == nil {
			c.Close()
		}
	}
	if n := len(b.purger.copies.open); n != 0 {
		t.Errorf("%d copies hold up the purge", n)
	}
}

// After a load, an open copy fails instead of continuing in the new history.
func TestCopyOvertakenByALoad(t *testing.T) {
	s := openDir(t, t.TempDir())
	if err := s.AppendLogged(t.Context(), term(1, 1, 3)); err != nil {
		t.Fatal(err)
	}
	publishAt(t, s, 3)
	c := beginCopy(t, s, 0)
	defer c.Close()
	recs := term(1, 1, 9)
	if err := loadAll(t, s, recs, recs[8].Pos(), 5); err != nil {
		t.Fatal(err)
	}
	if r, err := c.Next(t.Context()); !errors.Is(err, kvbase.ErrOvertaken) {
		t.Errorf("%v, %v", r, err)
	}
	if err := c.Scan(t.Context(), func(*record.Record) {}); !errors.Is(err, kvbase.ErrOvertaken) {
		t.Errorf("the scan ended with %v, want %v", err, kvbase.ErrOvertaken)
	}
}
