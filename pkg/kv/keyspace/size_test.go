package keyspace

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/record"
)

func txnOf(ops ...*pb.RequestOp) *pb.TxnRequest { return &pb.TxnRequest{Success: ops} }

func asOp(req any) *pb.RequestOp {
	switch r := req.(type) {
	case *pb.PutRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
	case *pb.DeleteRangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
	case *pb.RangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
	}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: req.(*pb.TxnRequest)}}
}

func numberedKey(i int) []byte { return fmt.Appendf(nil, "t/%04d", i) }

// putKeys writes the keys from..to-1, each at a revision of its own, with the lease 7.
func (b *begun) putKeys(t testing.TB, from, to, valueSize int) {
	t.Helper()
	var recs []record.Record
	for i := from; i < to; i++ {
		_, ch, err := b.w.Put(&pb.PutRequest{Key: numberedKey(i), Value: []byte(testutil.Incompressible(valueSize)), Lease: 7}, b.stamp)
		if err != nil {
			t.Fatal(err)
		}
		recs = append(recs, ch.Records...)
	}
	b.commit(t, recs...)
}

func tooLarge(err error) bool { return errors.As(err, new(*limit.Error)) }

// randomWrite makes a transaction on the keys 0 to 59 that writes no key twice. Its deletes may overlap.
func randomWrite(rng *rand.Rand, w *Working) *pb.TxnRequest {
	var ops []*pb.RequestOp
	for at := rng.IntN(40); at < 60 && rng.IntN(12) > 0; at++ {
		key, prevKV := numberedKey(at), rng.IntN(3) == 0
		switch kind := rng.IntN(12); {
		case kind == 0:
			at += rng.IntN(30)
			for range 1 + rng.IntN(2) {
				ops = append(ops, asOp(&pb.DeleteRangeRequest{Key: key, RangeEnd: numberedKey(at + 1 - rng.IntN(2)), PrevKv: prevKV}))
			}
		case kind == 1:
			ops = append(ops, asOp(&pb.RangeRequest{Key: key, RangeEnd: numberedKey(at + rng.IntN(30))}))
		case kind < 6 && w.find(key) != nil:
			ops = append(ops, asOp(&pb.PutRequest{Key: key, IgnoreValue: true, IgnoreLease: kind == 2, PrevKv: prevKV}))
		case kind == 6:
			ops = []*pb.RequestOp{asOp(txnOf(ops...))}
		default:
			ops = append(ops, asOp(&pb.PutRequest{Key: key, Value: make([]byte, rng.IntN(500)), PrevKv: prevKV}))
		}
	}
	return txnOf(ops...)
}

// TestAcceptedWritesAreWithinLimits compares a store with low limits with one that takes everything. The first accepts
// exactly the writes whose revision fits, unless their answer is too large, and a refusal changes nothing.
func TestAcceptedWritesAreWithinLimits(t *testing.T) {
	const answer = 5000
	most := revisionSize{records: 4000, replaced: 3000}
	b, rng := beginBounded(t, noValues), rand.New(rand.NewPCG(1, 2))
	low := b.limits
	low.revision, low.writes.Answer = most, answer
	b.putKeys(t, 0, 60, 300)
	outcomes := map[string]int{}
	for range 600 {
		req, before := randomWrite(rng, b.w), b.w.Snapshot()
		b.limits = defaultLimits()
		resp, ch, err := writeTxn(b.w, req, b.stamp)
		if err != nil {
			t.Fatal(err)
		}
		var size revisionSize
		if ch != nil {
			for i, ev := range ch.Events {
				size.records += limit.RecordSize(&ch.Records[i])
				if ev.PrevKv != nil {
					size.replaced += int64(len(ev.PrevKv.Value))
				}
			}
			b.w.rollBack(ch)
		}
		b.limits = low
		admitted := int64(-1)
		stamp := b.stamp
		stamp.Admit = func(bytes int64) error { admitted = bytes; return nil }
		_, ch, err = writeTxn(b.w, req, stamp)
		switch {
		case err == nil && (!size.within(most) || proto.Size(resp) > answer):
			t.Fatalf("accepted a revision of %+v with an answer of %d bytes: %v", size, proto.Size(resp), req)
		case err == nil && admitted >= 0 && admitted != size.records:
			t.Fatalf("a revision of %d bytes was admitted as %d", size.records, admitted)
		case err == nil:
			if outcomes["accepted"]++; ch != nil {
				b.commit(t, ch.Records...)
			}
		case !tooLarge(err) || size.within(most) && proto.Size(resp) < answer/2:
			t.Fatalf("refused a revision of %+v with an answer of %d bytes: %v", size, proto.Size(resp), err)
		case b.w.Revision() != before.rev || !reflect.DeepEqual(b.w.tree.Items(), before.tree.Items()):
			t.Fatalf("a refusal changed the state: %v", req)
		default:
			outcomes[err.Error()]++
		}
	}
	if len(outcomes) != 4 {
		t.Errorf("not every limit was met: %v", outcomes)
	}
}

