package primary

import (
	"runtime"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/watch"
)

// BenchmarkMicroDeleteAll measures one delete of 100,000 keys on the Primary, from evaluation to publication. It
// reports the CPU time of each stage, because later writes wait for all of them.
func BenchmarkMicroDeleteAll(b *testing.B) {
	const keys = 100_000
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	d := newSequencerBench(b, keys, 64)
	hub := watch.NewHub(d.st, d.st.Snapshot().Revision(), watch.Options{})
	b.Cleanup(func() { hub.Close(nil) })
	var evaluate, store, publish time.Duration
	b.ReportAllocs()
	for b.Loop() {
		w, err := d.st.NewWorking(b.Context())
		if err != nil {
			b.Fatal(err)
		}
		got := &batch{}
		evaluate += processorTime(b, func() error {
			d.r.evaluate(got, newProposal(func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) {
				resp, change, err := w.DeleteRange(&pb.DeleteRangeRequest{Key: []byte("/"), RangeEnd: []byte("0")}, s)
				return resp, change, err
			}), w)
			got.snapshot = w.Snapshot()
			return got.outcomes[0].err
		})
		if n := got.count; n != keys || len(got.events) != 0 {
			b.Fatalf("%d records and %d events", n, len(got.events))
		}
		store += processorTime(b, func() error { return d.st.Append(b.Context(), got.records) })
		publish += processorTime(b, func() error {
			defer hub.Publish(got.snapshot.Revision(), got.events)
			return d.st.Publish(got.snapshot)
		})
		b.StopTimer()
		d.fill(b)
		hub.SkipTo(d.st.Snapshot().Revision())
		b.StartTimer()
	}
	for stage, took := range map[string]time.Duration{"evaluate": evaluate, "store": store, "publish": publish} {
		b.ReportMetric(float64(took.Microseconds())/1000/float64(b.N), stage+"-cpu-ms/op")
	}
}

// processorTime returns the CPU time that this thread spends in fn.
func processorTime(b *testing.B, fn func() error) time.Duration {
	b.Helper()
	now := func() time.Duration {
		var t unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
			b.Fatal(err)
		}
		return time.Duration(t.Nano())
	}
	start := now()
	if err := fn(); err != nil {
		b.Fatal(err)
	}
	return now() - start
}
