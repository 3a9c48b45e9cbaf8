package keyspace

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// Published values stay within the cache limit, both during writes and after a load, and remain readable.
func TestValuesStayWithinTheirBound(t *testing.T) {
	const bound = 20 << 10
	b := beginBounded(t, bound)
	for i := range 100 {
		b.put(t, fmt.Sprintf("k%02d", i%50), aKiB)
		if b.values.cache.bytes > bound {
			t.Fatalf("%d bytes of values", b.values.cache.bytes)
		}
	}
	if b.values.cache.bytes < bound/2 {
		t.Errorf("only %d bytes of values", b.values.cache.bytes)
	}
	before := stateOf(t, b.Keyspace, b.Snapshot())
	w := b.reload(t)
	if bytes := b.values.cache.bytes; bytes != 0 || inMemory(w) != 0 || !b.values.cache.lossy.Load() { // a start reads no value
		t.Errorf("%d bytes of values were loaded, the cache knows of %d", inMemory(w), bytes)
	}
	if after := stateOf(t, b.Keyspace, w.Snapshot()); !reflect.DeepEqual(before, after) || len(after) != 50 {
		t.Errorf("%d keys, then %d; not the same", len(before), len(after))
	}
}

var aKiB = strings.Repeat("v", 1024)

// reload rebuilds the state, as startup does.
func (b *begun) reload(t *testing.T) *Working {
	t.Helper()
	b.published.Store(&Snapshot{tree: newTree()})
	w, err := b.NewWorking(t.Context())
	testutil.Must(t, err)
	return w
}

func inMemory(w *Working) (bytes int64) {
	w.tree.Scan(func(it *item) bool {
		if c := it.value.Load(); c != nil {
			bytes += c.size()
		}
		return true
	})
	return bytes
}

// An unbounded cache holds exactly the current values.
func TestNothingReplacedIsKept(t *testing.T) {
	b := begin(t)
	check := func(when string, w *Working) {
		t.Helper()
		if got := metricValue(t, b.metrics.valueBytes); b.values.cache.bytes != inMemory(w) || got != float64(b.values.cache.bytes) {
			t.Errorf("%s: %d bytes of present values, the cache has %d, the metric says %v", when, inMemory(w), b.values.cache.bytes, got)
		}
	}
	for i := range 20 {
		b.put(t, fmt.Sprint(i%7), aKiB)
	}
	b.del(t, "3")
	check("written", b.w)
	check("loaded", b.reload(t))
	b.term(t, 2)
	check("loaded for the next term", b.w)
}

// Unpublished values are never evicted, because they may not be in the history yet.
func TestUnpublishedValuesStay(t *testing.T) {
	b := beginBounded(t, noValues)
	var recs []record.Record
	for i := range 10 {
		ch, err := putChange(b, fmt.Sprint(i%5), fmt.Sprint(i))
		if err != nil {
			t.Fatal(err)
		}
		recs = append(recs, ch.Records[0])
	}
	if got := stateOf(t, b.Keyspace, b.w.Snapshot()); len(got) != 5 || string(got[4].Value) != "9" || b.reads() != 0 {
		t.Fatalf("%v, %v values read", got, b.reads())
	}
	b.commit(t, recs...)
	if got := stateOf(t, b.Keyspace, b.Snapshot()); len(got) != 5 || string(got[4].Value) != "9" || b.reads() != 5 {
		t.Fatalf("%v, %v values read", got, b.reads())
	}
}

// A value that an uncommitted write replaced is still the current value.
func TestReplacedValueOfALostTerm(t *testing.T) {
	const room = 2 * cachedOverhead
	b := beginBounded(t, room)
	b.put(t, "a", "1")
	if _, err := putChange(b, "a", "2"); err != nil {
		t.Fatal(err)
	}
	b.term(t, 2)
	for i := range 4 {
		b.put(t, fmt.Sprint(i), "") // evicts the value of a
	}
	if b.values.cache.bytes > room {
		t.Errorf("%d bytes of values", b.values.cache.bytes)
	}
	if resp := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte("a")}); string(resp.Kvs[0].Value) != "1" || b.reads() != 1 {
		t.Errorf("%v, %v values read", resp.Kvs, b.reads())
	}
}

