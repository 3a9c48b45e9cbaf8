package keyspace

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

func TestWhenWritesAreLate(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		usual, then time.Duration
		writes      int
		silence     time.Duration
		want        bool
	}{
		"a little slower":            {5 * ms, 90 * ms, 100, 0, false},
		"one outlier":                {5 * ms, 500 * ms, 1, 0, false},
		"much slower":                {5 * ms, 200 * ms, 10, 0, true},
		"no writes since":            {5 * ms, 200 * ms, 10, recentFor, false},
		"slower for minutes":         {5 * ms, 200 * ms, 12_000, 0, false},
		"a distant bucket":           {500 * ms, 550 * ms, 100, 0, false},
		"a distant bucket, and late": {500 * ms, 700 * ms, 100, 0, true},
	} {
		var l writeLatency
		now := testNow
		write := func(n int, took time.Duration) {
			for range n {
				now = now.Add(10 * ms)
				l.add(now, took)
			}
		}
		write(30_000, c.usual)
		write(c.writes, c.then)
		testutil.Equal(t, name, l.late(now.Add(c.silence)), c.want)
	}
}

func TestListsYieldToLateWrites(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		const keys, size = 256, 16 << 10
		const yielding = keys * size * time.Second / yieldingRate
		b := beginBounded(t, noValues)
		b.putMany(t, keys, size)
		writesTake := func(d time.Duration) {
			for range 10 * recentWrites {
				b.ObserveWrite(d)
			}
		}
		takes := func(what string, writes, want time.Duration, reads ...func()) {
			t.Helper()
			writesTake(writes)
			began := time.Now()
			var wg sync.WaitGroup
			for _, read := range reads {
				wg.Go(read)
			}
			wg.Wait()
			testutil.Equal(t, what, time.Since(began), want)
		}
		list := func() { b.rangeReq(t, &everyKey) }

		takes("a list beside quick writes", time.Millisecond, 0, list)
		takes("a list beside late writes", time.Second, yielding, list)
		takes("three lists", time.Second, 3*yielding, list, list, list)
		takes("a list while writes recover", time.Second, yieldStep, list, func() {
			time.Sleep(yieldStep / 2)
			writesTake(time.Millisecond)
		})
		takes("a short range", time.Second, 0, func() {
			b.rangeReq(t, &pb.RangeRequest{Key: everyKey.Key, RangeEnd: everyKey.RangeEnd, Limit: 10})
		})
		takes("a cancelled list", time.Second, time.Millisecond, func() {
			ctx, cancel := context.WithTimeout(ctx, time.Millisecond)
			defer cancel()
			if _, err := b.Range(ctx, b.Snapshot(), &everyKey); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want the context's error", err)
			}
		})
		var names [][]byte
		for _, kv := range b.rangeReq(t, &everyKey).Kvs {
			names = append(names, kv.Key)
		}
		takes("the reads of writes", time.Second, 0, func() {
			b.Warm(ctx, slices.Values(names))
			_, _, err := writeTxn(b.w, &pb.TxnRequest{Success: []*pb.RequestOp{asOp(&everyKey)}}, b.stamp)
			testutil.Must(t, err)
		})
	})
}
