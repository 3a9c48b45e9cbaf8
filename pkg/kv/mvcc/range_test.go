package mvcc

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/record"
)

// TestOrderAndLimit uses the keys a to e, whose versions, create revisions and values are in reverse key order.
func TestOrderAndLimit(t *testing.T) {
	const (
		none, ascend, descend = etcdserverpb.RangeRequest_NONE, etcdserverpb.RangeRequest_ASCEND, etcdserverpb.RangeRequest_DESCEND
		byKey, byVersion      = etcdserverpb.RangeRequest_KEY, etcdserverpb.RangeRequest_VERSION
		byCreate, byMod       = etcdserverpb.RangeRequest_CREATE, etcdserverpb.RangeRequest_MOD
		byValue               = etcdserverpb.RangeRequest_VALUE
	)
	b := begin(t)
	for i, k := range []string{"e", "d", "c", "b", "a"} {
		for range i + 1 {
			b.put(t, k, string(rune('0'+i)))
		}
	}
	for _, c := range []struct {
		order  etcdserverpb.RangeRequest_SortOrder
		target etcdserverpb.RangeRequest_SortTarget
		limit  int64
		want   string
	}{
		{none, byKey, 0, "abcde"}, {none, byKey, 2, "ab"}, {none, byKey, 5, "abcde"}, {none, byKey, 4, "abcd"},
		{ascend, byKey, 2, "ab"}, {descend, byKey, 0, "edcba"}, {descend, byKey, 2, "ed"},
		{ascend, byVersion, 0, "edcba"}, {ascend, byCreate, 2, "ed"}, {ascend, byMod, 2, "ed"}, {ascend, byValue, 2, "ed"},
		{descend, byVersion, 2, "ab"}, {descend, byCreate, 2, "ab"}, {descend, byMod, 2, "ab"}, {descend, byValue, 2, "ab"},
		{none, byVersion, 0, "edcba"},
		{none, byVersion, 2, "cb"}, // as in etcd: sort the first limit+1 keys, then apply the limit
		{none, byValue, 4, "edcb"},
	} {
		for _, old := range []int64{0, int64(b.Snapshot().Revision())} {
			req := &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, SortOrder: c.order, SortTarget: c.target, Limit: c.limit, Revision: old}
			if old != 0 {
				b.put(t, "z", "")
				b.del(t, "z")
			}
			resp := b.rangeReq(t, req)
			var got strings.Builder
			for _, kv := range resp.Kvs {
				got.Write(kv.Key)
			}
			if got.String() != c.want || resp.Count != 5 || resp.More != (len(c.want) < 5) {
				t.Errorf("%v by %v, limit %d, at %d: %s, count %d, more %v; want %s", c.order, c.target, c.limit, old, got.String(), resp.Count, resp.More, c.want)
			}
		}
	}
}

func TestCollectWalksNoFurtherThanItsLimit(t *testing.T) {
	b := begin(t)
	for _, k := range []string{"a", "b", "c"} {
		b.put(t, k, "")
	}
	keys := newKeyRange([]byte{0}, []byte{0})
	for limit, want := range []int{3, 1, 2, 3, 3} {
		if got := collect(b.Snapshot().tree, keys, limit, false).kvs; len(got) != want {
			t.Errorf("limit %d: %d keys", limit, len(got))
		}
	}
}

func TestReservedKeysInSQL(t *testing.T) {
	b := begin(t)
	keys := []string{"_nets", "_netsy", "_netsy\x00", "_netsy.", "_netsy/", "_netsy/a", "_netsy/\xff", "_netsy0", "_netsz", "a"}
	var recs []record.Record
	for i, k := range keys {
		recs = append(recs, record.Record{Revision: record.Revision(2 + i), Epoch: 1, Key: []byte(k), Version: 1})
	}
	recs = append(recs, record.Record{Revision: recs[len(recs)-1].Revision + 1, Epoch: 1, Key: []byte("last"), Version: 1})
	for i := range recs {
		b.apply(t, &recs[i])
	}
	b.commit(t, recs...)
	resp := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: int64(b.Tail().Revision - 1)})
	var got, want []string
	for _, kv := range resp.Kvs {
		got = append(got, string(kv.Key))
	}
	for _, k := range keys {
		if !record.IsReserved([]byte(k)) {
			want = append(want, k)
		}
		at := &etcdserverpb.RangeRequest{Key: []byte(k), Revision: int64(b.Tail().Revision - 1)}
		if resp := b.rangeReq(t, at); (resp.Count == 0) != record.IsReserved([]byte(k)) {
			t.Errorf("get %q: %v", k, resp)
		}
	}
	if strings.Join(got, " ") != strings.Join(want, " ") {
		t.Fatalf("got %q, want %q", got, want)
	}
}