// A value that is read by key is cached, but the values that a list reads are not.
func TestOneValueIsKept(t *testing.T) {
	for name, read := range map[string]func(b *begun, key string) error{
		"by a client": func(b *begun, key string) error {
			_, err := b.Range(t.Context(), b.Snapshot(), &etcdserverpb.RangeRequest{Key: []byte(key)})
			return err
		},
		"by the sequencer": func(b *begun, key string) error {
			_, err := b.w.value(b.w.find([]byte(key)))
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := beginBounded(t, 3*cachedOverhead)
			for i := range 6 {
				b.put(t, fmt.Sprint(i), "v")
			}
			b.rangeReq(t, &everyKey)
			before := b.reads()
			for range 3 {
				if err := read(b, "0"); err != nil {
					t.Fatal(err)
				}
			}
			if got := b.reads() - before; got != 1 {
				t.Errorf("read %v times", got)
			}
		})
	}
}

// No values are read for keys-only requests, counts, or keys beyond the limit. Sorting by value reads each value once.
func TestOnlyWhatIsAnsweredIsRead(t *testing.T) {
	b := beginBounded(t, noValues)
	for i := range 200 {
		b.put(t, fmt.Sprintf("%03d", i), fmt.Sprintf("%03d", 199-i))
	}
	for _, tc := range []struct {
		name  string
		req   *etcdserverpb.RangeRequest
		reads float64
		first string
	}{
		{"all", &etcdserverpb.RangeRequest{}, 200, "199"},
		{"count", &etcdserverpb.RangeRequest{CountOnly: true}, 0, ""},
		{"keys", &etcdserverpb.RangeRequest{KeysOnly: true}, 0, ""},
		{"page", &etcdserverpb.RangeRequest{Limit: 70}, 70, "199"},
		{"last", &etcdserverpb.RangeRequest{Limit: 1, SortOrder: etcdserverpb.RangeRequest_DESCEND, SortTarget: etcdserverpb.RangeRequest_MOD}, 1, "000"},
		{"by value", &etcdserverpb.RangeRequest{Limit: 1, SortTarget: etcdserverpb.RangeRequest_VALUE, SortOrder: etcdserverpb.RangeRequest_ASCEND}, 200, "000"},
		{"some", &etcdserverpb.RangeRequest{MinModRevision: 101}, 101, "100"},
	} {
		tc.req.Key, tc.req.RangeEnd = []byte{0}, []byte{0}
		before := b.reads()
		resp := b.rangeReq(t, tc.req)
		if got := b.reads() - before; got != tc.reads {
			t.Errorf("%s: %v values read, want %v", tc.name, got, tc.reads)
		}
		if len(resp.Kvs) > 0 && string(resp.Kvs[0].Value) != tc.first {
			t.Errorf("%s: the first value is %q", tc.name, resp.Kvs[0].Value)
		}
	}
}

// Warm reads the values in one batch and each only once, even for duplicate or missing keys. It does nothing while all
// values are in memory.
func TestWarm(t *testing.T) {
	const keys = 74
	b := beginBounded(t, keys*(cachedOverhead+10))
	all := func(yield func([]byte) bool) {
		for i := range keys {
			for _, key := range []string{fmt.Sprint(i), fmt.Sprint(i), fmt.Sprint("other", i)} { // a key may be written twice
				if !yield([]byte(key)) {
					return
				}
			}
		}
	}
	for i := range keys {
		b.put(t, fmt.Sprint(i), "v")
	}
	b.Warm(t.Context(), func(func([]byte) bool) { t.Error("keys are asked for") })
	for i := range keys {
		b.put(t, fmt.Sprint("other", i), "value") // evicts other values
	}
	for i := range keys {
		b.del(t, fmt.Sprint("other", i)) // makes room
	}
	before := b.reads()
	b.Warm(t.Context(), all)
	if got := b.reads() - before; got < keys/2 {
		t.Fatalf("%v values read", got)
	}
	before = b.reads()
	b.Warm(t.Context(), all)
	for i := range keys {
		if ch := b.put(t, fmt.Sprint(i), "w"); string(ch.Events[0].PrevKv.Value) != "v" {
			t.Fatal(ch.Events[0])
		}
	}
	if got := b.reads() - before; got != 0 {
		t.Errorf("%v values read again", got)
	}
}

