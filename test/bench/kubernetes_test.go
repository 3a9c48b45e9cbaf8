package main

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/s2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// TestPods fails if another version of the exemplar no longer matches the variations.
func TestPods(t *testing.T) {
	if testing.Short() {
		t.Skip("it compiles Kubernetes' types")
	}
	b := &builds{programs: map[string]string{}}
	var fields []podField
	for _, size := range []int{0, 100_000} {
		m, err := b.podMaker(t.Context(), size)
		if err != nil {
			t.Fatal(err)
		}
		pod, sibling := make([]byte, len(m.stored)), make([]byte, len(m.stored))
		m.fill(pod, 0, 0)
		m.fill(sibling, 1, 0)
		//lint:ignore SA1019 nodes compress values in this format
		ratio := float64(len(pod)) / float64(len(s2.Encode(nil, pod)))
		t.Logf("a pod of %d bytes shrinks %.1f times", len(pod), ratio)
		if len(pod) < max(size, 9000) || ratio < 2 || ratio > 3.5 || len(m.times) == 0 {
			t.Errorf("want at least %d bytes that shrink 2 to 3.5 times, and some times (got %d)", size, len(m.times))
		}
		for _, f := range m.fields {
			for _, at := range f.offsets {
				if same := bytes.HasPrefix(pod[at:], sibling[at:at+len(f.text)]); same != (f.sharedBy > 1) {
					t.Errorf("two pods of a template share %s: %v, want %v", f.text, same, !same)
				}
			}
		}
		fields = m.fields
	}
	for _, v := range variations {
		if !slices.ContainsFunc(fields, func(f podField) bool { return f.variation == v && len(f.offsets) > 0 }) {
			t.Errorf("%s matches nothing, want a field", v.pattern)
		}
	}
}

// A closed loop would count a stall of two seconds as one slow write.
func TestOpenLoopCountsEveryWriteOfAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun, stop := time.Now(), make(chan struct{})
		time.AfterFunc(9995*time.Millisecond, func() { close(stop) })
		sum := &tally{lastWrite: begun}
		openLoop(t.Context(), stop, 100, func(_ int, due time.Time) request {
			return func(context.Context) {
				time.Sleep(2*time.Second - time.Since(begun))
				sum.wrote(due, nil)
			}
		})
		want := service{Writes: 1000, P99: 1900 * time.Millisecond, Slowest: 2 * time.Second, Gap: 2 * time.Second}
		if got := sum.summary(); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestCacheWatchFindsWrongEvents(t *testing.T) {
	for name, revisions := range map[string][]int64{
		"right": {2, 3, 4}, "gap": {2, 4}, "doubled": {2, 3, 3, 4}, "reordered": {3, 2, 4}, "no last": {2, 3},
	} {
		r := &resource{keys: 1, maker: &podMaker{}, objects: []object{{revision: 4}}}
		w := &cacheWatch{resource: r, tally: &tally{}, revs: []int64{1}}
		for _, rev := range revisions {
			w.receive(&pb.WatchResponse{Events: []*mvccpb.Event{{
				Kv:     &mvccpb.KeyValue{ModRevision: rev, Value: r.value(0, 0)},
				PrevKv: &mvccpb.KeyValue{ModRevision: rev - 1},
			}}})
		}
		if err := errors.Join(w.tally.wrong, w.missing()); (err == nil) != (name == "right") {
			t.Errorf("%s: got %v, want an error unless the events are right", name, err)
		}
	}
}

func FuzzPageCodec(f *testing.F) {
	f.Add([]byte("a"), []byte("b"), make([]byte, 300), true)
	f.Add([]byte("a"), []byte("b"), []byte{0x12, 0xff}, false)
	f.Add([]byte("b"), []byte("a"), []byte{}, false)
	f.Fuzz(func(t *testing.T, first, second, value []byte, more bool) {
		_ = pageCodec{}.Unmarshal(mem.BufferSlice{mem.SliceBuffer(value)}, &listed{}) // must not panic
		kvs := []*mvccpb.KeyValue{{Key: first, Value: value, Version: 1}, {Key: second, Value: value, Version: 1}}
		page, err := proto.Marshal(&pb.RangeResponse{Header: &pb.ResponseHeader{Revision: 7}, Kvs: kvs, More: more, Count: 9})
		if err != nil {
			t.Fatal(err)
		}
		var data mem.BufferSlice
		for part := range slices.Chunk(page, 7) {
			data = append(data, mem.SliceBuffer(part))
		}
		got := listed{more: true}
		err = pageCodec{}.Unmarshal(data, &got)
		if ordered := len(first) > 0 && bytes.Compare(first, second) < 0; ordered != (err == nil) {
			t.Fatalf("keys %q and %q: got %v, want an error unless they ascend", first, second, err)
		}
		if err == nil && (got.keys != 2 || got.more != more || !bytes.Equal(got.last, second)) {
			t.Errorf("got %+v, want 2 keys up to %q, and more=%v", got, second, more)
		}
	})
}
