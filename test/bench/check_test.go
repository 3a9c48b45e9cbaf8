package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// liar is an in-memory store that falsifies its responses.
type liar struct {
	pb.KVClient
	kvs     []*mvccpb.KeyValue // by key
	rev     int64
	answers func(*pb.RangeResponse)
	txn     func(*pb.TxnResponse)
}

func (s *liar) Range(_ context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (*pb.RangeResponse, error) {
	resp := &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: s.rev}}
	for _, kv := range s.kvs {
		if k := string(kv.Key); k == string(r.Key) || len(r.RangeEnd) > 0 && k >= string(r.Key) && k < string(r.RangeEnd) {
			resp.Kvs = append(resp.Kvs, proto.CloneOf(kv))
		}
	}
	resp.Count = int64(len(resp.Kvs))
	if r.Limit > 0 && resp.Count > r.Limit {
		resp.Kvs, resp.More = resp.Kvs[:r.Limit], true
	}
	if r.CountOnly {
		resp.Kvs = nil
	}
	if s.answers != nil {
		s.answers(resp)
	}
	return resp, nil
}

func (s *liar) Txn(_ context.Context, r *pb.TxnRequest, _ ...grpc.CallOption) (*pb.TxnResponse, error) {
	s.rev++
	put := r.Success[0].GetRequestPut()
	i, found := slices.BinarySearchFunc(s.kvs, put.Key, func(kv *mvccpb.KeyValue, k []byte) int { return slices.Compare(kv.Key, k) })
	if !found {
		s.kvs = slices.Insert(s.kvs, i, &mvccpb.KeyValue{Key: put.Key})
	}
	s.kvs[i].Value, s.kvs[i].ModRevision = put.Value, s.rev
	resp := &pb.TxnResponse{Header: &pb.ResponseHeader{Revision: s.rev}, Succeeded: true}
	if s.txn != nil {
		s.txn(resp)
	}
	return resp, nil
}

func (s *liar) worker(size int) *worker {
	rng := rand.New(rand.NewPCG(1, 1))
	return &worker{kv: s, value: text(rng, size), rng: rng, rev: map[string]int64{}}
}