// TestEveryOldState covers everything that can happen to a key between two revisions. It reads each revision by key, by
// range, in pages and as a count.
func TestEveryOldState(t *testing.T) {
	b := begin(t)
	want := map[record.Revision]map[string]string{1: {}}
	state := map[string]string{}
	step := func(ch *Change, key, value string) {
		if value == "" {
			delete(state, key)
		} else {
			state[key] = value
		}
		at := map[string]string{}
		maps.Copy(at, state)
		want[ch.Records[0].Revision] = at
	}
	put := func(key string) {
		value := fmt.Sprint(b.w.Revision() + 1)
		step(b.put(t, key, value), key, value)
	}
	del := func(key string) { step(b.del(t, key), key, "") }
	put("always")
	put("b")
	put("gone")
	put("b")
	del("gone")
	put("again")
	del("again")
	put("again") // recreated
	put("again")
	b.term(t, 2)
	want[b.w.Revision()] = want[b.w.Revision()-1]
	put("new")
	del("b")
	put("zero")
	del("zero")
	for rev, keys := range want {
		for _, key := range []string{"always", "b", "gone", "again", "new", "zero", "never", record.EpochStartKey} {
			resp := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte(key), Revision: int64(rev)})
			if value, there := keys[key]; there != (resp.Count == 1) || there && string(resp.Kvs[0].Value) != value {
				t.Errorf("%s at %d: %v, want %q", key, rev, resp.Kvs, value)
			}
		}
		for limit := range int64(8) {
			resp := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: int64(rev), Limit: limit})
			for i, kv := range resp.Kvs {
				if keys[string(kv.Key)] != string(kv.Value) || i > 0 && string(kv.Key) <= string(resp.Kvs[i-1].Key) {
					t.Errorf("at %d: %v", rev, resp.Kvs)
				}
			}
			n := int64(len(keys))
			if limit > 0 {
				n = min(n, limit)
			}
			if int64(len(resp.Kvs)) != n || resp.Count != int64(len(keys)) || resp.More != (n < resp.Count) {
				t.Errorf("limit %d at %d: %d of %d keys, want %d of %d", limit, rev, len(resp.Kvs), resp.Count, n, len(keys))
			}
		}
		resp := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte("b"), RangeEnd: []byte("h"), Revision: int64(rev), CountOnly: true})
		n := int64(0)
		for _, k := range []string{"b", "gone"} {
			if keys[k] != "" {
				n++
			}
		}
		if resp.Count != n || resp.Kvs != nil {
			t.Errorf("count of b..h at %d: %d, want %d", rev, resp.Count, n)
		}
	}
}

// TestOldStateOfABusyKey reads a key that has been written more than maxHops times since.
func TestOldStateOfABusyKey(t *testing.T) {
	b := begin(t)
	var recs []record.Record
	for i := range 2*maxHops + 3 {
		ch, err := putChange(b, "k", fmt.Sprint(i))
		if err != nil {
			t.Fatal(err)
		}
		recs = append(recs, ch.Records[0])
	}
	b.commit(t, recs...)
	for _, back := range []int{0, 1, maxHops - 1, maxHops, maxHops + 1, 2 * maxHops} {
		r := recs[len(recs)-1-back]
		resp := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte("k"), Revision: int64(r.Revision)})
		if len(resp.Kvs) != 1 || string(resp.Kvs[0].Value) != string(r.Value) {
			t.Errorf("%d versions ago: %v, want %s", back, resp.Kvs, r.Value)
		}
	}
}

