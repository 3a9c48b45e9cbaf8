package keyspace

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// Apply must not retain a record's memory, which would keep the whole replication message alive.
func TestApplyKeepsNothing(t *testing.T) {
	b := begin(t)
	put := func(rev record.Revision, key, value string) *mvccpb.Event {
		message := []byte(key + value)
		r := record.Record{Revision: rev, Epoch: 1, Key: message[:len(key)], Value: message[len(key):], Version: 1, CreateRevision: rev, Created: true}
		ev := b.apply(t, &r)
		clear(message)
		return ev
	}
	for rev := range record.Revision(2) {
		ev := put(2+rev, "key", fmt.Sprint("value", rev))
		want := &mvccpb.KeyValue{Key: []byte("key"), Value: fmt.Append(nil, "value", rev), Version: 1, CreateRevision: int64(2 + rev), ModRevision: int64(2 + rev)}
		if !reflect.DeepEqual(ev.Kv, want) || !reflect.DeepEqual(stateOf(t, b.Keyspace, b.w.Snapshot()), []*mvccpb.KeyValue{want}) {
			t.Errorf("%v", ev.Kv)
		}
	}
	before := b.w.tree.Copy()
	for _, write := range slices.Backward(b.w.written.entries) {
		write.undo(before)
	}
	if before.Len() != 0 {
		t.Errorf("what was written can't be undone: %d keys", before.Len())
	}
	message := []byte("key")
	ev := b.apply(t, &record.Record{Revision: 4, Epoch: 1, Key: message, Deleted: true, PrevRevision: 3})
	if clear(message); string(ev.Kv.Key) != "key" || string(ev.PrevKv.Value) != "value1" {
		t.Errorf("%v", ev)
	}
}

// Deleting many keys preallocates its slices. Growing them would double the time, and take several times the memory.
func TestManyDeletesAllocateOnce(t *testing.T) {
	const keys, lease = 20_000, 7
	b := begin(t)
	var (
		names = make([]string, keys)
		puts  []record.Record
	)
	for i := range names {
		names[i] = fmt.Sprintf("/k/%05d", i)
		_, ch, err := b.w.Put(&etcdserverpb.PutRequest{Key: []byte(names[i]), Lease: lease}, b.stamp)
		if err != nil {
			t.Fatal(err)
		}
		puts = append(puts, ch.Records...)
	}
	b.commit(t, puts...)
	for what, del := range map[string]func(*Working) (*Change, error){
		"a range": func(w *Working) (*Change, error) {
			_, ch, err := w.DeleteRange(&etcdserverpb.DeleteRangeRequest{Key: []byte("/k/"), RangeEnd: []byte("/k0")}, b.stamp)
			return ch, err
		},
		"a lease": func(w *Working) (*Change, error) {
			return w.EndLease(record.Lease{ID: lease, TTL: 60, Created: 1, At: 1}, names, true, b.stamp)
		},
	} {
		w, err := b.NewWorking(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		ch, err := del(w)
		runtime.ReadMemStats(&after)
		if err != nil || len(ch.Events) != keys {
			t.Fatalf("%s: %d events, %v", what, len(ch.Events), err)
		}
		allocations, bytes := float64(after.Mallocs-before.Mallocs)/keys, (after.TotalAlloc-before.TotalAlloc)/keys
		t.Logf("%s: a key takes %.2f allocations and %d bytes", what, allocations, bytes)
		if allocations > 0.2 || bytes > 550 && !raceDetector(t) { // slices.Grow allocates twice under the race detector
			t.Errorf("%s: a key takes %.2f allocations and %d bytes", what, allocations, bytes)
		}
	}
}

// raceDetector reports whether the test was built with -race.
func raceDetector(t *testing.T) bool {
	build, ok := debug.ReadBuildInfo()
	if !ok {
		t.Fatal("the test doesn't know how it was built")
	}
	return slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// ApplyAll has the same result as Apply, for adjacent and scattered keys, and with a trailing internal record.
func TestApplyAllIsApply(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for round := range testutil.Effort(60) {
		b := begin(t)
		b.fill(t, 1+random.IntN(3000))
		other, err := b.NewWorking(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		before := other.Snapshot()
		var items []*item
		from, to, sparse := random.IntN(before.Len()), random.IntN(before.Len()), round%3 == 0
		before.tree.Scan(func(it *item) bool {
			if i := len(items); i >= 0 && it.name >= fmt.Sprintf("k%06d", min(from, to)) && it.name <= fmt.Sprintf("k%06d", max(from, to)) &&
				(!sparse || random.IntN(2) == 0) {
				items = append(items, it)
			}
			return true
		})
		if round%4 == 0 {
			random.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
		}
		var recs []record.Record
		for i, it := range items {
			r := tombstone(it)
			r.Revision, r.Sub, r.Epoch = 3, int32(i), 1
			recs = append(recs, r)
		}
		recs = append(recs, record.Record{Revision: 3, Sub: int32(len(recs)), Epoch: 1, Key: record.LeaseKey(1), Deleted: true})
		for i := range recs {
			b.apply(t, &recs[i])
		}
		if err := other.ApplyAll(rangedel.Pack(recs, fewKeys)); err != nil {
			t.Fatal(err)
		}
		got, want := keysIn(other.tree), keysIn(b.w.tree)
		if !slices.Equal(got, want) || other.tree.Len() != len(want) || other.Revision() != 3 || len(want)+len(items) != before.Len() {
			t.Fatalf("round %d: %d of %d keys deleted, %d and %d are left", round, len(items), before.Len(), len(got), len(want))
		}
		if other.rollBack(&Change{Records: recs}); !slices.Equal(keysIn(other.tree), keysIn(before.tree)) || len(keysIn(before.tree)) != before.Len() {
			t.Fatalf("round %d: the state before can't be made again", round)
		}
	}
}

func keysIn(t *tree) (keys []string) {
	t.Scan(func(it *item) bool { keys = append(keys, it.name); return true })
	return keys
}

func TestLargeDeletionIsOneRecord(t *testing.T) {
	b := begin(t)
	b.fill(t, rangedel.Large)
	resp, ch, err := b.w.DeleteRange(&etcdserverpb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}, b.stamp)
	testutil.Must(t, err)
	if !ch.Large || len(ch.Records) != 1 || len(ch.Events) != 0 || resp.Deleted != int64(ch.Records[0].Sub)+1 || b.w.tree.Len() != 0 {
		t.Errorf("got %d records and %d events, and %d keys are left; want one record and nothing else", len(ch.Records), len(ch.Events), b.w.tree.Len())
	}
}
