package mvcc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/block"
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
	before := stateOf(t, b.Store, b.Snapshot())
	w := b.reload(t, 60)
	if bytes := b.values.cache.bytes; bytes != 0 || inMemory(w) != 0 || !b.values.cache.lossy.Load() { // a start reads no value
		t.Errorf("%d bytes of values were loaded, the cache knows of %d", inMemory(w), bytes)
	}
	if after := stateOf(t, b.Store, w.Snapshot()); !reflect.DeepEqual(before, after) || len(after) != 50 {
		t.Errorf("%d keys, then %d; not the same", len(before), len(after))
	}
}

var aKiB = strings.Repeat("v", 1024)

// reload purges up to a revision and rebuilds the state, as startup does.
func (b *begun) reload(t *testing.T, rev record.Revision) *Working {
	t.Helper()
	if err := b.Compact(t.Context(), rev); err != nil {
		t.Fatal(err)
	}
	b.SetLogged(b.Tail().Revision, b.Tail())
	purgeAll(t, b.Store)
	b.published.Store(&Snapshot{tree: newTree()})
	w, err := b.NewWorking(t.Context())
	if err != nil {
		t.Fatal(err)
	}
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
	check("loaded", b.reload(t, 10))
	b.term(t, 2)
	check("loaded for the next term", b.w)
}

// Unpublished values are never evicted, because they may not be in SQLite yet.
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
	if got := stateOf(t, b.Store, b.w.Snapshot()); len(got) != 5 || string(got[4].Value) != "9" || b.reads(t) != 0 {
		t.Fatalf("%v, %v values read", got, b.reads(t))
	}
	b.commit(t, recs...)
	if got := stateOf(t, b.Store, b.Snapshot()); len(got) != 5 || string(got[4].Value) != "9" || b.reads(t) != 5 {
		t.Fatalf("%v, %v values read", got, b.reads(t))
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
	if resp := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte("a")}); string(resp.Kvs[0].Value) != "1" || b.reads(t) != 1 {
		t.Errorf("%v, %v values read", resp.Kvs, b.reads(t))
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
			before := b.reads(t)
			for range 3 {
				if err := read(b, "0"); err != nil {
					t.Fatal(err)
				}
			}
			if got := b.reads(t) - before; got != 1 {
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
		before := b.reads(t)
		resp := b.rangeReq(t, tc.req)
		if got := b.reads(t) - before; got != tc.reads {
			t.Errorf("%s: %v values read, want %v", tc.name, got, tc.reads)
		}
		if len(resp.Kvs) > 0 && string(resp.Kvs[0].Value) != tc.first {
			t.Errorf("%s: the first value is %q", tc.name, resp.Kvs[0].Value)
		}
	}
}

// Each value is read once and assigned to the right key, however many readers a list uses.
func TestLongListsShareReaders(t *testing.T) {
	const keys = 5*worthAReader + 1
	b := beginBounded(t, noValues)
	var recs []record.Record
	for i := range keys {
		key := fmt.Sprintf("%05d", i*7%keys) // not in the order of the table
		ch, err := putChange(b, key, "of "+key)
		if err != nil {
			t.Fatal(err)
		}
		recs = append(recs, ch.Records...)
	}
	b.commit(t, recs...)

	for _, limit := range []int64{2*worthAReader - 1, 2 * worthAReader, 3*worthAReader + 1, keys} {
		before := b.reads(t)
		resp := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Limit: limit})
		if read := b.reads(t) - before; read != float64(limit) || len(resp.Kvs) != int(limit) {
			t.Errorf("a page of %d: %d keys, %v values read", limit, len(resp.Kvs), read)
		}
		for _, kv := range resp.Kvs {
			if string(kv.Value) != "of "+string(kv.Key) {
				t.Fatalf("a page of %d: %s has the value %q", limit, kv.Key, kv.Value)
			}
		}
	}
}