// The checks must accept a correct store, and reject each kind of wrong response.
func TestLiesAreFound(t *testing.T) {
	const size, prefix = 100, "/registry/created/"
	ctx := t.Context()
	writes := func(s *liar) error {
		w := s.worker(size)
		for range 30 {
			if err := w.write(ctx, []byte(prefix+string(rune('a'+w.n%20)))); err != nil {
				return err
			}
			w.n++
		}
		return hasLast(prefix, size)(ctx, []*worker{w})
	}
	creates := func(s *liar) error {
		w := s.worker(size)
		for ; w.n < 20; w.n++ {
			if err := create(load{size: size}).do(ctx, w); err != nil {
				return err
			}
		}
		return hasAll(prefix)(ctx, []*worker{w})
	}
	data := &dataset{size: size, revs: make([]int64, 1000)}
	filled := &liar{}
	for i := range data.revs {
		if err := (&worker{kv: filled, data: data}).update(ctx, i); err != nil {
			t.Fatal(err)
		}
	}
	reader := func(s *liar) *worker { s.kvs = filled.kvs; return &worker{kv: s, data: data} }
	gets := func(s *liar) error { return reader(s).get(ctx, 7) }
	pages := func(s *liar) error { return reader(s).page(ctx, 100, 50, 100) }

	for name, do := range map[string]func(*liar) error{"writes": writes, "creates": creates, "gets": gets, "pages": pages} {
		if err := do(&liar{}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	lastly := func(f func(*mvccpb.KeyValue)) func(*pb.RangeResponse) {
		return func(r *pb.RangeResponse) {
			for _, kv := range r.Kvs {
				f(kv)
			}
		}
	}
	otherValue := lastly(func(kv *mvccpb.KeyValue) { kv.Value = append([]byte("~"), kv.Value[1:]...) })
	fewer := func(r *pb.RangeResponse) { r.Kvs, r.Count = r.Kvs[:max(0, len(r.Kvs)-1)], r.Count-1 }
	refused := func(r *pb.TxnResponse) { r.Succeeded = false }
	sameRevision := func(r *pb.TxnResponse) { r.Header.Revision = 5 }
	for name, c := range map[string]struct {
		do   func(*liar) error
		lies *liar
	}{
		"a write that is refused":         {writes, &liar{txn: refused}},
		"a create that is refused":        {creates, &liar{txn: refused}},
		"one revision twice":              {creates, &liar{txn: sameRevision}},
		"an older write":                  {writes, &liar{answers: lastly(func(kv *mvccpb.KeyValue) { kv.ModRevision-- })}},
		"another value":                   {writes, &liar{answers: otherValue}},
		"a write that is lost":            {writes, &liar{answers: fewer}},
		"a create that is lost":           {creates, &liar{answers: fewer}},
		"a create done twice":             {creates, &liar{answers: func(r *pb.RangeResponse) { r.Count++ }}},
		"a key that nobody wrote":         {writes, &liar{kvs: []*mvccpb.KeyValue{{Key: []byte(prefix + "zz")}}}},
		"a get of another value":          {gets, &liar{answers: otherValue}},
		"a get of nothing":                {gets, &liar{answers: fewer}},
		"a get of another key":            {gets, &liar{answers: lastly(func(kv *mvccpb.KeyValue) { kv.Key = dataKey(8) })}},
		"a page that is short":            {pages, &liar{answers: fewer}},
		"a page of other values":          {pages, &liar{answers: otherValue}},
		"a page of short values":          {pages, &liar{answers: lastly(func(kv *mvccpb.KeyValue) { kv.Value = nil })}},
		"a page with one twice":           {pages, &liar{answers: func(r *pb.RangeResponse) { r.Kvs[1] = r.Kvs[0] }}},
		"a page that is out of order":     {pages, &liar{answers: func(r *pb.RangeResponse) { slices.Reverse(r.Kvs) }}},
		"a page that says it is the last": {pages, &liar{answers: func(r *pb.RangeResponse) { r.More = false }}},
		"a page from elsewhere":           {pages, &liar{answers: func(r *pb.RangeResponse) { r.Kvs = filled.kvs[:50] }}},
		"a page of older writes":          {pages, &liar{answers: lastly(func(kv *mvccpb.KeyValue) { kv.ModRevision-- })}},
	} {
		if err := c.do(c.lies); err == nil {
			t.Errorf("%s isn't found", name)
		}
	}
}

// replay is a watch stream that has one response.
type replay struct {
	watchStream
	events []*mvccpb.Event
}

func (r *replay) Recv() (*pb.WatchResponse, error) { return &pb.WatchResponse{Events: r.events}, nil }

func TestLiesOfTheLeaseWatchAreFound(t *testing.T) {
	event := func(lease int, from, to int64) *mvccpb.Event {
		return &mvccpb.Event{Kv: &mvccpb.KeyValue{Key: leaseKey(lease), ModRevision: to}, PrevKv: &mvccpb.KeyValue{ModRevision: from}}
	}
	a, b, c := event(0, 1, 2), event(1, 1, 3), event(0, 2, 4)
	for name, events := range map[string][]*mvccpb.Event{
		"": {a, b, c}, "missing": {b, c}, "missing at the end": {a, b}, "doubled": {a, b, b, c}, "out of order": {c, b, a},
		"foreign": {a, b, c, event(2, 1, 5)}, "without a previous value": {a, {Kv: b.Kv}, c},
	} {
		events = append(events, &mvccpb.Event{Kv: &mvccpb.KeyValue{Key: []byte(leasePrefix + endMark)}})
		if err := follow(&replay{events: events}, []int64{1, 1}, []int64{4, 3}); (err == nil) != (name == "") {
			t.Errorf("events %q: %v", name, err)
		}
	}
}