func TestPinsKeepTheNewest(t *testing.T) {
	var p pins
	for rev := record.Revision(1); rev <= 3*maxPins; rev++ {
		sn := &pin{rev: rev, keys: everything, tree: new(tree)}
		p.add(sn)
		p.add(&pin{rev: rev, keys: everything, tree: new(tree)}) // the same state again takes no second slot
		for r := record.Revision(1); r <= rev; r++ {
			if kept := p.at(r, everything) != nil; kept != (r > rev-maxPins) {
				t.Fatalf("after %d: %d kept: %v", rev, r, kept)
			}
		}
	}
	p.dropBelow(3*maxPins - 1)
	for r := record.Revision(1); r <= 3*maxPins; r++ {
		if kept := p.at(r, everything) != nil; kept != (r >= 3*maxPins-1) {
			t.Errorf("%d kept: %v", r, kept)
		}
	}
}

// Later pages of a list are served without SQLite, until compaction.
func TestLaterPagesComeFromMemory(t *testing.T) {
	b := begin(t)
	for _, k := range []string{"a", "b", "c"} {
		b.put(t, k, "1")
	}
	first := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Limit: 2})
	if !first.More || first.Count != 3 {
		t.Fatal(first)
	}
	b.put(t, "c", "2")
	b.del(t, "b")
	b.lose(t, 1, 4) // remove the records from SQLite
	page := &etcdserverpb.RangeRequest{Key: []byte("b"), RangeEnd: []byte{0}, Limit: 2, Revision: first.Header.Revision}
	second := b.rangeReq(t, page)
	if second.Count != 2 || second.More || string(second.Kvs[1].Value) != "1" || second.Header.Revision != 6 {
		t.Fatal(second)
	}
	if err := b.Compact(t.Context(), 5); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Range(t.Context(), b.Snapshot(), page); err != ErrCompacted {
		t.Fatal(err)
	}
	if b.pins.at(4, everything) != nil {
		t.Fatal("a compacted snapshot is still held")
	}
}

// If compaction removes a value during a read, a read of the current state is retried, and a read at a fixed revision
// fails with ErrCompacted.
func TestCompactedWhileReading(t *testing.T) {
	b := beginBounded(t, noValues)
	b.put(t, "a", "1")
	before := b.Snapshot()
	b.put(t, "a", "2")
	b.put(t, "b", "1")
	if err := b.Compact(t.Context(), b.Snapshot().Revision()); err != nil {
		t.Fatal(err)
	}
	b.SetLogged(1, b.Tail())
	purgeAll(t, b.Store)
	b.lose(t, 2, 2) // as a sweep would

	before.tree.Scan(func(it *item) bool { it.value.Store(nil); return true }) // otherwise the snapshot would keep the value in memory
	resp, err := b.Range(t.Context(), before, &everyKey)
	if err != nil || resp.Header.Revision != int64(b.Snapshot().Revision()) || len(resp.Kvs) != 2 || string(resp.Kvs[0].Value) != "2" {
		t.Errorf("%v, %v", resp, err)
	}
	req := proto.CloneOf(&everyKey)
	req.Revision = int64(before.Revision())
	if resp, err := b.Range(t.Context(), before, req); !errors.Is(err, ErrCompacted) {
		t.Errorf("%v, %v", resp, err)
	}
}

// After a load, the published state is not fully readable until a newer state is published.
func TestOvertakenByALoad(t *testing.T) {
	b := beginBounded(t, noValues)
	for _, k := range []string{"a", "b", "x"} {
		b.put(t, k, "old")
	}
	if err := loadAll(t, b.Store, aSnapshot(), aSnapshotEnd, 9); err != nil {
		t.Fatal(err)
	}
	if resp, err := b.Range(t.Context(), b.Snapshot(), &everyKey); !errors.Is(err, ErrOvertaken) {
		t.Errorf("%v, %v", resp, err)
	}
	keys := proto.CloneOf(&everyKey)
	keys.KeysOnly = true
	if resp := b.rangeReq(t, keys); len(resp.Kvs) != 3 {
		t.Errorf("%v", resp)
	}
	w, err := b.NewWorkingAt(t.Context(), 12)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Publish(w.Snapshot()); err != nil {
		t.Fatal(err)
	}
	if got := keysOf(t, b.Store, b.Snapshot()); got != "b=4 d=10 e=12 " {
		t.Errorf("%s", got)
	}
}
