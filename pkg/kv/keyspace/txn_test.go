package keyspace

import (
	"errors"
	"fmt"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/record"
)

// Each compare target reads the right field, and each result applies the right operator.
func TestCompareNumbers(t *testing.T) {
	kv := &mvccpb.KeyValue{Version: 10, CreateRevision: 20, ModRevision: 30, Lease: 40}
	targets := []struct {
		target etcdserverpb.Compare_CompareTarget
		have   int64
		set    func(*etcdserverpb.Compare, int64)
	}{
		{etcdserverpb.Compare_VERSION, 10, func(c *etcdserverpb.Compare, n int64) { c.TargetUnion = &etcdserverpb.Compare_Version{Version: n} }},
		{etcdserverpb.Compare_CREATE, 20, func(c *etcdserverpb.Compare, n int64) {
			c.TargetUnion = &etcdserverpb.Compare_CreateRevision{CreateRevision: n}
		}},
		{etcdserverpb.Compare_MOD, 30, func(c *etcdserverpb.Compare, n int64) {
			c.TargetUnion = &etcdserverpb.Compare_ModRevision{ModRevision: n}
		}},
		{etcdserverpb.Compare_LEASE, 40, func(c *etcdserverpb.Compare, n int64) { c.TargetUnion = &etcdserverpb.Compare_Lease{Lease: n} }},
	}
	for _, tt := range targets {
		for _, d := range []int64{-1, 0, 1} {
			for result, want := range map[etcdserverpb.Compare_CompareResult]bool{
				etcdserverpb.Compare_EQUAL: d == 0, etcdserverpb.Compare_NOT_EQUAL: d != 0,
				etcdserverpb.Compare_GREATER: d < 0, etcdserverpb.Compare_LESS: d > 0,
			} {
				c := &etcdserverpb.Compare{Target: tt.target, Result: result}
				tt.set(c, tt.have+d)
				if got := compareKey(c, kv); got != want {
					t.Errorf("%v %v %d against %d: %v", tt.target, result, tt.have+d, tt.have, got)
				}
				tt.set(c, d) // an absent key's numbers are 0
				if got := compareAbsent(c); got != want {
					t.Errorf("absent: %v %v %d: %v", tt.target, result, d, got)
				}
			}
		}
	}
}

func TestCompareValues(t *testing.T) {
	for _, have := range []string{"", "a", "b", "ba"} {
		for _, want := range []string{"", "a", "b", "ba"} {
			for result, ok := range map[etcdserverpb.Compare_CompareResult]bool{
				etcdserverpb.Compare_EQUAL: have == want, etcdserverpb.Compare_NOT_EQUAL: have != want,
				etcdserverpb.Compare_GREATER: have > want, etcdserverpb.Compare_LESS: have < want,
			} {
				c := &etcdserverpb.Compare{Target: etcdserverpb.Compare_VALUE, Result: result, TargetUnion: &etcdserverpb.Compare_Value{Value: []byte(want)}}
				if got := compareKey(c, &mvccpb.KeyValue{Value: []byte(have)}); got != ok {
					t.Errorf("%q %v %q: %v", have, result, want, got)
				}
				if compareAbsent(c) {
					t.Errorf("absent %v %q holds", result, want)
				}
			}
		}
	}
}

// A range compare fails if any one key doesn't satisfy it.
func TestCompareRangeNeedsEveryKey(t *testing.T) {
	version := &etcdserverpb.Compare{Key: []byte("k"), RangeEnd: []byte("l"), Target: etcdserverpb.Compare_VERSION, TargetUnion: &etcdserverpb.Compare_Version{Version: 1}}
	value := &etcdserverpb.Compare{Key: []byte("k"), RangeEnd: []byte("l"), Target: etcdserverpb.Compare_VALUE, TargetUnion: &etcdserverpb.Compare_Value{Value: []byte("1")}}
	for _, cache := range []int64{0, noValues} {
		b := beginBounded(t, cache)
		for changed := range 1 << 3 {
			for i := range 3 {
				if b.put(t, fmt.Sprint("k", i), "1"); changed>>i&1 == 1 {
					b.put(t, fmt.Sprint("k", i), "2")
				}
			}
			for _, c := range []*etcdserverpb.Compare{version, value} {
				req := &etcdserverpb.TxnRequest{Compare: []*etcdserverpb.Compare{c}}
				readOnly, err := b.Txn(ctx, b.Snapshot(), req)
				testutil.Must(t, err)
				sequenced, _, err := writeTxn(b.w, req, b.stamp)
				testutil.Must(t, err)
				if want := changed == 0; readOnly.Succeeded != want || sequenced.Succeeded != want {
					t.Errorf("%v, changed keys %03b: %t if read-only, else %t", c.Target, changed, readOnly.Succeeded, sequenced.Succeeded)
				}
			}
			for i := range 3 {
				b.del(t, fmt.Sprint("k", i))
			}
		}
	}
}

