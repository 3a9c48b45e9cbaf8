package disklog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/record"
)

func BenchmarkAppend(b *testing.B) {
	value := []byte(testutil.Incompressible(1024))
	for _, n := range []int{1, 11, 64, 512} {
		b.Run(fmt.Sprintf("%dx1KiB", n), func(b *testing.B) {
			s := openDir(b, b.TempDir())
			batch := make([]record.Record, n)
			b.ReportAllocs()
			for b.Loop() {
				for i := range batch {
					rev := s.Tail().Revision + 1 + record.Revision(i)
					batch[i] = record.Record{
						Revision: rev, Epoch: 1, Key: fmt.Appendf(nil, "/registry/pods/ns-%d/pod-%d", rev%50, rev%5000),
						Value: value, Version: 1, CreateRevision: 1, PrevRevision: 1, CreatedAt: testNow, LeaderID: "node-1",
					}
				}
				if err := s.Append(b.Context(), batch); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(n)*float64(b.N)/b.Elapsed().Seconds(), "records/s")
		})
	}
}

// appender makes records that follow a store's tail.
type appender struct {
	*Log
	key  func(i int) []byte // returns the key of the i-th record
	made int
}

// BenchmarkMicroAppend measures one durable batch of 1 KiB records: one SQLite transaction and its fsync, in a file of
// at least 100,000 records. Keys arrive either sorted, as when one namespace is filled, or in random order.
func BenchmarkMicroAppend(b *testing.B) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, keys := range []struct {
		name string
		key  func(i int) []byte
	}{
		{"sequential", benchKey},
		{"random", func(int) []byte { return benchKey(rng.IntN(10_000_000)) }},
	} {
		b.Run("keys="+keys.name, func(b *testing.B) {
			a := &appender{Log: openDir(b, b.TempDir()), key: keys.key}
			for range 20 {
				a.append(b, a.batch(5000))
			}
			for _, n := range []int{1, 16, 64, 512} {
				b.Run(fmt.Sprintf("records=%d", n), func(b *testing.B) { a.bench(b, n) })
			}
		})
	}
}

func (a *appender) bench(b *testing.B, n int) {
	before, batches := a.Tail().Revision, 0
	b.ReportAllocs()
	for b.Loop() {
		b.StopTimer()
		recs := a.batch(n)
		b.StartTimer()
		a.append(b, recs)
		batches++
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(batches*n), "ns/record")
	last := a.Tail().Revision
	if last != before+record.Revision(batches*n) {
		b.Fatalf("%d records were stored by %d batches of %d", last-before, batches, n)
	}
	stored := 0
	err := a.Records(b.Context(), before+1, last, func(*record.Record) error { stored++; return nil })
	if err != nil || stored != batches*n {
		b.Fatalf("%d records are in the file of %d: %v", stored, batches*n, err)
	}
}

func (a *appender) append(b *testing.B, recs []record.Record) {
	if err := a.Append(b.Context(), recs); err != nil {
		b.Fatal(err)
	}
}

func (a *appender) batch(n int) []record.Record {
	recs := make([]record.Record, n)
	rev := a.Tail().Revision
	for i := range recs {
		rev++
		recs[i] = record.Record{
			Revision: rev, Epoch: 1, Key: a.key(a.made), Value: benchValue, Created: true, CreateRevision: rev, Version: 1,
			CreatedAt: testNow, LeaderID: "node-1",
		}
		a.made++
	}
	return recs
}

