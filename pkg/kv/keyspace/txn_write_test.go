package keyspace

import (
	"errors"
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/record"
)

func valueIs(key, end string, result pb.Compare_CompareResult, value string) *pb.Compare {
	return &pb.Compare{Key: []byte(key), RangeEnd: []byte(end), Target: pb.Compare_VALUE, Result: result, TargetUnion: &pb.Compare_Value{Value: []byte(value)}}
}

// All other writes wait for Working.Txn. Whatever a transaction reads, that call needs no disk, and no memory for each key.
func TestSequencerLeavesReadsToTheCaller(t *testing.T) {
	const keys = 2000
	b := beginBounded(t, noValues)
	b.putKeys(t, 0, keys, 10)
	past := int64(b.w.Revision())
	b.putKeys(t, 0, keys, 10)
	all := func(r *pb.RangeRequest) *pb.TxnRequest {
		r.Key, r.RangeEnd = []byte("t/"), []byte("t0")
		return txnOf(asOp(r))
	}
	notEmpty := valueIs("t/", "t0", pb.Compare_NOT_EQUAL, "")
	for name, c := range map[string]struct {
		req    *pb.TxnRequest
		rounds int
		keys   int
	}{
		"a list":             {all(&pb.RangeRequest{}), 1, keys},
		"sorted by value":    {all(&pb.RangeRequest{SortTarget: pb.RangeRequest_VALUE, SortOrder: pb.RangeRequest_DESCEND, Limit: 3}), 1, 3},
		"one key":            {txnOf(asOp(&pb.RangeRequest{Key: numberedKey(1)})), 1, 1},
		"a list of the past": {all(&pb.RangeRequest{Revision: past}), 2, keys},
		"compared revisions": {&pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte("t/"), RangeEnd: []byte("t0"), Target: pb.Compare_MOD, Result: pb.Compare_GREATER}}}, 1, 0},
		"compared values":    {&pb.TxnRequest{Compare: []*pb.Compare{notEmpty, valueIs("t/", "t0", pb.Compare_GREATER, "")}}, 2, 0},
	} {
		txn, err := b.NewWriteTxn(c.req)
		testutil.Must(t, err)
		var resp *pb.TxnResponse
		for round := 1; round <= c.rounds; round++ {
			reads := b.reads()
			allocations := testing.AllocsPerRun(1, func() {
				txn.wantedCompares, txn.wantedRanges, txn.owed = nil, nil, nil
				resp, _, err = b.w.Txn(txn, b.stamp)
			})
			if errors.Is(err, ErrReadAhead) != (round < c.rounds) || b.reads() != reads || allocations > keys/20 {
				t.Fatalf("%s, round %d: %v, after %v reads and %v allocations", name, round, err, b.reads()-reads, allocations)
			}
			if err != nil {
				testutil.Must(t, txn.ReadAhead(ctx))
			}
		}
		testutil.Must(t, errors.Join(err, txn.Finish(ctx)))
		testutil.Equal(t, name+": succeeded", resp.Succeeded, true)
		for _, r := range resp.Responses {
			kvs := r.GetResponseRange().Kvs
			testutil.Equal(t, name+": keys", len(kvs), c.keys)
			testutil.Equal(t, name+": bytes of a value", len(kvs[0].Value), 10)
		}
	}
}

// Other clients write while a transaction reads ahead, and their writes count.
func TestVerdictYieldsToLaterWrites(t *testing.T) {
	for name, c := range map[string]struct {
		before    string
		meanwhile func(*begun)
		want      bool
	}{
		"a key stops matching":       {"1", func(b *begun) { b.put(t, "k2", "2") }, false},
		"a key begins to match":      {"2", func(b *begun) { b.put(t, "k2", "1") }, true},
		"the odd key is deleted":     {"2", func(b *begun) { b.del(t, "k2") }, true},
		"an odd key is created":      {"1", func(b *begun) { b.put(t, "k3", "2") }, false},
		"another key is overwritten": {"2", func(b *begun) { b.put(t, "k1", "1") }, false},
	} {
		b := beginBounded(t, noValues)
		b.put(t, "k1", "1")
		b.put(t, "k2", c.before)
		txn, err := b.NewWriteTxn(&pb.TxnRequest{Compare: []*pb.Compare{valueIs("k", "l", pb.Compare_EQUAL, "1")}})
		testutil.Must(t, err)
		if _, _, err := b.w.Txn(txn, b.stamp); !errors.Is(err, ErrReadAhead) {
			t.Fatalf("%s: %v", name, err)
		}
		testutil.Must(t, txn.ReadAhead(ctx))
		c.meanwhile(b)
		resp, _, err := b.w.Txn(txn, b.stamp)
		testutil.Must(t, err)
		testutil.Equal(t, name, resp.Succeeded, c.want)
	}
}