// TestDeleteInParts deletes the ranges that a refused delete suggests, for each limit, starting at the first key.
func TestDeleteInParts(t *testing.T) {
	for name, most := range map[string]revisionSize{
		"keys": {records: 5000, replaced: 1 << 30}, "values": {records: 1 << 30, replaced: 500},
	} {
		for _, from := range []string{"\x00", "t/"} {
			b := begin(t)
			b.putKeys(t, 0, 500, 10)
			b.put(t, "u", "stays")
			b.limits.revision = most
			refusals := 0
			for {
				_, _, err := b.w.DeleteRange(&pb.DeleteRangeRequest{Key: []byte(from), RangeEnd: []byte("t0")}, b.stamp)
				var refusal *limit.Error
				if err == nil {
					break
				}
				if refusals++; !errors.As(err, &refusal) || !strings.Contains(err.Error(), "del -- ") || refusals > 2 {
					t.Fatalf("%s, refusal %d: %v", name, refusals, err)
				}
				for _, p := range refusal.Parts {
					if _, _, err := b.w.DeleteRange(&pb.DeleteRangeRequest{Key: []byte(p.Key), RangeEnd: []byte(p.End)}, b.stamp); err != nil || p.Key < from {
						t.Fatalf("%s, part %q: %v", name, p, err)
					}
				}
			}
			if refusals != 2 || b.w.tree.Len() != 1 {
				t.Errorf("%s: %d keys are left after %d refusals", name, b.w.tree.Len(), refusals)
			}
		}
	}
}

// A lease whose values are too large is revoked in parts, and auth records have the same size limit.
func TestOwnRecordsAreCounted(t *testing.T) {
	b := begin(t)
	b.putKeys(t, 0, 30, 100)
	b.limits.revision = revisionSize{records: 5000, replaced: 1000}
	var keys []string
	for i := range 30 {
		keys = append(keys, string(numberedKey(i)))
	}
	if _, err := b.w.EndLease(record.Lease{ID: 7}, keys, true, b.stamp); !tooLarge(err) || b.w.tree.Len() != 30 {
		t.Fatalf("all keys at once: %v", err)
	}
	for len(keys) > 0 {
		n := b.w.DeletableAtOnce(keys)
		if _, err := b.w.EndLease(record.Lease{ID: 7}, keys[:n], true, b.stamp); err != nil || n != min(9, len(keys)) {
			t.Fatalf("%d keys: %v", n, err)
		}
		keys = keys[n:]
	}
	if _, err := b.w.ChangeAuth([]record.Record{{Key: []byte(record.AuthKey), Value: make([]byte, 5000)}}, b.stamp); !tooLarge(err) {
		t.Errorf("a large role: %v", err)
	}
}