// The pool limits concurrent readers, replaces a reader that failed, and refuses reads after close.
func TestValueReaders(t *testing.T) {
	testutil.RealTime(t)
	b := begin(t)
	big := []byte(testutil.Incompressible(10_000))
	b.put(t, "a", string(big))
	v := newValueReaders(filepath.Join(b.dir, dbName), 2)
	read := func(r *valueReader) error {
		return r.read([]block.Pos{block.FirstOf(2)}, func(_ block.Pos, value []byte) {
			if !bytes.Equal(value, big) {
				t.Errorf("%d bytes", len(value))
			}
		})
	}
	var all []*valueReader
	err := v.use(t.Context(), func(one *valueReader) error {
		return v.use(t.Context(), func(other *valueReader) error {
			all = append(all, one, other)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			time.AfterFunc(time.Millisecond, cancel)
			if err := v.use(ctx, read); !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
			return errors.Join(read(one), read(other))
		})
	})
	if err != nil || all[0] == all[1] {
		t.Fatal(all, err)
	}
	want := errors.New("as if the disk failed")
	var failed *valueReader
	if err := v.use(t.Context(), func(r *valueReader) error { failed = r; return want }); !errors.Is(err, want) {
		t.Error(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := v.use(ended, read); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	for range 2 {
		err := v.use(t.Context(), func(r *valueReader) error {
			if r == failed {
				t.Error("one that failed is used again")
			}
			return read(r)
		})
		if err != nil {
			t.Error(err)
		}
	}
	if err := v.close(); err != nil {
		t.Error(err)
	}
	if err := v.use(t.Context(), read); !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
}

// Warm reads the values in one batch and each only once, even for duplicate or missing keys. It does nothing while all
// values are in memory.
func TestWarm(t *testing.T) {
	const keys = valuesPerBatch + 10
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
	before := b.reads(t)
	b.Warm(t.Context(), all)
	if got := b.reads(t) - before; got < keys/2 {
		t.Fatalf("%v values read", got)
	}
	before = b.reads(t)
	b.Warm(t.Context(), all)
	for i := range keys {
		if ch := b.put(t, fmt.Sprint(i), "w"); string(ch.Events[0].PrevKv.Value) != "v" {
			t.Fatal(ch.Events[0])
		}
	}
	if got := b.reads(t) - before; got != 0 {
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
	pinned := b.pins.at(record.Revision(first.Header.Revision), everything)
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

// sieve is a reference implementation of SIEVE on a slice, oldest first, with an index as the hand.
type sieve struct {
	queue []*item
	used  map[*item]bool
	hand  int
	room  int
}

func (s *sieve) add(it *item) {
	for len(s.queue) == s.room {
		for ; s.used[s.queue[s.hand]]; s.hand = (s.hand + 1) % len(s.queue) {
			s.used[s.queue[s.hand]] = false
		}
		s.remove(s.queue[s.hand])
	}
	s.queue = append(s.queue, it)
}

func (s *sieve) remove(it *item) {
	i := slices.Index(s.queue, it)
	if i < 0 {
		return
	}
	s.queue = slices.Delete(s.queue, i, i+1)
	if i < s.hand {
		s.hand--
	}
	if s.hand == len(s.queue) {
		s.hand = 0
	}
	delete(s.used, it)
}

// After any sequence of writes, reads, replacements and reloads, the cache has the same contents and order as the
// reference SIEVE, and the right size.
func TestValueCacheIsSieve(t *testing.T) {
	const keys, room = 8, 4
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 1))
		want := &sieve{used: map[*item]bool{}, room: room}
		cache := &valueCache{bound: room * (cachedOverhead + 1), metrics: NewMetrics(nil)}
		var live [keys]*item
		for op := range 200 {
			k := rng.IntN(keys)
			it := live[k]
			switch rng.IntN(5) {
			case 0, 1: // written
				now, _ := newItem(block.FirstOf(1), &mvccpb.KeyValue{Key: fmt.Append(nil, k), Value: []byte("v")})
				cache.apply([]replacement{{new: now, old: it}})
				want.remove(it)
				want.add(now)
				live[k] = now
			case 2: // read
				if it != nil && it.inMemory() != nil {
					want.used[it] = true
				}
			case 3: // read from the disk
				if it != nil && it.inMemory() == nil {
					c := &cached{kv: it.bare(), item: it}
					c.kv.Value = []byte("v")
					it.value.Store(c)
					cache.add(c)
					want.add(it)
				} else if it != nil {
					want.used[it] = true
				}
			case 4: // deleted
				cache.apply([]replacement{{old: it}})
				want.remove(it)
				live[k] = nil
			}
			cache.check(t, want, live[:])
			if t.Failed() {
				t.Fatalf("seed %d, operation %d", seed, op)
			}
		}
	}
}

// check compares the queue, in both directions, and which of the live keys are in memory.
func (v *valueCache) check(t *testing.T, want *sieve, live []*item) {
	t.Helper()
	var forth, back []*item
	for c := v.oldest; c != nil; c = c.newer {
		forth = append(forth, c.item)
	}
	for c := v.newest; c != nil; c = c.older {
		back = append(back, c.item)
	}
	slices.Reverse(back)
	if !slices.Equal(forth, want.queue) || !slices.Equal(back, want.queue) {
		t.Errorf("queue %v, backwards %v, want %v", forth, back, want.queue)
	}
	if v.bytes != int64(len(want.queue))*(cachedOverhead+1) {
		t.Errorf("%d bytes for %d values", v.bytes, len(want.queue))
	}
	for _, it := range live {
		if it != nil && (it.value.Load() != nil) != slices.Contains(want.queue, it) {
			t.Errorf("key %s in memory: %v", it.name, it.value.Load() != nil)
		}
	}
}

// A value that a reader has just loaded is not cached if its key was overwritten meanwhile, and is never cached twice.
func TestValueBroughtTooLate(t *testing.T) {
	cache := &valueCache{metrics: NewMetrics(nil)}
	it, _ := newItem(block.FirstOf(1), &mvccpb.KeyValue{Key: []byte("k")})
	cache.apply([]replacement{{old: it}})
	cache.add(it.value.Load())
	if cache.bytes != 0 || cache.oldest != nil {
		t.Error("the cache holds what nobody will ask for")
	}
	again, _ := newItem(block.FirstOf(2), &mvccpb.KeyValue{Key: []byte("k")})
	cache.apply([]replacement{{new: again}, {new: again}})
	if cache.bytes != cachedOverhead {
		t.Errorf("%d bytes for one value", cache.bytes)
	}
}

// Unread values of new keys are evicted even if the cache has room. Values that were read or updated stay.
func TestUnreadValuesLeaveTheCache(t *testing.T) {
	b := beginBounded(t, 1<<30)
	get := func(key string) (reads float64) {
		before := b.reads(t)
		if resp := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte(key)}); string(resp.Kvs[0].Value) != key {
			t.Fatal(resp)
		}
		return b.reads(t) - before
	}
	for _, key := range []string{"read", "updated", "updated", "unread"} {
		b.put(t, key, key)
	}
	get("read")
	b.putKeys(t, 0, 24, maxTrialBytes/16)
	if b.values.cache.bytes > maxTrialBytes {
		t.Errorf("the cache has %d bytes", b.values.cache.bytes)
	}
	if got := []float64{get("read"), get("updated"), get("unread"), get("unread")}; !slices.Equal(got, []float64{0, 0, 1, 0}) {
		t.Errorf("reads from the disk: %v", got)
	}
}

// A list that reads values from disk allocates little more than their size.
func TestListsAllocateLittleMoreThanTheirValues(t *testing.T) {
	const keys, size = 1000, 2048
	p := newPods(t, withoutPurger(openDir(t, t.TempDir())), keys, size)
	publishAt(t, p.Store, keys)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	listed := stateOf(t, p.Store, p.Snapshot())
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / keys; len(listed) != keys || each < size || each > size*3/2 {
		t.Errorf("%d values, and %d bytes allocated for each", len(listed), each)
	}
}
