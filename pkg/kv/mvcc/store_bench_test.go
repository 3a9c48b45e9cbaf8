package mvcc

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

// filled returns a store with the keys /k/0000000 and up, each with a 1 KiB value, plus one key that sorts after them.
func filled(b *testing.B, keys int) *begun {
	s := begin(b)
	value := []byte(testutil.Incompressible(1024))
	var recs []record.Record
	for i := range keys {
		_, ch, err := s.w.Put(&etcdserverpb.PutRequest{Key: fmt.Appendf(nil, "/k/%07d", i), Value: value}, s.stamp)
		if err != nil {
			b.Fatal(err)
		}
		if recs = append(recs, ch.Records[0]); len(recs) == 5000 {
			s.commit(b, recs...)
			recs = nil
		}
	}
	s.commit(b, recs...)
	s.put(b, "/z", "")
	return s
}

func BenchmarkRange(b *testing.B) {
	s := filled(b, 100_000)
	old := int64(s.Snapshot().Revision()) - 1
	for name, req := range map[string]*etcdserverpb.RangeRequest{
		"get":           {Key: []byte("/k/0050000"), Limit: 1},
		"list500":       {Key: []byte("/k/"), RangeEnd: []byte("/k0"), Limit: 500},
		"list10000":     {Key: []byte("/k/"), RangeEnd: []byte("/k0"), Limit: 10000},
		"count":         {Key: []byte("/k/"), RangeEnd: []byte("/k0"), CountOnly: true},
		"old-get":       {Key: []byte("/k/0050000"), Limit: 1, Revision: old},
		"old-list500":   {Key: []byte("/k/"), RangeEnd: []byte("/k0"), Limit: 500, Revision: old},
		"old-list10000": {Key: []byte("/k/"), RangeEnd: []byte("/k0"), Limit: 10000, Revision: old},
		"old-count":     {Key: []byte("/k/"), RangeEnd: []byte("/k0"), CountOnly: true, Revision: old},
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if resp, err := s.Range(b.Context(), s.Snapshot(), req); err != nil || resp.Count == 0 {
					b.Fatal(resp.Count, err)
				}
			}
		})
	}
}

func BenchmarkLoad(b *testing.B) {
	s := filled(b, 100_000)
	empty := keyspace.New(nil, keyspace.Options{}).Snapshot()
	for b.Loop() {
		if _, err := s.WorkingFrom(b.Context(), empty, s.Tail().Revision); err != nil {
			b.Fatal(err)
		}
	}
}

var loadKeys = flag.Int("load-keys", 100_000, "keys of BenchmarkLoadSnapshot")

// snapshotRecords returns records [from, to) of a snapshot of n keys with 1 KiB values. The keys are not sorted.
func snapshotRecords(from, to, n int, buf []record.Record) []record.Record {
	recs := buf[:0]
	for i := from; i < to; i++ {
		at := i * 7919 % n // 7919 is prime, so this is a permutation
		value := []byte(testutil.Incompressible(1024))
		for j := 0; j < len(value); j += 8 {
			value[j] = byte(rand.Uint32())
		}
		recs = append(recs, record.Record{
			Revision: record.Revision(i + 1), Epoch: 1, Key: fmt.Appendf(nil, "/registry/pods/namespace-%03d/pod-%07d", at%500, at),
			Value: value, Created: true, Version: 1, CreateRevision: record.Revision(i + 1), CreatedAt: testNow, LeaderID: "node-1",
		})
	}
	return recs
}