func TestUnsupportedRequestsChangeNothing(t *testing.T) {
	b := begin(t)
	put := func(k string) *etcdserverpb.RequestOp {
		return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: &etcdserverpb.PutRequest{Key: []byte(k)}}}
	}
	del := func(k, end string) *etcdserverpb.RequestOp {
		r := &etcdserverpb.DeleteRangeRequest{Key: []byte(k), RangeEnd: []byte(end)}
		return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
	}
	nested := &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestTxn{RequestTxn: &etcdserverpb.TxnRequest{Failure: []*etcdserverpb.RequestOp{{}}}}}
	badSort := &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestRange{RequestRange: &etcdserverpb.RangeRequest{Key: []byte("k"), SortOrder: 7}}}
	for name, req := range map[string]*etcdserverpb.TxnRequest{
		"two puts":           {Success: []*etcdserverpb.RequestOp{put("a"), put("a")}},
		"put and delete":     {Failure: []*etcdserverpb.RequestOp{put("b"), del("a", "c")}},
		"empty operation":    {Success: []*etcdserverpb.RequestOp{{}}},
		"reserved put":       {Success: []*etcdserverpb.RequestOp{put("_netsy/epoch")}},
		"reserved delete":    {Success: []*etcdserverpb.RequestOp{del("_netsy", "")}},
		"unknown sort":       {Success: []*etcdserverpb.RequestOp{put("a"), badSort}},
		"unknown compare":    {Compare: []*etcdserverpb.Compare{{Key: []byte("k"), Target: 9}}, Success: []*etcdserverpb.RequestOp{put("a")}},
		"unknown operator":   {Compare: []*etcdserverpb.Compare{{Key: []byte("k"), Result: 9}}, Success: []*etcdserverpb.RequestOp{put("a")}},
		"the other branch's": {Success: []*etcdserverpb.RequestOp{put("a")}, Failure: []*etcdserverpb.RequestOp{nested}},
	} {
		resp, ch, err := writeTxn(b.w, req, b.stamp)
		if !errors.Is(err, ErrUnsupported) || resp != nil || ch != nil || b.w.Revision() != 1 {
			t.Errorf("%s: %v, %v, %v", name, resp, ch, err)
		}
	}
}

// If both the lease and the key are missing, the error is about the lease, as in etcd 3.7. That holds for a plain put
// and in a transaction.
func TestMissingLeaseComesFirst(t *testing.T) {
	noLease := errors.New("no such lease")
	stamp := Stamp{LeaseValid: func(int64) error { return noLease }}
	put := &etcdserverpb.PutRequest{Key: []byte("missing"), Lease: 1, IgnoreValue: true}
	w := begin(t).w
	if _, _, err := w.Put(put, stamp); err != noLease {
		t.Errorf("put: %v", err)
	}
	txn := &etcdserverpb.TxnRequest{Success: []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put}}}}
	if _, _, err := writeTxn(w, txn, stamp); err != noLease {
		t.Errorf("transaction: %v", err)
	}
	put.Lease = 0
	if _, _, err := w.Put(put, stamp); err != ErrKeyNotFound {
		t.Errorf("without a lease: %v", err)
	}
}

// If a value can't be read, a transaction, put, delete or applied record has no effect, even if only a later operation
// needs that value.
func TestNothingIsHalfDone(t *testing.T) {
	b := beginBounded(t, 2*cachedOverhead)
	for _, k := range []string{"b", "c", "d", "a"} {
		b.put(t, k, "1")
	}
	b.w.find([]byte("b")).value.Store(nil)
	b.log.failReads(true)
	del := &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestDeleteRange{RequestDeleteRange: &etcdserverpb.DeleteRangeRequest{Key: []byte("a")}}}
	put := func(key string) *etcdserverpb.RequestOp {
		return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: &etcdserverpb.PutRequest{Key: []byte(key), Value: []byte("v")}}}
	}
	txn := func(req *etcdserverpb.TxnRequest) func() (*Change, error) {
		return func() (*Change, error) {
			_, ch, err := writeTxn(b.w, req, b.stamp)
			return ch, err
		}
	}
	rev, keys := b.w.Revision(), b.w.tree.Len()
	for name, do := range map[string]func() (*Change, error){
		"put": func() (*Change, error) { return putChange(b, "b", "2") },
		"delete": func() (*Change, error) {
			_, ch, err := b.w.DeleteRange(&etcdserverpb.DeleteRangeRequest{Key: []byte("b")}, b.stamp)
			return ch, err
		},
		"record": func() (*Change, error) {
			ev, err := b.w.Apply(&record.Record{Revision: rev + 1, Epoch: 1, Key: []byte("b"), Value: []byte("2"), Version: 2, CreateRevision: 2, PrevRevision: 2})
			if ev != nil {
				return &Change{Events: []*mvccpb.Event{ev}}, err
			}
			return nil, err
		},
		"create, then overwrite":    txn(txnOf(put("new"), put("b"))),
		"overwrite, then overwrite": txn(txnOf(put("a"), put("b"))),
		"delete, then overwrite":    txn(txnOf(del, put("b"))),
	} {
		if ch, err := do(); !errors.Is(err, errUnreadable) || ch != nil {
			t.Errorf("%s: %v, %v", name, ch, err)
		}
		if it := b.w.find([]byte("a")); b.w.Revision() != rev || b.w.tree.Len() != keys || it == nil || it.modRevision() != int64(rev) ||
			len(b.w.written.entries) != 0 {
			t.Fatalf("%s has changed something", name)
		}
	}
}

