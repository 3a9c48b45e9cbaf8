package disklog

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

func randomBytes(random *rand.Rand, n int) []byte {
	if n == 0 {
		return nil
	}
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{byte(random.Uint32()), byte(random.Uint32()), byte(random.Uint32())}).Read(b)
	return b
}

func allRecords(t testing.TB, s *Log) (all []record.Record) {
	t.Helper()
	if err := s.Records(t.Context(), 1, kvbase.MaxRevision, func(r *record.Record) error { all = append(all, *r); return nil }); err != nil {
		t.Fatal(err)
	}
	return all
}

// withoutPurger stops the purger, so that a test can run its steps by hand.
func withoutPurger(s *Log) *Log {
	s.db.cancel()
	s.purger.done.Wait()
	return s
}

// runPurger runs the purger's steps until no work is left.
func runPurger(t testing.TB, s *Log) {
	t.Helper()
	for more := true; more; {
		var err error
		if more, err = s.purger.step(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

// TestBlocksKeepTheirRecords appends, removes, truncates and sweeps at random, with sizes around each boundary.
func TestBlocksKeepTheirRecords(t *testing.T) {
	for seed := range uint64(testutil.Effort(20)) {
		random := rand.New(rand.NewPCG(seed, 1))
		size := func() int {
			around := []int{0, 300, 2000, block.Size, block.Size + block.OverflowSize, 9000, 32 << 10}[random.IntN(7)]
			return max(0, around-20+random.IntN(90))
		}
		s := withoutPurger(openDir(t, t.TempDir()))
		var want []record.Record
		posOf := func(r record.Record) kvbase.Pos { return kvbase.FirstOf(r.Revision) | kvbase.Pos(r.Sub) }
		for step := range 40 {
			var err error
			switch n := random.IntN(6); {
			case n < 3 || len(want) < 2:
				var recs []record.Record
				for rev := range record.Revision(1 + random.IntN(12)) {
					for sub := range int32(1 + random.IntN(3)) {
						recs = append(recs, record.Record{
							Revision: s.Tail().Revision + 1 + rev, Sub: sub, Epoch: 1,
							Key: randomBytes(random, 1+size()/(1+random.IntN(30))), Value: append(randomBytes(random, size()), make([]byte, random.IntN(2)*size())...),
						})
					}
				}
				want, err = append(want, recs...), s.appendFolded(recs)
			case n == 3:
				var gone []kvbase.Pos
				last := posOf(want[len(want)-1])
				want = slices.DeleteFunc(want, func(r record.Record) bool {
					if posOf(r) == last || random.IntN(3) > 0 {
						return false
					}
					gone = append(gone, posOf(r))
					return true
				})
				s.loseKeys(t, gone)
			case n == 4:
				rev := want[len(want)-1-random.IntN(min(len(want), 8))].Revision
				want = slices.DeleteFunc(want, func(r record.Record) bool { return r.Revision > rev })
				err = s.TruncateAfter(t.Context(), rev)
			default:
				sw := &sweep{table: block.Live.Both()[random.IntN(2)], thorough: random.IntN(2) == 0, next: block.IDAt(posOf(want[random.IntN(len(want))]))}
				for range 3 {
					_, failed := s.purger.sweeper.advance(t.Context(), sw, kvbase.LastOf(kvbase.MaxRevision), 1+random.IntN(20))
					err = errors.Join(err, failed)
				}
			}
			if err := errors.Join(err, s.db.checkKeys(t.Context())); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
			if !reflect.DeepEqual(allRecords(t, s), want) {
				t.Fatalf("seed %d, step %d: the records differ", seed, step)
			}
		}
		for _, r := range want { // seek to each record separately
			var got []byte
			err := s.values.shared.read(t.Context(), []kvbase.Pos{posOf(r)}, func(_ kvbase.Pos, value []byte) { got = value })
			if err != nil || !bytes.Equal(got, r.Value) {
				t.Fatalf("seed %d: the value of %v: %v", seed, r.Place(), err)
			}
		}
		s.lose(t, 1, want[len(want)-1].Revision-1)
		if left, err := block.Live.Values.ReadAfter(t.Context(), s.db.readDB, 0, 1000); err != nil || len(left) > 6 {
			t.Fatalf("seed %d: %d blocks of values are left for one revision: %v", seed, len(left), err)
		}
	}
}

// pods writes Kubernetes-style keys with incompressible values, in random order.
type pods struct {
	*Log
	random *rand.Rand
	size   int
	last   []struct{ create, mod record.Revision } // by key
}

func newPods(t testing.TB, s *Log, keys, size int) *pods {
	p := &pods{Log: s, random: rand.New(rand.NewPCG(1, 2)), size: size}
	p.last = slices.Grow(p.last, keys)[:keys]
	p.put(t, p.random.Perm(keys))
	return p
}

func (p *pods) put(t testing.TB, keys []int) {
	t.Helper()
	for batch := range slices.Chunk(keys, 500) {
		recs, values := make([]record.Record, len(batch)), randomBytes(p.random, len(batch)*p.size)
		for i, key := range batch {
			rev, last := p.Tail().Revision+1+record.Revision(i), &p.last[key]
			if last.create == 0 {
				last.create = rev
			}
			recs[i] = record.Record{
				Revision: rev, Epoch: 1, Key: fmt.Appendf(nil, "/registry/pods/namespace-%03d/pod-%07d", key%500, key),
				Value: values[i*p.size:][:p.size], Created: last.mod == 0, CreateRevision: last.create, PrevRevision: last.mod,
				Version: 1, CreatedAt: testNow.Add(time.Duration(rev) * 50 * time.Microsecond), LeaderID: "node-1",
			}
			last.mod = rev
		}
		if err := p.appendFolded(recs); err != nil {
			t.Fatal(err)
		}
	}
}

// update writes n keys, chosen at random.
func (p *pods) update(t testing.TB, n int) {
	keys := make([]int, n)
	for i := range keys {
		keys[i] = p.random.IntN(len(p.last))
	}
	p.put(t, keys)
}

// compact compacts all history, and runs the purger to completion.
func (p *pods) compact(t testing.TB) {
	t.Helper()
	p.beginCompaction(t)
	runPurger(t, p.Log)
}

// beginCompaction compacts all history, and leaves the purge to the caller.
func (p *pods) beginCompaction(t testing.TB) {
	t.Helper()
	p.SetLogged(1, p.Tail())
	if err := p.db.write("compact", func(_ *writer, next *durable) error { next.compact = next.tail.Revision; return nil }); err != nil {
		t.Fatal(err)
	}
}

// ratio returns bytes as a multiple of the total size of the current values.
func (p *pods) ratio(bytes int64) float64 { return float64(bytes) / float64(len(p.last)*p.size) }

// The size in use, which the quota counts, stays close to the size of the values, even after random updates have been
// compacted. TestCompactionWritesLittle checks the size of the whole file.
func TestDiskIsLittleMoreThanTheValues(t *testing.T) {
	sizes := []int{256, 2048, 5000}
	if !testing.Short() {
		sizes = append(sizes, 1400, 3000, 4096, 8192, 16384)
	}
	for _, size := range sizes {
		p := newPods(t, withoutPurger(openDir(t, t.TempDir())), 4<<20/size, size)
		check := func(when string) {
			sizeNow(t, p.Log)
			_, inUse := p.Size()
			if t.Logf("%d bytes, %s: %.2f", size, when, p.ratio(inUse)); p.ratio(inUse) > 1.3 {
				t.Errorf("values of %d bytes take %.2f times their size %s", size, p.ratio(inUse), when)
			}
		}
		check("at first")
		for _, share := range []int{16, 2} {
			p.update(t, len(p.last)/share)
			p.compact(t)
			check(fmt.Sprintf("after updates of 1/%d", share))
		}
	}
}

var (
	restartKeys    = flag.Int("restart-keys", 100_000, "keys of BenchmarkRestart")
	restartValue   = flag.Int("restart-value", 2048, "bytes of each value in BenchmarkRestart")
	restartUpdates = flag.Int("restart-updates", 0, "updates that BenchmarkRestart makes before the restart, and compacts after it")
)

// BenchmarkRestart opens a file that isn't in the kernel's cache, builds the state, and reports the file's size as a
// multiple of the values. Run it with -benchtime 1x.
func BenchmarkRestart(b *testing.B) {
	dir := b.TempDir()
	p := newPods(b, openDir(b, dir), *restartKeys, *restartValue)
	first := p.ratio(sizeNow(b, p.Log))
	p.update(b, *restartUpdates)
	var opening, building time.Duration
	for b.Loop() {
		if err := p.Close(); err != nil {
			b.Fatal(err)
		}
		evict(b, filepath.Join(dir, dbName))
		start := time.Now()
		p.Log = openDir(b, dir)
		opening = time.Since(start)
		keys := keyspace.New(p.KeyReader(), keyspace.Options{})
		if w, err := keys.WorkingFrom(b.Context(), keys.Snapshot(), p.Tail().Revision); err != nil || w.Snapshot().Len() != *restartKeys {
			b.Fatal(err)
		}
		building = time.Since(start) - opening
	}
	b.ReportMetric(opening.Seconds(), "open-s")
	b.ReportMetric(building.Seconds(), "state-s")
	b.ReportMetric(first, "disk/values")
	if *restartUpdates > 0 {
		start := time.Now()
		withoutPurger(p.Log)
		p.compact(b)
		b.ReportMetric(time.Since(start).Seconds(), "purge-s")
		b.ReportMetric(p.ratio(sizeNow(b, p.Log)), "compacted-disk/values")
	}
}

func readFile(t testing.TB, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
