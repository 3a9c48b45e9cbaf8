package keyspace

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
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
	keys := kvbase.NewKeyRange([]byte{0}, []byte{0})
	for limit, want := range []int{3, 1, 2, 3, 3} {
		if got := collect(b.Snapshot().tree, keys, limit, false).kvs; len(got) != want {
			t.Errorf("limit %d: %d keys", limit, len(got))
		}
	}
}

func TestPinsKeepTheNewest(t *testing.T) {
	var p pins
	for rev := record.Revision(1); rev <= 3*maxPins; rev++ {
		sn := &pin{rev: rev, keys: kvbase.Everything, tree: new(tree)}
		p.add(sn)
		p.add(&pin{rev: rev, keys: kvbase.Everything, tree: new(tree)}) // the same state again takes no second slot
		for r := record.Revision(1); r <= rev; r++ {
			if kept := p.at(r, kvbase.Everything) != nil; kept != (r > rev-maxPins) {
				t.Fatalf("after %d: %d kept: %v", rev, r, kept)
			}
		}
	}
	p.dropBelow(3*maxPins - 1)
	for r := record.Revision(1); r <= 3*maxPins; r++ {
		if kept := p.at(r, kvbase.Everything) != nil; kept != (r >= 3*maxPins-1) {
			t.Errorf("%d kept: %v", r, kept)
		}
	}
}

// Later pages of a list are served without the history, until compaction.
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
	b.log.lose(1, 4) // remove the records from the history
	page := &etcdserverpb.RangeRequest{Key: []byte("b"), RangeEnd: []byte{0}, Limit: 2, Revision: first.Header.Revision}
	second := b.rangeReq(t, page)
	if second.Count != 2 || second.More || string(second.Kvs[1].Value) != "1" || second.Header.Revision != 6 {
		t.Fatal(second)
	}
	b.compact(5)
	if _, err := b.Range(t.Context(), b.Snapshot(), page); err != kvbase.ErrCompacted {
		t.Fatal(err)
	}
	if b.pins.at(4, kvbase.Everything) != nil {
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
	b.compact(b.Snapshot().Revision())
	b.log.lose(2, 2) // as a sweep would

	before.tree.Scan(func(it *item) bool { it.value.Store(nil); return true }) // otherwise the snapshot would keep the value in memory
	resp, err := b.Range(t.Context(), before, &everyKey)
	if err != nil || resp.Header.Revision != int64(b.Snapshot().Revision()) || len(resp.Kvs) != 2 || string(resp.Kvs[0].Value) != "2" {
		t.Errorf("%v, %v", resp, err)
	}
	req := proto.CloneOf(&everyKey)
	req.Revision = int64(before.Revision())
	if resp, err := b.Range(t.Context(), before, req); !errors.Is(err, kvbase.ErrCompacted) {
		t.Errorf("%v, %v", resp, err)
	}
}

// Size counts only the keys in the range.
func TestSizeOfARange(t *testing.T) {
	b := begin(t)
	for i, key := range []string{"a", "b", "bb", "c"} {
		if _, _, err := b.w.Put(&etcdserverpb.PutRequest{Key: []byte(key), Value: make([]byte, 10<<i)}, b.stamp); err != nil {
			t.Fatal(err)
		}
	}
	for r, want := range map[auth.Range]int64{{}: 155, {Key: "b"}: 144, {Key: "b", End: "c"}: 63, {Key: "b", End: "b\x00"}: 21, {Key: "x"}: 0} {
		if got := b.w.Snapshot().Size(r); got != want {
			t.Errorf("%q: %d, want %d", r, got, want)
		}
	}
}