// A failing disk refuses a transaction whose choice depends on it. A range of the answer can only fail after the write.
func TestUnreadableValuesInATransaction(t *testing.T) {
	b := beginBounded(t, noValues)
	b.put(t, "k", "1")
	b.log.failReads(false)
	create := asOp(&pb.PutRequest{Key: []byte("new")})
	rev := b.w.Revision()
	compares := &pb.TxnRequest{Compare: []*pb.Compare{valueIs("k", "", pb.Compare_EQUAL, "1")}, Success: []*pb.RequestOp{create}}
	if _, ch, err := writeTxn(b.w, compares, b.stamp); !errors.Is(err, errUnreadable) || ch != nil || b.w.Revision() != rev {
		t.Errorf("a compare: %v, %v", ch, err)
	}
	if _, ch, err := writeTxn(b.w, txnOf(create, asOp(&everyKey)), b.stamp); !errors.Is(err, errUnreadable) || ch == nil {
		t.Errorf("a range: %v, %v", ch, err)
	}
}

// A committed transaction gets its answer, even if the values in it are overwritten and compacted first.
func TestCompactionDoesNotOvertakeATransaction(t *testing.T) {
	b := beginBounded(t, noValues)
	b.put(t, "k", "old")
	began := b.w.Revision()
	txn, err := b.NewWriteTxn(txnOf(asOp(&pb.RangeRequest{Key: []byte("k")})))
	testutil.Must(t, err)
	resp, _, err := b.w.Txn(txn, b.stamp)
	testutil.Must(t, err)
	b.put(t, "k", "new")
	b.compact(b.w.Revision())
	testutil.Equal(t, "the held revisions", fmt.Sprint(b.log.held), fmt.Sprint([]record.Revision{began}))
	testutil.Must(t, txn.Finish(ctx))
	testutil.Equal(t, "the value", string(resp.Responses[0].GetResponseRange().Kvs[0].Value), "old")
	txn.Close()
	testutil.Equal(t, "the holds after Close", len(b.log.held), 0)
}

// BenchmarkMicroWidestTxn times what the sequencer still does for the widest ranges that a write may have.
func BenchmarkMicroWidestTxn(b *testing.B) {
	s := filled(b, int(defaultLimits().writes.Keys)-1)
	req := txnOf(asOp(&pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, SortTarget: pb.RangeRequest_CREATE, SortOrder: pb.RangeRequest_ASCEND, Limit: 1}))
	for b.Loop() {
		txn, err := s.NewWriteTxn(req)
		testutil.Must(b, err)
		_, _, err = s.w.Txn(txn, s.stamp)
		testutil.Must(b, err)
	}
}

// The sequencer doesn't sort, so it assumes that a sorted page has the largest keys of its range.
func TestOneLargeValueDoesNotRefuseASortedPage(t *testing.T) {
	b := beginBounded(t, noValues)
	b.putKeys(t, 0, 100, 1000)
	b.limits.writes.Answer = 50_000
	page := txnOf(asOp(&pb.RangeRequest{Key: []byte("t/"), RangeEnd: []byte("t0"), SortOrder: pb.RangeRequest_DESCEND, Limit: 10}))
	b.putKeys(t, 0, 1, 30_000)
	resp, _, err := writeTxn(b.w, page, b.stamp)
	testutil.Must(t, err)
	testutil.Equal(t, "the keys of the page", len(resp.Responses[0].GetResponseRange().Kvs), 10)

	b.putKeys(t, 98, 100, 30_000)
	txn, err := b.NewWriteTxn(page)
	testutil.Must(t, err)
	if _, _, err := b.w.Txn(txn, b.stamp); !tooLarge(err) {
		t.Errorf("a page that is too large must be refused before the commit: %v", err)
	}
}