// A pinned snapshot doesn't retain replaced values, which could pile up until the next compaction. They are still
// readable.
func TestPinnedPagesHoldNoValues(t *testing.T) {
	b := beginBounded(t, 100<<10)
	for i := range 10 {
		b.put(t, fmt.Sprint(i), "old")
	}
	first := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Limit: 3})
	for i := range 10 {
		b.put(t, fmt.Sprint(i), "new")
	}
	pinned := b.pins.at(record.Revision(first.Header.Revision), kvbase.Everything)
	if pinned == nil {
		t.Fatal("nothing is pinned")
	}
	if held := inMemory(&Working{tree: pinned.tree}); held != 0 {
		t.Errorf("%d bytes of replaced values", held)
	}
	rest := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte("3"), RangeEnd: []byte{0}, Revision: first.Header.Revision})
	if len(rest.Kvs) != 7 || string(rest.Kvs[0].Value) != "old" || string(rest.Kvs[6].Value) != "old" {
		t.Errorf("%v", rest.Kvs)
	}
}

func TestShortRangesFillFreeRoomOnly(t *testing.T) {
	const keys, size, room = 50, 1000, 30
	b := begin(t)
	b.putMany(t, keys, size)
	b = b.restarted(t, room*(size+cachedOverhead))
	last := &etcdserverpb.RangeRequest{Key: []byte("k0049")}
	b.rangeReq(t, last)
	for _, want := range []float64{keys - 1, keys - room, keys - room} {
		before := b.reads()
		b.rangeReq(t, &everyKey)
		b.rangeReq(t, last)
		if got := b.reads() - before; got != want {
			t.Errorf("%v values were read, want %v", got, want)
		}
	}
}

// A cache without a bound evicts nothing, so it would keep a replaced value for ever.
func TestListsOfThePastFillNoRoom(t *testing.T) {
	b := begin(t)
	b.putMany(t, 1, 1000)
	b = b.restarted(t, 0)
	past := b.Snapshot()
	b.put(t, "k0000", "new")
	find(past.tree, []byte("k0000")).value.Store(nil) // as if the write had not needed it
	before := b.values.cache.bytes
	resp, err := b.Range(t.Context(), past, &everyKey)
	if err != nil || len(resp.Kvs[0].Value) != 1000 || b.values.cache.bytes != before {
		t.Errorf("the cache grew by %d bytes; %v", b.values.cache.bytes-before, err)
	}
}

// No reader is served without a value that the history has lost.
func TestMissingValueIsCorruption(t *testing.T) {
	b := beginBounded(t, noValues)
	b.put(t, "a", "1")
	b.log.lose(2, 2)
	for _, rev := range []int64{0, 2} {
		_, err := b.Range(ctx, b.Snapshot(), &etcdserverpb.RangeRequest{Key: []byte("a"), Revision: rev})
		testutil.ErrorIs(t, fmt.Sprint("a range at ", rev), err, kvbase.ErrCorrupt)
	}
	_, _, err := writeTxn(b.w, txnOf(asOp(&etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})), b.stamp)
	testutil.ErrorIs(t, "a range in a transaction", err, kvbase.ErrCorrupt)
	_, err = putChange(b, "a", "2")
	testutil.ErrorIs(t, "a put", err, kvbase.ErrCorrupt)
}
