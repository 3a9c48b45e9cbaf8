package keyspace

import (
	"bytes"
	"context"
	"errors"
	"os"
	"reflect"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// TestStoreIsTheModel drives a store through random histories (writes, transactions, late publishing, compaction,
// purges, truncation, restarts) and compares all observable results with the naive model.
func TestStoreIsTheModel(t *testing.T) {
	seen := map[string]int{}
	rapid.Check(t, func(t *rapid.T) {
		dir, err := os.MkdirTemp("", "mvcc")
		if err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(dir)
		m := &machine{dir: dir, seen: seen, valueCache: rapid.SampledFrom([]int64{0, 1, 3 * cachedOverhead, 6 * cachedOverhead}).Draw(t, "value cache")}
		m.large = rapid.SampledFrom([]int{2, 3, 1000}).Draw(t, "large deletion")
		m.open(t)
		m.fill(t)
		defer func() {
			if err := m.s.Close(); err != nil {
				t.Error(err)
			}
		}()
		t.Repeat(map[string]func(*rapid.T){
			"put": m.put, "put more": m.put, "delete": m.delete, "txns": m.txns, "txns more": m.txns, "lease": m.lease,
			"commit": m.commit, "store": m.store, "fold": m.fold, "publish": m.publish,
			"range": m.ranges, "range more": m.ranges, "events": m.events,
			"run ahead": m.runAhead, "compact": m.compact, "purge": m.purge, "truncate": m.truncate, "restart": m.restart,
			"": m.check,
		})
	})
	for _, what := range []string{ // cases that the random histories must cover
		"more", "more, old", "count over limit", "old", "compacted", "future", "purged", "prev_kv", "txn wrote", "txn wrote, old range",
		"unpublished range", "truncated", "delete event", "no such key", "many records in a revision", "value from the disk", "value let go",
		"parts", "parts, old", "large deletion", "killed with a journal", "values compared ahead", "ranges read afterwards",
	} {
		if seen[what] == 0 && !t.Failed() && !testing.Short() { // -short runs too few histories to cover every case
			t.Errorf("nothing random was seen of: %s", what)
		}
	}
	t.Log(seen)
}

// machine pairs the store under test with the model. The model has all three of the store's states: published <= stored
// <= working.
type machine struct {
	dir string
	s   onDisk

	valueCache int64
	large      int // Options.LargeDeletion

	w       *Working
	epoch   record.Epoch
	model   model
	pending []record.Record // not stored yet
	stored  *Snapshot       // the state at the stored tail
	seen    map[string]int  // counts the cases covered, across all histories

	journaled bool // the last write to the log was a small append
}

func (m *machine) saw(what string, when bool) {
	if when {
		m.seen[what]++
	}
}

func (m *machine) open(t *rapid.T) {
	killed := new(atomic.Bool)
	log, err := disklog.Open(ctx, disklog.Options{Dir: m.dir, ClusterID: "test", NodeID: "n1", LargeDeletion: m.large, WriteError: func() error {
		if killed.Load() {
			return syscall.ENOSPC
		}
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	history := watchedHistory{log.KeyReader(), func() { m.saw("value from the disk", true) }}
	m.s = onDisk{log, New(history, Options{ValueCache: m.valueCache, LargeDeletion: m.large}), killed}
	m.begin(t)
}

// fill writes every key once, in random order, so that range limits have an effect.
func (m *machine) fill(t *rapid.T) {
	for _, k := range rapid.Permutation(keys).Draw(t, "keys") {
		before := m.model.rev()
		_, ch, err := m.w.Put(&etcdserverpb.PutRequest{Key: []byte(k), Value: drawValue(t)}, m.stamp())
		if err != nil {
			t.Fatal(err)
		}
		m.model.put(k, string(ch.Records[0].Value), 0)
		m.changed(t, before, ch)
	}
	m.commit(t)
}

// begin starts a term on top of the stored history, and publishes it.
func (m *machine) begin(t *rapid.T) {
	m.epoch++
	_, err := m.s.Serve(ctx, m.epoch)
	if err != nil {
		t.Fatal(err)
	}
	m.reload(t)
	prev, err := m.s.LastEpochStart(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if prev.Version != int64(m.epoch-1) {
		t.Fatalf("epoch %d begins after %+v", m.epoch, prev)
	}
	r := record.EpochStart(m.w.Revision()+1, m.epoch, "n1", prev, testNow)
	if ev, err := m.w.Apply(&r); ev != nil || err != nil {
		t.Fatalf("an internal record has event %v, %v", ev, err)
	}
	m.model.versions = append(m.model.versions, modelVersion{rev: int64(r.Revision), key: record.EpochStartKey, internal: true})
	m.pending = append(m.pending, r)
	m.commit(t)
}

func (m *machine) reload(t *rapid.T) {
	w, err := m.s.WorkingFrom(ctx, m.s.Snapshot(), m.s.Tail().Revision)
	if err != nil {
		t.Fatal(err)
	}
	m.w, m.pending, m.stored = w, nil, w.Snapshot()
	m.model.forget(int64(m.s.Tail().Revision))
	if int64(w.Revision()) != m.model.rev() {
		t.Fatalf("loaded revision %d, want %d", w.Revision(), m.model.rev())
	}
}

func (m *machine) stamp() Stamp { return Stamp{Epoch: m.epoch, LeaderID: "n1", Now: testNow} }

var keys = []string{"a", "a\x00", "aa", "ab", "b", "/x", "\xff", "_netsyx", "_nets"}

func drawKey(t *rapid.T) []byte { return []byte(rapid.SampledFrom(keys).Draw(t, "key")) }

func drawEnd(t *rapid.T) []byte {
	return []byte(rapid.SampledFrom(append([]string{"", "", "\x00", "_netsy0", "_netsy/", "c"}, keys...)).Draw(t, "end"))
}

func drawFrom(t *rapid.T) []byte {
	return []byte(rapid.SampledFrom(append([]string{"\x00", "_netsy", "_netsy/epoch"}, keys...)).Draw(t, "from"))
}

func drawValue(t *rapid.T) []byte {
	return []byte(rapid.SampledFrom([]string{"", "1", "2", "3"}).Draw(t, "value"))
}

func drawPut(t *rapid.T) *etcdserverpb.PutRequest {
	return &etcdserverpb.PutRequest{
		Key: drawKey(t), Value: drawValue(t), Lease: rapid.Int64Range(0, 2).Draw(t, "lease"), PrevKv: rapid.Bool().Draw(t, "prev"),
		IgnoreValue: rapid.IntRange(0, 5).Draw(t, "ignore value") == 0, IgnoreLease: rapid.IntRange(0, 5).Draw(t, "ignore lease") == 0,
	}
}

func drawDelete(t *rapid.T) *etcdserverpb.DeleteRangeRequest {
	d := &etcdserverpb.DeleteRangeRequest{Key: drawKey(t), PrevKv: rapid.Bool().Draw(t, "prev")}
	if rapid.IntRange(0, 2).Draw(t, "ranged") == 0 {
		d.Key, d.RangeEnd = drawFrom(t), drawEnd(t)
	}
	if record.IsReserved(d.Key) && len(d.RangeEnd) == 0 {
		d.Key = []byte("a")
	}
	return d
}

func (m *machine) drawRange(t *rapid.T, now int64) *etcdserverpb.RangeRequest {
	r := &etcdserverpb.RangeRequest{
		Key: drawFrom(t), RangeEnd: drawEnd(t), Limit: rapid.Int64Range(-1, 4).Draw(t, "limit"),
		CountOnly: rapid.IntRange(0, 4).Draw(t, "count only") == 0, KeysOnly: rapid.IntRange(0, 4).Draw(t, "keys only") == 0,
	}
	if rapid.Bool().Draw(t, "wide") {
		r.Key, r.RangeEnd = []byte{0}, []byte{0}
	}
	if rapid.Bool().Draw(t, "old") {
		r.Revision = rapid.Int64Range(1, now+1).Draw(t, "revision")
	}
	if rapid.Bool().Draw(t, "sorted") {
		r.SortOrder = etcdserverpb.RangeRequest_SortOrder(rapid.IntRange(0, 2).Draw(t, "order"))
		r.SortTarget = etcdserverpb.RangeRequest_SortTarget(rapid.IntRange(0, 4).Draw(t, "target"))
	}
	if rapid.IntRange(0, 3).Draw(t, "filtered") == 0 {
		for _, f := range []*int64{&r.MinModRevision, &r.MaxModRevision, &r.MinCreateRevision, &r.MaxCreateRevision} {
			if rapid.Bool().Draw(t, "filter") {
				*f = rapid.Int64Range(1, now).Draw(t, "bound")
			}
		}
	}
	return r
}

// modelPut applies a put to the model and returns its response, or false for ErrKeyNotFound.
func (m *machine) modelPut(p *etcdserverpb.PutRequest) (*etcdserverpb.PutResponse, bool) {
	prev := m.model.get(string(p.Key), m.model.rev())
	value, lease := string(p.Value), p.Lease
	if p.IgnoreValue || p.IgnoreLease {
		if prev == nil {
			return nil, false
		}
		if p.IgnoreValue {
			value = string(prev.Value)
		}
		if p.IgnoreLease {
			lease = prev.Lease
		}
	}
	m.model.put(string(p.Key), value, lease)
	resp := &etcdserverpb.PutResponse{Header: m.header()}
	if p.PrevKv {
		resp.PrevKv = prev
	}
	return resp, true
}

func (m *machine) modelDelete(d *etcdserverpb.DeleteRangeRequest) *etcdserverpb.DeleteRangeResponse {
	gone, alone := m.model.in(m.model.rev(), d.Key, d.RangeEnd), m.model.within == 0
	if alone {
		m.model.within = m.model.rev() + 1
	}
	for _, kv := range gone {
		m.model.del(string(kv.Key))
	}
	if alone {
		m.model.within = 0
	}
	resp := &etcdserverpb.DeleteRangeResponse{Header: m.header(), Deleted: int64(len(gone))}
	if d.PrevKv {
		resp.PrevKvs = gone
	}
	return resp
}

func (m *machine) header() *etcdserverpb.ResponseHeader {
	return &etcdserverpb.ResponseHeader{Revision: m.model.rev()}
}

// changed checks a change against the model's last write.
func (m *machine) changed(t *rapid.T, before int64, ch *Change) {
	if (ch != nil) != (m.model.rev() > before) {
		t.Fatalf("change %v, model went from %d to %d", ch, before, m.model.rev())
	}
	if int64(m.w.Revision()) != m.model.rev() {
		t.Fatalf("working at %d, model at %d", m.w.Revision(), m.model.rev())
	}
	if ch == nil {
		return
	}
	recs, err := rangedel.Unpack(ch.Records)
	if err != nil {
		t.Fatal(err)
	}
	versions := m.model.versions[len(m.model.versions)-len(recs):]
	if versions[0].rev <= before || len(m.model.versions) > len(recs) && m.model.versions[len(m.model.versions)-len(recs)-1].rev > before {
		t.Fatalf("%d records from revision %d on, the model has others: %v", len(recs), before+1, versions)
	}
	for i, v := range versions {
		m.recorded(t, v, int32(i), recs[i])
		if !ch.Large {
			same(t, "event", ch.Events[i], m.model.event(v))
		}
	}
	m.sized(t, before)
	m.saw("large deletion", ch.Large)
	m.saw("many records in a revision", len(recs) > 1)
	m.pending = append(m.pending, ch.Records...)
}

// sized checks the reported sizes of keys and values, before and after a change.
func (m *machine) sized(t *rapid.T, before int64) {
	size := func(rev int64) (n int64) {
		for _, kv := range m.model.at(rev) {
			n += int64(len(kv.Key) + len(kv.Value))
		}
		return n
	}
	grown := int64(0)
	m.w.Grown(func(_ []byte, bytes int64) { grown += bytes })
	if want := size(m.model.rev()); grown != want-size(before) || m.w.Snapshot().Size(auth.Range{}) != want {
		t.Fatalf("%d bytes more, %d in all; want %d, %d", grown, m.w.Snapshot().Size(auth.Range{}), want-size(before), want)
	}
}

// recorded checks the record of one write.
func (m *machine) recorded(t *rapid.T, v modelVersion, sub int32, r record.Record) {
	prev := m.model.get(v.key, v.rev-1)
	want := record.Record{Revision: record.Revision(v.rev), Sub: sub, Epoch: m.epoch, Key: []byte(v.key), CreatedAt: testNow, LeaderID: "n1"}
	if prev != nil {
		want.PrevRevision, want.CreateRevision = record.Revision(prev.ModRevision), record.Revision(prev.CreateRevision)
	}
	if v.kv != nil {
		want.Value, want.Version, want.Lease = v.kv.Value, v.kv.Version, v.kv.Lease
		want.Created, want.CreateRevision = prev == nil, record.Revision(v.kv.CreateRevision)
	} else {
		want.Deleted = true
	}
	if len(r.Value) == 0 {
		r.Value = nil
	}
	if !reflect.DeepEqual(r, want) {
		t.Fatalf("record %+v, want %+v", r, want)
	}
}

// same compares messages by their wire encoding.
func same(t *rapid.T, what string, got, want proto.Message) {
	t.Helper()
	g, err1 := proto.Marshal(got)
	w, err2 := proto.Marshal(want)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	if string(g) != string(w) {
		t.Fatalf("%s:\n got %v\nwant %v", what, got, want)
	}
}

func (m *machine) put(t *rapid.T) {
	req, before := drawPut(t), m.model.rev()
	resp, ch, err := m.w.Put(req, m.stamp())
	want, ok := m.modelPut(req)
	if !ok {
		if !errors.Is(err, ErrKeyNotFound) {
			t.Fatalf("put of an absent key: %v", err)
		}
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	same(t, "put", resp, want)
	m.changed(t, before, ch)
}

func (m *machine) delete(t *rapid.T) {
	req, before := drawDelete(t), m.model.rev()
	resp, ch, err := m.w.DeleteRange(req, m.stamp())
	if err != nil {
		t.Fatal(err)
	}
	same(t, "delete", resp, m.modelDelete(req))
	m.changed(t, before, ch)
}

// lease ends a lease for a random set of keys, with or without a lease record.
func (m *machine) lease(t *rapid.T) {
	named, lease, before := rapid.SliceOfDistinct(rapid.SampledFrom(keys), rapid.ID).Draw(t, "keys"), rapid.Int64Range(1, 2).Draw(t, "lease"), m.model.rev()
	slices.Sort(named)
	ch, err := m.w.EndLease(record.Lease{ID: lease}, named, true, m.stamp())
	if err != nil {
		t.Fatal(err)
	}
	m.model.within = before + 1
	for _, key := range named {
		if kv := m.model.get(key, before); kv != nil && kv.Lease == lease {
			m.model.del(key)
		}
	}
	m.model.within = 0
	m.changed(t, before, ch)
}

func (m *machine) drawCompare(t *rapid.T) *etcdserverpb.Compare {
	c := &etcdserverpb.Compare{
		Key: drawFrom(t), Target: etcdserverpb.Compare_CompareTarget(rapid.IntRange(0, 4).Draw(t, "target")),
		Result: etcdserverpb.Compare_CompareResult(rapid.IntRange(0, 3).Draw(t, "result")),
	}
	if rapid.IntRange(0, 2).Draw(t, "ranged") == 0 {
		c.RangeEnd = drawEnd(t)
	}
	n := rapid.Int64Range(0, 3).Draw(t, "number")
	if kv := m.model.get(string(c.Key), m.model.rev()); kv != nil && rapid.Bool().Draw(t, "mod") {
		n = kv.ModRevision
	}
	switch c.Target {
	case etcdserverpb.Compare_VERSION:
		c.TargetUnion = &etcdserverpb.Compare_Version{Version: n}
	case etcdserverpb.Compare_CREATE:
		c.TargetUnion = &etcdserverpb.Compare_CreateRevision{CreateRevision: n}
	case etcdserverpb.Compare_MOD:
		c.TargetUnion = &etcdserverpb.Compare_ModRevision{ModRevision: n}
	case etcdserverpb.Compare_VALUE:
		c.TargetUnion = &etcdserverpb.Compare_Value{Value: drawValue(t)}
	case etcdserverpb.Compare_LEASE:
		c.TargetUnion = &etcdserverpb.Compare_Lease{Lease: n}
	}
	return c
}

func (m *machine) drawBranch(t *rapid.T, depth int) []*etcdserverpb.RequestOp {
	var ops []*etcdserverpb.RequestOp
	for range rapid.IntRange(0, 3).Draw(t, "ops") {
		op := &etcdserverpb.RequestOp{}
		switch kind := rapid.IntRange(0, 7).Draw(t, "op"); {
		case kind < 3:
			op.Request = &etcdserverpb.RequestOp_RequestRange{RequestRange: m.drawRange(t, m.model.rev())}
		case kind < 5:
			op.Request = &etcdserverpb.RequestOp_RequestPut{RequestPut: drawPut(t)}
		case kind < 7 || depth == 2:
			op.Request = &etcdserverpb.RequestOp_RequestDeleteRange{RequestDeleteRange: drawDelete(t)}
		default:
			op.Request = &etcdserverpb.RequestOp_RequestTxn{RequestTxn: m.drawTxn(t, depth+1)}
		}
		ops = append(ops, op)
	}
	return ops
}

func (m *machine) drawTxn(t *rapid.T, depth int) *etcdserverpb.TxnRequest {
	req := &etcdserverpb.TxnRequest{Success: m.drawBranch(t, depth), Failure: m.drawBranch(t, depth)}
	for range rapid.IntRange(0, 2).Draw(t, "compares") {
		req.Compare = append(req.Compare, m.drawCompare(t))
	}
	return req
}

func (m *machine) txns(t *rapid.T) {
	for range 4 {
		m.txn(t)
	}
}

// runAhead stores a few writes without publishing them.
func (m *machine) runAhead(t *rapid.T) {
	for range 3 {
		m.put(t)
		m.delete(t)
	}
	m.store(t)
}

func (m *machine) txn(t *rapid.T) {
	req := m.drawTxn(t, 0)
	txn, err := m.s.NewWriteTxn(req)
	if err == nil {
		defer txn.Close()
	}
	var (
		resp *etcdserverpb.TxnResponse
		ch   *Change
	)
	before, published := m.model.rev(), m.published()
	for err == nil {
		if resp, ch, err = m.w.Txn(txn, m.stamp()); !errors.Is(err, ErrReadAhead) {
			break
		}
		m.saw("values compared ahead", len(txn.wantedCompares) > 0)
		m.commit(t)
		err = txn.ReadAhead(ctx)
		m.writeMeanwhile(t)
		before = m.model.rev()
	}
	want, wantErr := m.modelTxn(req)
	if !errors.Is(err, wantErr) || (err != nil) != (wantErr != nil) {
		t.Fatalf("txn error %v, want %v", err, wantErr)
	}
	m.saw("no such key", err == ErrKeyNotFound)
	m.changed(t, before, ch)
	if err == nil {
		if len(txn.owed) > 0 {
			m.saw("ranges read afterwards", true)
			m.writeMeanwhile(t)
		}
		if err := txn.Finish(ctx); err != nil {
			t.Fatal(err)
		}
		same(t, "txn", resp, want)
		m.saw("txn wrote", ch != nil)
	}
	for _, op := range append(req.Success, req.Failure...) {
		if r := op.GetRequestRange(); r != nil && err == nil && r.Revision > 0 && r.Revision < before {
			m.saw("txn wrote, old range", ch != nil)
			m.saw("unpublished range", r.Revision > published)
		}
	}
}

// writeMeanwhile lets other clients write between the steps of a transaction.
func (m *machine) writeMeanwhile(t *rapid.T) {
	if rapid.Bool().Draw(t, "writes meanwhile") {
		m.put(t)
		m.delete(t)
		if rapid.Bool().Draw(t, "committed") {
			m.commit(t)
		}
	}
}

// modelTxn evaluates a transaction. Compares and checks use the state before it.
func (m *machine) modelTxn(req *etcdserverpb.TxnRequest) (*etcdserverpb.TxnResponse, error) {
	if modelWritesTwice(req.Success) || modelWritesTwice(req.Failure) {
		return nil, ErrUnsupported
	}
	succeeded := map[*etcdserverpb.TxnRequest]bool{}
	if err := m.modelCheck(req, succeeded); err != nil {
		return nil, err
	}
	m.model.within = m.model.rev() + 1
	resp := m.modelBranch(req, succeeded)
	m.model.within = 0
	resp.Header = m.header()
	return resp, nil
}

func (m *machine) modelCheck(req *etcdserverpb.TxnRequest, succeeded map[*etcdserverpb.TxnRequest]bool) error {
	ok := true
	for _, c := range req.Compare {
		ok = ok && m.model.compare(c)
	}
	succeeded[req] = ok
	for _, op := range chosen(req, ok) {
		if p := op.GetRequestPut(); p != nil && (p.IgnoreLease || p.IgnoreValue) && m.model.get(string(p.Key), m.model.rev()) == nil {
			return ErrKeyNotFound
		}
		if r := op.GetRequestRange(); r != nil && r.Revision != 0 {
			if _, err := m.model.rangeAt(r, m.model.rev()); err != nil {
				return err
			}
		}
		if txn := op.GetRequestTxn(); txn != nil {
			if err := m.modelCheck(txn, succeeded); err != nil {
				return err
			}
		}
	}
	return nil
}

func chosen(req *etcdserverpb.TxnRequest, succeeded bool) []*etcdserverpb.RequestOp {
	if succeeded {
		return req.Success
	}
	return req.Failure
}

func (m *machine) modelBranch(req *etcdserverpb.TxnRequest, succeeded map[*etcdserverpb.TxnRequest]bool) *etcdserverpb.TxnResponse {
	resp := &etcdserverpb.TxnResponse{Header: &etcdserverpb.ResponseHeader{}, Succeeded: succeeded[req]}
	for _, op := range chosen(req, succeeded[req]) {
		out := &etcdserverpb.ResponseOp{}
		switch r := op.Request.(type) {
		case *etcdserverpb.RequestOp_RequestRange:
			rr, _ := m.model.rangeAt(r.RequestRange, m.model.rev())
			out.Response = &etcdserverpb.ResponseOp_ResponseRange{ResponseRange: rr}
		case *etcdserverpb.RequestOp_RequestPut:
			pr, _ := m.modelPut(r.RequestPut)
			out.Response = &etcdserverpb.ResponseOp_ResponsePut{ResponsePut: pr}
		case *etcdserverpb.RequestOp_RequestDeleteRange:
			out.Response = &etcdserverpb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: m.modelDelete(r.RequestDeleteRange)}
		case *etcdserverpb.RequestOp_RequestTxn:
			out.Response = &etcdserverpb.ResponseOp_ResponseTxn{ResponseTxn: m.modelBranch(r.RequestTxn, succeeded)}
		}
		resp.Responses = append(resp.Responses, out)
	}
	return resp
}

// modelWritesTwice checks all pairs of writes from different operations for a conflict.
func modelWritesTwice(ops []*etcdserverpb.RequestOp) bool {
	writes := make([][]*etcdserverpb.RequestOp, len(ops))
	for i, op := range ops {
		writes[i] = modelWrites(op)
		if txn := op.GetRequestTxn(); txn != nil && (modelWritesTwice(txn.Success) || modelWritesTwice(txn.Failure)) {
			return true
		}
	}
	for i := range writes {
		for j := range writes {
			for _, a := range writes[i] {
				for _, b := range writes[j] {
					put := a.GetRequestPut()
					if i == j || put == nil {
						continue
					}
					if other := b.GetRequestPut(); other != nil && bytes.Equal(other.Key, put.Key) {
						return true
					}
					if del := b.GetRequestDeleteRange(); del != nil && modelIn(put.Key, del.Key, del.RangeEnd) {
						return true
					}
				}
			}
		}
	}
	return false
}

func modelWrites(op *etcdserverpb.RequestOp) []*etcdserverpb.RequestOp {
	txn := op.GetRequestTxn()
	if txn == nil {
		return []*etcdserverpb.RequestOp{op}
	}
	var all []*etcdserverpb.RequestOp
	for _, inner := range append(append([]*etcdserverpb.RequestOp(nil), txn.Success...), txn.Failure...) {
		all = append(all, modelWrites(inner)...)
	}
	return all
}

func (m *machine) store(t *rapid.T) {
	if err := m.s.Append(ctx, m.pending); err != nil {
		t.Fatal(err)
	}
	m.journaled = m.journaled || len(m.pending) > 0
	m.pending, m.stored = nil, m.w.Snapshot()
}

func (m *machine) publish(t *rapid.T) {
	if err := m.s.Publish(m.stored); err != nil {
		t.Fatal(err)
	}
}

func (m *machine) commit(t *rapid.T) { m.store(t); m.publish(t) }

func (m *machine) published() int64 { return int64(m.s.Snapshot().Revision()) }

func (m *machine) ranges(t *rapid.T) {
	for range 6 {
		m.rangeOnce(t)
	}
}

func (m *machine) rangeOnce(t *rapid.T) {
	req := m.drawRange(t, m.published())
	got, err := m.s.Range(ctx, m.s.Snapshot(), req)
	want, wantErr := m.model.rangeAt(req, m.published())
	if !errors.Is(err, wantErr) || (err != nil) != (wantErr != nil) {
		t.Fatalf("range %v: error %v, want %v", req, err, wantErr)
	}
	if err == nil {
		same(t, req.String(), got, want)
		old := req.Revision > 0 && req.Revision < m.published()
		m.footprintOnce(t, req, got)
		m.saw("more", got.More)
		m.saw("more, old", got.More && old && m.s.pins.at(record.Revision(req.Revision), kvbase.Everything) == nil)
		m.saw("count over limit", req.Limit > 0 && got.Count > req.Limit)
		m.saw("old", old && got.Count > 0)
	}
	m.saw("compacted", err == kvbase.ErrCompacted)
	m.saw("future", err == kvbase.ErrFutureRev)
	m.streamOnce(t, req, got, wantErr)
}

func (m *machine) events(t *rapid.T) {
	from, to := rapid.Int64Range(1, m.published()).Draw(t, "from"), m.published()
	key, end := drawFrom(t), drawEnd(t)
	var got, want []*mvccpb.Event
	last := record.Revision(0)
	err := m.s.Events(ctx, record.Revision(from), record.Revision(to), key, end, func(rev record.Revision, evs []*mvccpb.Event) error {
		if rev <= last || len(evs) == 0 {
			t.Fatalf("revision %d with %d events after %d", rev, len(evs), last)
		}
		last, got = rev, append(got, evs...)
		return nil
	})
	if from < m.model.compact {
		if !errors.Is(err, kvbase.ErrCompacted) {
			t.Fatalf("events from %d: %v", from, err)
		}
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range m.model.versions {
		if v.rev >= from && v.rev <= to && !v.internal && modelIn([]byte(v.key), key, end) {
			want = append(want, m.model.event(v))
		}
	}
	for _, ev := range got {
		m.saw("prev_kv", ev.PrevKv != nil)
		m.saw("delete event", ev.Type == mvccpb.Event_DELETE)
	}
	same(t, "events", &etcdserverpb.WatchResponse{Events: got}, &etcdserverpb.WatchResponse{Events: want})
}

func (m *machine) compact(t *rapid.T) {
	m.journaled = false
	rev := rapid.Int64Range(1, m.published()+1).Draw(t, "revision")
	err := m.s.Compact(ctx, record.Revision(rev))
	switch {
	case rev <= m.model.compact:
		if !errors.Is(err, kvbase.ErrCompacted) {
			t.Fatalf("compact %d again: %v", rev, err)
		}
	case rev > m.published():
		if !errors.Is(err, kvbase.ErrFutureRev) {
			t.Fatalf("compact %d beyond %d: %v", rev, m.published(), err)
		}
	case err != nil:
		t.Fatal(err)
	default:
		m.model.compact = rev
	}
}

func (m *machine) purge(t *rapid.T) {
	m.journaled = false
	rev := rapid.Int64Range(1, int64(m.s.Tail().Revision)).Draw(t, "logged")
	m.s.SetLogged(record.Revision(rev), record.Pos{Epoch: m.epoch, Revision: record.Revision(rev)})
	before := m.s.Purged()
	defer func() { m.saw("purged", m.s.Purged() > before) }()
	if err := m.s.AwaitPurged(ctx); err != nil {
		t.Fatal(err)
	}
	m.checkPurged(t)
}

// checkPurged checks that exactly the expected records remain after the purge.
func (m *machine) checkPurged(t *rapid.T) {
	want := 0
	purged := int64(m.s.Purged())
	newest := map[string]modelVersion{}
	for _, v := range m.model.versions {
		if v.rev > purged && v.rev <= int64(m.s.Tail().Revision) {
			want++
		} else if v.rev <= purged {
			newest[v.key] = v
		}
	}
	for _, v := range newest {
		if v.kv != nil || v.internal {
			want++
		}
	}
	got := 0
	if err := m.s.Records(ctx, 1, kvbase.MaxRevision, func(*record.Record) error { got++; return nil }); err != nil {
		t.Fatal(err)
	}
	if got != want {
		t.Fatalf("%d records are left after purging up to %d, want %d", got, purged, want)
	}
}

func (m *machine) truncate(t *rapid.T) {
	m.journaled = false
	rev := int64(m.s.Tail().Revision) - rapid.Int64Range(0, 4).Draw(t, "less")
	err := m.s.TruncateAfter(ctx, record.Revision(rev))
	if rev < m.published() || rev < m.model.compact {
		if _, ok := errors.AsType[*disklog.TruncateError](err); !ok {
			t.Fatalf("truncate after %d: %v", rev, err)
		}
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	m.saw("truncated", rev < int64(m.stored.Revision()))
	if got := m.s.Tail().Revision; got != record.Revision(rev) {
		t.Fatalf("tail is %d after truncating to %d", got, rev)
	}
	m.reload(t)
}

func (m *machine) fold(t *rapid.T) {
	m.journaled = false
	if err := m.s.CheckDisk(ctx); err != nil { // its transaction folds the journal
		t.Fatal(err)
	}
}

func (m *machine) restart(t *rapid.T) {
	m.saw("value let go", metricValue(t, m.s.metrics.valueEvictions) > 0)
	if rapid.Bool().Draw(t, "killed") {
		m.saw("killed with a journal", m.journaled)
		m.s.killed.Store(true)
	}
	if err := m.s.Close(); err != nil {
		t.Fatal(err)
	}
	m.open(t)
}

// check compares the full contents of all three states with the model.
func (m *machine) check(t *rapid.T) {
	for _, sn := range []*Snapshot{m.s.Snapshot(), m.stored, m.w.Snapshot()} {
		got, err := m.s.Range(ctx, sn, &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
		if err != nil {
			t.Fatal(err)
		}
		same(t, "state", &etcdserverpb.RangeResponse{Kvs: got.Kvs}, &etcdserverpb.RangeResponse{Kvs: m.model.at(int64(sn.Revision()))})
	}
	if got := int64(m.s.CompactRevision()); got != m.model.compact {
		t.Fatalf("compaction revision %d, want %d", got, m.model.compact)
	}
}

// onDisk is a Keyspace on a real log, so that the model judges both, and what passes between them.
type onDisk struct {
	*disklog.Log
	*Keyspace
	killed *atomic.Bool // fails all writes, so that Close folds nothing
}

func (s onDisk) Publish(sn *Snapshot) error {
	err := s.Log.Publish(sn.Revision())
	if err == nil {
		s.Keyspace.Publish(sn)
	}
	return err
}

func (s onDisk) Compact(ctx context.Context, rev record.Revision) error {
	defer s.DropCompacted()
	return s.Log.Compact(ctx, rev)
}

// watchedHistory notes that values were read.
type watchedHistory struct {
	History
	read func()
}

func (h watchedHistory) ReadValues(ctx context.Context, wanted []kvbase.WantedValue, how kvbase.Reading) error {
	h.read()
	return h.History.ReadValues(ctx, wanted, how)
}
