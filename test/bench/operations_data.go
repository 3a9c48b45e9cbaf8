package main

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

type keyValue = mvccpb.KeyValue

// stored is what a session has written, and so what the answers must be.
type stored struct {
	byKey    map[string]*keyValue
	revision int64 // of the last write

	// The fill sets these, for the keys below dataPrefix.
	old         int64           // the revision at which all keys were created, and none was changed
	past, now   []*keyValue     // in the order of the keys: at that revision, and after the changes
	inOneTxn    []*keyValue     // of the past
	sinceTheOld []*mvccpb.Event // with previous values
}

// span is a range of keys.
type span struct{ key, end []byte }

func below(prefix string) span {
	return span{[]byte(prefix), []byte(clientv3.GetPrefixRangeEnd(prefix))}
}

var allData = below(dataPrefix)

func (s *session) name() string { return fmt.Sprintf("%016x", s.rand.Uint64()) }

func (s *session) value() []byte { return valueOf(s.rand.Int(), s.bytes) }

// newKeys returns n keys of various lengths, in no order.
func (s *session) newKeys(in span, n int) [][]byte {
	return several(n, func() []byte {
		return fmt.Appendf(nil, "%s%02x/%s%s", in.key, s.rand.IntN(64), s.name(), s.name()[:s.rand.IntN(16)])
	})
}

// scratch returns a range that nothing else uses.
func (s *session) scratch() span { return below("/scratch/" + s.name() + "/") }

func (s *session) puts(keys [][]byte) []*pb.RequestOp {
	return mapped(keys, func(key []byte) *pb.RequestOp { return put(key, s.value()) })
}

func deletion(key []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}}}
}

func reading(r *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
}

// txnRoom returns how many puts fit one request.
func (s *session) txnRoom() int { return 1_400_000 / (s.bytes + 80) }

// nested returns a transaction of any number of operations. etcd's limit of 128 is for the sum over the levels.
func nested(ops []*pb.RequestOp) *pb.TxnRequest {
	const perLevel = 32
	if len(ops) <= perLevel {
		return &pb.TxnRequest{Success: ops}
	}
	return nested(mapped(slices.Collect(slices.Chunk(ops, perLevel)), func(branch []*pb.RequestOp) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: branch}}}
	}))
}

// commit makes puts and deletions of single keys in one revision, and returns their events.
func (s *session) commit(ops []*pb.RequestOp) (events []*mvccpb.Event) {
	s.wrote(call(s, s.kv.Txn, nested(ops)).GetHeader())
	for _, op := range ops {
		if p := op.GetRequestPut(); p != nil {
			events = append(events, s.notePut(p))
			continue
		}
		key := op.GetRequestDeleteRange().Key
		events = append(events, &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: &keyValue{Key: key, ModRevision: s.revision}, PrevKv: s.byKey[string(key)]})
		delete(s.byKey, string(key))
	}
	return events
}

func (s *session) wrote(h *pb.ResponseHeader) {
	s.want("the revision rises", h.GetRevision() > s.revision, true)
	s.revision = h.GetRevision()
}

func (s *session) notePut(p *pb.PutRequest) *mvccpb.Event {
	kv := &keyValue{Key: p.Key, Value: p.Value, Lease: p.Lease, CreateRevision: s.revision, ModRevision: s.revision, Version: 1}
	prev := s.byKey[string(p.Key)]
	if prev != nil {
		kv.CreateRevision, kv.Version = prev.CreateRevision, prev.Version+1
	}
	s.byKey[string(p.Key)] = kv
	return &mvccpb.Event{Kv: kv, PrevKv: prev}
}

// write commits the operations in groups: many small ones, and a few of hundreds.
func (s *session) write(ops []*pb.RequestOp) (events []*mvccpb.Event) {
	largest := float64(min(s.txnRoom(), 384+s.rand.IntN(256)))
	for len(ops) > 0 && s.err == nil {
		n := min(len(ops), int(math.Pow(largest, s.rand.Float64())))
		events, ops = append(events, s.commit(ops[:n])...), ops[n:]
	}
	return events
}

// fill creates the keys, up to a sixth of them in one transaction. It then changes those and four in ten of the others,
// deletes one in twenty, and creates as many.
func (s *session) fill() {
	keys := s.newKeys(allData, s.n)
	together := min(s.part(6), s.txnRoom()/tenfold*s.scale)
	at := s.rand.IntN(s.n - together)
	s.write(s.puts(keys[:at]))
	s.inOneTxn = keysOf(s.commit(s.puts(keys[at : at+together])))
	s.write(s.puts(keys[at+together:]))
	s.old, s.past = s.revision, inKeyOrder(slices.Collect(maps.Values(s.byKey)))

	others := slices.Concat(keys[:at], keys[at+together:])
	s.rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	deleted, changed := others[:s.part(20)], others[len(others)*6/10:]
	ops := append(s.puts(slices.Concat(keys[at:at+together], changed, s.newKeys(allData, len(deleted)))), mapped(deleted, deletion)...)
	s.rand.Shuffle(len(ops), func(i, j int) { ops[i], ops[j] = ops[j], ops[i] })
	s.sinceTheOld = s.write(ops)
	s.now = inKeyOrder(slices.Collect(maps.Values(s.byKey)))
}

func keysOf(events []*mvccpb.Event) []*keyValue {
	return mapped(events, func(e *mvccpb.Event) *keyValue { return e.Kv })
}

func inKeyOrder(kvs []*keyValue) []*keyValue {
	return slices.SortedFunc(slices.Values(kvs), func(a, b *keyValue) int { return bytes.Compare(a.Key, b.Key) })
}

func (s *session) oneOf(kvs []*keyValue) *keyValue { return kvs[s.rand.IntN(len(kvs))] }

func isSame(a, b *keyValue) bool {
	if a == nil || b == nil {
		return a == b
	}
	return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) &&
		a.CreateRevision == b.CreateRevision && a.ModRevision == b.ModRevision && a.Version == b.Version && a.Lease == b.Lease
}

func (s *session) wantKeys(got []*keyValue, want ...*keyValue) {
	s.want("keys", len(got), len(want))
	for i := 0; i < len(got) && s.err == nil; i++ {
		if !isSame(got[i], want[i]) {
			s.ok(fmt.Errorf("got %.200v, want %.200v", got[i], want[i]))
		}
	}
}