// BenchmarkAppendWhileReclaiming compares the latency of single writes during a large purge and vacuum with their
// latency on the idle store.
func BenchmarkAppendWhileReclaiming(b *testing.B) {
	const keys, versions = 2000, 40
	for b.Loop() {
		s := begin(b)
		value := []byte(testutil.Incompressible(2048))
		for j := range value {
			value[j] = byte(rand.Uint32())
		}
		for v := range versions {
			var recs []record.Record
			for i := range keys {
				recs = append(recs, s.w.put(fmt.Sprintf("/registry/pods/%d", i), string(value[v:])))
			}
			s.commit(b, recs...)
		}
		idle := s.appends(b, func() bool { return true })
		before := sizeNow(b, s.Log)
		s.SetLogged(1, s.Tail())
		if err := s.Compact(b.Context(), s.Tail().Revision); err != nil {
			b.Fatal(err)
		}
		target := s.Tail().Revision - 1
		start := time.Now()
		busy := s.appends(b, func() bool {
			return s.db.state.Load().purged >= target && !s.purger.sweeper.due() && !worthVacuum(*s.db.size.Load(), s.db.state.Load().Slack)
		})
		after, inUse := s.Size()
		b.ReportMetric(time.Since(start).Seconds(), "reclaim-s")
		b.ReportMetric(float64(len(busy)), "appends")
		b.ReportMetric(float64(before)/(1<<20), "before-MiB")
		b.ReportMetric(float64(after)/(1<<20), "after-MiB")
		b.ReportMetric(float64(inUse)/(1<<20), "used-MiB")
		for name, at := range map[string]float64{"p50": .5, "p99": .99, "max": 1} {
			b.ReportMetric(float64(quantile(busy, at))/1e6, name+"-busy-ms")
			b.ReportMetric(float64(quantile(idle, at))/1e6, name+"-idle-ms")
		}
		s.Close()
	}
}

func quantile(d []time.Duration, at float64) time.Duration {
	slices.Sort(d)
	return d[min(len(d)-1, int(at*float64(len(d))))]
}

// appends writes single records until done returns true, but at least 2,000, and returns their latencies.
func (b *begun) appends(t testing.TB, done func() bool) (took []time.Duration) {
	for i := 0; i < 2000 || !done(); i++ {
		r := b.w.put(fmt.Sprintf("/registry/leases/%d", i%50), "value")
		start := time.Now()
		if err := b.Append(t.Context(), []record.Record{r}); err != nil {
			t.Fatal(err)
		}
		took = append(took, time.Since(start))
		if err := b.Publish(r.Revision); err != nil {
			t.Fatal(err)
		}
		if i%10 == 0 {
			time.Sleep(time.Millisecond) // keep the store busy without saturating it
		}
	}
	return took
}

var benchValue = []byte(testutil.Incompressible(1024))

func benchKey(i int) []byte {
	return fmt.Appendf(nil, "/registry/pods/namespace-%05d/pod-%03d", i/200, i%200)
}

// BenchmarkMicroCopy reads all records, as a hash or a snapshot in etcd's format does.
func BenchmarkMicroCopy(b *testing.B) {
	for _, c := range []struct{ keys, size int }{{100_000, 1}, {50_000, 256}, {400, 64 << 10}} {
		b.Run(fmt.Sprint(c.size, " bytes"), func(b *testing.B) {
			s := begin(b)
			for from := 0; from < c.keys; from += c.keys / 400 {
				s.putKeys(b, from, from+c.keys/400, c.size)
			}
			b.ReportAllocs()
			for b.Loop() {
				testutil.Must(b, s.EachStored(ctx, func(*record.Record, record.Revision) error { return nil }))
			}
		})
	}
}

// BenchmarkMicroReplay reads the events of one update of each key, in random order, as a watch that resumes does.
func BenchmarkMicroReplay(b *testing.B) {
	for _, c := range []struct{ keys, size int }{{100_000, 1}, {50_000, 256}, {10_000, 8 << 10}} {
		b.Run(fmt.Sprint(c.size, " bytes"), func(b *testing.B) {
			s, value := begin(b), testutil.Incompressible(c.size)
			order := rand.New(rand.NewPCG(1, 2))
			for range 2 {
				for keys := range slices.Chunk(order.Perm(c.keys), 1000) {
					var recs []record.Record
					for _, i := range keys {
						recs = append(recs, s.w.put(string(benchKey(i)), value))
					}
					s.commit(b, recs...)
				}
			}
			last := s.Tail().Revision
			b.ReportAllocs()
			for b.Loop() {
				previous := 0
				testutil.Must(b, s.Events(ctx, last-record.Revision(c.keys)+1, last, []byte{0}, []byte{0}, func(_ record.Revision, evs []*mvccpb.Event) error {
					previous += len(evs[0].PrevKv.Value)
					return nil
				}))
				if previous != c.keys*c.size {
					b.Fatalf("the previous values have %d bytes, want %d", previous, c.keys*c.size)
				}
			}
		})
	}
}