func vmHWM() string {
	b, _ := os.ReadFile("/proc/self/status")
	for line := range strings.Lines(string(b)) {
		if strings.HasPrefix(line, "VmHWM") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

// BenchmarkLoadSnapshot measures staging a snapshot, committing it and adopting its state, and then reopening the store
// and rebuilding the state from the file.
func BenchmarkLoadSnapshot(b *testing.B) {
	for b.Loop() {
		n := *loadKeys
		dir := b.TempDir()
		s := openDir(b, dir)
		l, err := s.BeginLoad(b.Context())
		if err != nil {
			b.Fatal(err)
		}
		var staging time.Duration
		var recs []record.Record
		for i := 0; i < n; i += 1000 {
			recs = snapshotRecords(i, min(i+1000, n), n, recs)
			start := time.Now()
			if err := l.Add(b.Context(), recs); err != nil {
				b.Fatal(err)
			}
			staging += time.Since(start)
		}
		b.ReportMetric(staging.Seconds(), "stage-s")
		start := time.Now()
		if err := l.Commit(b.Context(), record.Pos{Epoch: 1, Revision: record.Revision(n)}, record.Revision(n-1)); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(time.Since(start).Seconds(), "commit-s")
		start = time.Now()
		if w, err := s.NewWorking(b.Context()); err != nil || w.Snapshot().Len() != n {
			b.Fatal(err)
		}
		b.ReportMetric(time.Since(start).Seconds(), "loaded-state-s")
		b.Log("after commit", vmHWM())
		if err := s.Close(); err != nil {
			b.Fatal(err)
		}
		runtime.GC()
		start = time.Now()
		s = openDir(b, dir)
		b.ReportMetric(time.Since(start).Seconds(), "open-s")
		start = time.Now()
		w, err := s.NewWorking(b.Context())
		if err != nil || w.Snapshot().Len() != n {
			b.Fatal(err)
		}
		b.ReportMetric(time.Since(start).Seconds(), "state-s")
		b.Log("after state", vmHWM())
		s.Close()
	}
}

// BenchmarkStateLoad repeatedly opens a file of -load-keys keys.
func BenchmarkStateLoad(b *testing.B) {
	n := *loadKeys
	dir := b.TempDir()
	s := openDir(b, dir)
	l, err := s.BeginLoad(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	var recs []record.Record
	for i := 0; i < n; i += 1000 {
		recs = snapshotRecords(i, min(i+1000, n), n, recs)
		if err := l.Add(b.Context(), recs); err != nil {
			b.Fatal(err)
		}
	}
	if err := l.Commit(b.Context(), record.Pos{Epoch: 1, Revision: record.Revision(n)}, record.Revision(n-1)); err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		w, err := s.NewWorking(b.Context())
		if err != nil || w.Snapshot().Len() != n {
			b.Fatal(err)
		}
	}
}

// BenchmarkMicroValue reads uncached values, singly and in ranges, from a file of 100,000 keys written in random order.
func BenchmarkMicroValue(b *testing.B) {
	const keys, valueSize = 100_000, 2048
	s := uncached(b, keys, valueSize)
	for _, n := range []int{1, 500, 10_000} {
		b.Run(fmt.Sprintf("keys=%d", n), func(b *testing.B) {
			b.ReportAllocs()
			before := processorTime()
			for b.Loop() {
				from := rand.IntN(keys - n)
				resp, err := s.Range(b.Context(), s.Snapshot(), &etcdserverpb.RangeRequest{Key: benchKey(from), RangeEnd: benchKey(from + n)})
				if err != nil || len(resp.Kvs) != n || len(resp.Kvs[n-1].Value) != valueSize {
					b.Fatal(len(resp.Kvs), err)
				}
			}
			b.ReportMetric(float64(processorTime()-before)/float64(b.N)/float64(n), "cpu-ns/value")
		})
	}
}

// BenchmarkMicroList lists 100,000 keys whose small values are only on the disk, and were written in random order.
func BenchmarkMicroList(b *testing.B) {
	const keys = 100_000
	s := uncached(b, keys, 64)
	for name, keysOnly := range map[string]bool{"values": false, "keys": true} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			before := processorTime()
			for b.Loop() {
				resp, err := s.Range(b.Context(), s.Snapshot(), &etcdserverpb.RangeRequest{Key: benchKey(0), RangeEnd: benchKey(keys), KeysOnly: keysOnly})
				if err != nil || len(resp.Kvs) != keys {
					b.Fatal(len(resp.GetKvs()), err)
				}
			}
			b.ReportMetric(float64(processorTime()-before)/float64(b.N)/keys, "cpu-ns/key")
		})
	}
}

// uncached returns a store that caches no values. Its keys were written in random order.
func uncached(b *testing.B, keys, valueSize int) *Store {
	o := options(b.TempDir())
	o.ValueCache = 1
	s, err := Open(b.Context(), o)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { s.Close() })
	w, err := s.NewWorking(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	order, value := rand.New(rand.NewPCG(1, 2)).Perm(keys), []byte(testutil.Incompressible(valueSize))
	for len(order) > 0 {
		var recs []record.Record
		for _, i := range order[:1000] {
			_, ch, err := w.Put(&etcdserverpb.PutRequest{Key: benchKey(i), Value: value}, keyspace.Stamp{Epoch: 1, LeaderID: "n1", Now: testNow})
			if err != nil {
				b.Fatal(err)
			}
			recs = append(recs, ch.Records[0])
		}
		order = order[1000:]
		if err := s.Append(b.Context(), recs); err != nil {
			b.Fatal(err)
		}
		if err := s.Publish(w.Snapshot()); err != nil {
			b.Fatal(err)
		}
	}
	return s
}