// A range after a put sees the transaction's own write, as well as values from disk.
func TestRangeAfterPut(t *testing.T) {
	b := beginBounded(t, noValues)
	b.put(t, "a", "1")
	b.put(t, "b", "1")
	ops := []*etcdserverpb.RequestOp{
		{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: &etcdserverpb.PutRequest{Key: []byte("a"), Value: []byte("2"), PrevKv: true}}},
		{Request: &etcdserverpb.RequestOp_RequestRange{RequestRange: &everyKey}},
	}
	resp, ch, err := writeTxn(b.w, &etcdserverpb.TxnRequest{Success: ops}, b.stamp)
	if err != nil {
		t.Fatal(err)
	}
	kvs := resp.Responses[1].GetResponseRange().Kvs
	if len(kvs) != 2 || string(kvs[0].Value) != "2" || string(kvs[1].Value) != "1" {
		t.Error(kvs)
	}
	if prev := resp.Responses[0].GetResponsePut().PrevKv; prev == nil || string(prev.Value) != "1" || ch.Events[0].PrevKv != prev {
		t.Error(prev, ch.Events[0].PrevKv)
	}
}

// No path through a transaction may write a key twice, but mutually exclusive branches may write the same key.
func TestWritesTwice(t *testing.T) {
	put := func(k string) *etcdserverpb.RequestOp {
		return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: &etcdserverpb.PutRequest{Key: []byte(k)}}}
	}
	del := func(k, end string) *etcdserverpb.RequestOp {
		r := &etcdserverpb.DeleteRangeRequest{Key: []byte(k), RangeEnd: []byte(end)}
		return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
	}
	txn := func(success, failure []*etcdserverpb.RequestOp) *etcdserverpb.RequestOp {
		r := &etcdserverpb.TxnRequest{Success: success, Failure: failure}
		return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestTxn{RequestTxn: r}}
	}
	type ops = []*etcdserverpb.RequestOp
	for name, tc := range map[string]struct {
		ops  ops
		want bool
	}{
		"two keys":                         {ops{put("a"), put("b")}, false},
		"one key":                          {ops{put("a"), put("b"), put("a")}, true},
		"a prefix of another":              {ops{put("a"), put("a\x00")}, false},
		"deleted, then put":                {ops{del("a", ""), put("a")}, true},
		"within a range":                   {ops{put("b"), del("a", "c")}, true},
		"at a range's end":                 {ops{put("c"), del("a", "c")}, false},
		"beyond an open range's beginning": {ops{put("c"), del("b", "\x00")}, true},
		"before it":                        {ops{put("a"), del("b", "\x00")}, false},
		"in a range that another hides":    {ops{del("a", "d"), txn(ops{del("b", "z")}, nil), put("x")}, true},
		"an empty range":                   {ops{del("c", "a"), put("c"), put("b")}, false},
		"deletes only":                     {ops{del("a", "c"), del("b", "d"), del("b", "")}, false},
		"either branch":                    {ops{txn(ops{put("a")}, ops{put("a"), del("b", "")})}, false},
		"a nested one and this one":        {ops{txn(nil, ops{put("a")}), put("a")}, true},
		"two nested ones":                  {ops{txn(ops{put("a")}, nil), txn(nil, ops{del("a", "")})}, true},
		"within a nested one":              {ops{txn(ops{put("a"), put("a")}, nil)}, true},
	} {
		if got := WritesTwice(&etcdserverpb.TxnRequest{Success: tc.ops}); got != tc.want {
			t.Errorf("%s: %v", name, got)
		}
		if got := WritesTwice(&etcdserverpb.TxnRequest{Failure: tc.ops}); got != tc.want {
			t.Errorf("%s, in the other branch: %v", name, got)
		}
	}
}
