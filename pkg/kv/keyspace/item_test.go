package keyspace

import (
	"bytes"
	"runtime"
	"testing"
	"unsafe"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

var kept *item

// An item owns a copy of its key, in the same allocation unless the key is long. The key stays valid after the item
// itself is dropped.
func TestItemOf(t *testing.T) {
	const longest = 200
	var keys [longest + 1][]byte
	for n := range keys {
		given := bytes.Repeat([]byte{byte(n)}, n)
		it := itemOf(given)
		keys[n] = it.key()
		if cap(it.key()) != n {
			t.Errorf("%d bytes: room for %d that are another's", n, cap(it.key()))
		}
		for i := range given {
			given[i] = 'x'
		}
		want := 1.0
		if n > 120 {
			want = 2
		}
		if got := testing.AllocsPerRun(10, func() { kept = itemOf(given) }); got != want {
			t.Errorf("%d bytes: %v allocations", n, got)
		}
	}
	runtime.GC()
	for n, key := range keys {
		if !bytes.Equal(key, bytes.Repeat([]byte{byte(n)}, n)) {
			t.Errorf("%d bytes: %v", n, key)
		}
	}
}

// Go allocates in steps of 16 bytes, so another field would cost 16 bytes per key, or 32 with the garbage collector's
// headroom.
func TestItemSize(t *testing.T) {
	if size := unsafe.Sizeof(item{}); size != 56 {
		t.Errorf("an item takes %d bytes, for which the sizes of itemWithRoom don't fit", size)
	}
}

// createRevAndSize holds every revision, and every size that a request can have.
func TestOrigin(t *testing.T) {
	for _, rev := range []int64{1, 77, int64(kvbase.MaxRevision)} {
		for size, want := range map[int]int64{0: 0, 1: 1, 1<<22 - 1: 1<<22 - 1, 1 << 22: 1<<22 - 1, 1 << 30: 1<<22 - 1} {
			if o := newCreateRevAndSize(rev, size); o.revision() != rev || o.size() != want {
				t.Errorf("revision %d, size %d: %d, %d", rev, size, o.revision(), o.size())
			}
		}
	}
}
