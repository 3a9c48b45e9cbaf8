package keyspace

import (
	"errors"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/netsy-io/netsy/pkg/kv/limit"
)

// footprintOnce checks that a range of the current state succeeds within its footprint, and fails with less memory than
// its response needs.
func (m *machine) footprintOnce(t *rapid.T, req *etcdserverpb.RangeRequest, answer *etcdserverpb.RangeResponse) {
	sn := m.s.Snapshot()
	bytes, err := m.s.RangeFootprint(sn, req)
	if err != nil {
		t.Fatalf("footprint of %v: %v", req, err)
	}
	if _, err := m.s.RangeWithin(ctx, sn, req, max(bytes, 1)); err != nil && req.Revision <= 0 && !single(req.RangeEnd) {
		t.Fatalf("%v within its footprint of %d: %v", req, bytes, err)
	}
	if size := (found{}).size(answer.Kvs); size > 0 {
		if _, err := m.s.RangeWithin(ctx, sn, req, size-1); !errors.As(err, new(*OutgrownError)) {
			t.Fatalf("%v within less than its %d bytes: %v", req, size, err)
		}
	}
}

func TestFootprints(t *testing.T) {
	const keys, size = 100, 10_000
	b := beginBounded(t, noValues)
	b.putMany(t, keys, size)
	sn, reads := b.Snapshot(), b.reads()
	ranged := func(change func(*etcdserverpb.RangeRequest)) int64 {
		req := proto.CloneOf(&everyKey)
		change(req)
		bytes, err := b.RangeFootprint(sn, req)
		if err != nil {
			t.Error(err)
		}
		return bytes
	}
	type request = etcdserverpb.RangeRequest
	read := &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestRange{RequestRange: &everyKey}}
	nested := &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestTxn{
		RequestTxn: &etcdserverpb.TxnRequest{Failure: []*etcdserverpb.RequestOp{read}},
	}}
	swap := func(key, end string) int64 {
		compares := []*etcdserverpb.Compare{{Key: []byte(key), RangeEnd: []byte(end), Target: etcdserverpb.Compare_VALUE}}
		put := &etcdserverpb.RequestOp_RequestPut{RequestPut: &etcdserverpb.PutRequest{Key: []byte(key)}}
		return b.TxnFootprint(sn, &etcdserverpb.TxnRequest{Compare: compares, Success: []*etcdserverpb.RequestOp{{Request: put}}})
	}
	if bytes := swap("k0001", ""); bytes != 0 {
		t.Errorf("a swap of one key waits for %d bytes", bytes)
	}
	for name, c := range map[string]struct{ bytes, values int64 }{
		"compared range":  {swap("k", "l"), keys},
		"all":             {ranged(func(*request) {}), keys},
		"page":            {ranged(func(r *request) { r.Limit = 7 }), 7},
		"sorted page":     {ranged(func(r *request) { r.Limit, r.SortOrder = 7, etcdserverpb.RangeRequest_DESCEND }), 7},
		"sorted by value": {ranged(func(r *request) { r.Limit, r.SortOrder, r.SortTarget = 7, 1, etcdserverpb.RangeRequest_VALUE }), keys},
		"filtered":        {ranged(func(r *request) { r.MinModRevision = int64(sn.rev) - 2 }), 3},
		"keys":            {ranged(func(r *request) { r.KeysOnly = true }), 0},
		"count":           {ranged(func(r *request) { r.CountOnly = true }), 0},
		"txn":             {b.TxnFootprint(sn, &etcdserverpb.TxnRequest{Success: []*etcdserverpb.RequestOp{read, nested}}) / 2, keys},
		"put":             {b.PutFootprint(sn, &etcdserverpb.PutRequest{Key: []byte("k0001"), PrevKv: true}), 1},
		"delete":          {b.DeleteFootprint(sn, &etcdserverpb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), PrevKv: true}), keys},
		"plain delete":    {b.DeleteFootprint(sn, &etcdserverpb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}), 0},
	} {
		if rest := c.bytes - c.values*size; rest < 0 || rest > keys*(keyFootprint+60) {
			t.Errorf("%s: %d bytes for %d values", name, c.bytes, c.values)
		}
	}
	b.limits.ranges.Answer = keys * size / 2
	if _, err := b.RangeFootprint(sn, &everyKey); !errors.As(err, new(*limit.Error)) {
		t.Errorf("an answer that is too large: %v", err)
	}
	if n := b.reads() - reads; n != 0 {
		t.Errorf("%v values were read", n)
	}
}