// Every kind of oversized read is refused before any value is read from disk, in both read-only and write transactions.
func TestReadingIsBounded(t *testing.T) {
	b := beginBounded(t, noValues)
	b.putKeys(t, 0, 100, 1000)
	past := int64(b.w.Revision())
	b.putKeys(t, 0, 100, 1000)
	most := limit.Reading{Keys: 250, Values: 50_000, Answer: 50_000}
	b.limits.ranges, b.limits.readOnlyTxns, b.limits.writes = most, most, most
	all := func(r *pb.RangeRequest) *pb.RangeRequest {
		r.Key, r.RangeEnd = []byte("t/"), []byte("t0")
		return r
	}
	compare := func(target pb.Compare_CompareTarget) *pb.Compare {
		return &pb.Compare{Key: []byte("t/"), RangeEnd: []byte("t0"), Target: target, Result: pb.Compare_NOT_EQUAL}
	}
	sorted := asOp(all(&pb.RangeRequest{SortOrder: pb.RangeRequest_DESCEND, Limit: 1}))
	mod := compare(pb.Compare_MOD)
	for name, c := range map[string]struct {
		txn   *pb.TxnRequest
		cause string // empty if the request succeeds
		reads bool
	}{
		"within the limits":   {txnOf(sorted, sorted, asOp(all(&pb.RangeRequest{Limit: 40})), asOp(all(&pb.RangeRequest{CountOnly: true}))), "", true},
		"keys of the past":    {txnOf(asOp(all(&pb.RangeRequest{Revision: past, KeysOnly: true}))), "", true},
		"nested ranges":       {txnOf(sorted, asOp(txnOf(sorted, sorted))), "250 keys", false},
		"compares":            {&pb.TxnRequest{Compare: []*pb.Compare{mod, mod, mod}}, "250 keys", false},
		"compares of values":  {&pb.TxnRequest{Compare: []*pb.Compare{compare(pb.Compare_VALUE)}}, "of values", false},
		"sorted by value":     {txnOf(asOp(all(&pb.RangeRequest{SortTarget: pb.RangeRequest_VALUE, SortOrder: pb.RangeRequest_ASCEND, Limit: 1}))), "of values", false},
		"values of the past":  {txnOf(asOp(all(&pb.RangeRequest{Revision: past}))), "MiB", true},
		"one large answer":    {txnOf(asOp(all(&pb.RangeRequest{}))), "answer", false},
		"two smaller answers": {txnOf(asOp(all(&pb.RangeRequest{Limit: 30})), asOp(all(&pb.RangeRequest{Limit: 30}))), "answer", true},
	} {
		reads := b.reads()
		readOnly, readErr := b.Txn(t.Context(), b.Snapshot(), c.txn)
		sequenced, _, writeErr := writeTxn(b.w, c.txn, b.stamp)
		for _, err := range []error{readErr, writeErr} {
			if tooLarge(err) != (c.cause != "") || !strings.Contains(fmt.Sprint(err), c.cause) {
				t.Errorf("%s: %v", name, err)
			}
		}
		if c.cause == "" && (readOnly == nil || readOnly.String() != sequenced.String()) {
			t.Errorf("%s: the answers differ: %v", name, readErr)
		}
		if !c.reads && b.reads() != reads {
			t.Errorf("%s: values were read", name)
		}
	}
	if _, err := b.Range(t.Context(), b.Snapshot(), all(&pb.RangeRequest{})); !tooLarge(err) {
		t.Errorf("a range: %v", err)
	}
	if _, _, err := b.w.DeleteRange(&pb.DeleteRangeRequest{Key: []byte("t/"), RangeEnd: []byte("t0"), PrevKv: true}, b.stamp); !tooLarge(err) {
		t.Errorf("a delete with prev_kv: %v", err)
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := b.Txn(gone, b.Snapshot(), txnOf(asOp(all(&pb.RangeRequest{KeysOnly: true})))); !errors.Is(err, context.Canceled) {
		t.Errorf("its caller has gone: %v", err)
	}
	if _, err := b.Txn(t.Context(), b.Snapshot(), txnOf(asOp(txnOf(asOp(&pb.PutRequest{Key: []byte("k")}))))); !errors.Is(err, ErrUnsupported) {
		t.Errorf("a put on a snapshot: %v", err)
	}
}

// The events of a delete don't load all its values into memory, on the Primary or on a replica.
func TestDeleteReadsFewValues(t *testing.T) {
	const keys, size = 6, maxPreviousBytes/5 + 1
	b := beginBounded(t, noValues)
	b.putKeys(t, 0, keys, size)
	replica, err := b.NewWorking(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_, ch, err := b.w.DeleteRange(&pb.DeleteRangeRequest{Key: []byte("t/"), RangeEnd: []byte("t0")}, b.stamp)
	if err != nil {
		t.Fatal(err)
	}
	for i, ev := range ch.Events {
		applied, err := replica.Apply(&ch.Records[i])
		if want := i < keys-1; err != nil || (ev.PrevKv != nil) != want || (applied.PrevKv != nil) != want {
			t.Errorf("event %d: previous value on the Primary %t, on a replica %t: %v", i, ev.PrevKv != nil, applied.PrevKv != nil, err)
		}
	}
}
