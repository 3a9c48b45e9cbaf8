package mvcc

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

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
	step := func(ch *keyspace.Change, key, value string) {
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
