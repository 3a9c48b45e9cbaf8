package keyspace

import (
	"sync/atomic"
	"unsafe"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// item is a live key in the tree. Trees of many revisions share it, so every field except value is immutable.
type item struct {
	pos              kvbase.Pos // where its record is stored
	createRevAndSize createRevAndSize
	version, lease   int64
	value            atomic.Pointer[cached] // nil if the value is only on disk
	name             string                 // the key; a string is 8 bytes smaller than a slice, and itemOf puts its bytes after this field
}

// key returns the name as bytes, which must not be modified.
func (it *item) key() []byte { return unsafe.Slice(unsafe.StringData(it.name), len(it.name)) }

// pivot returns an item for searching a tree. It shares key's bytes, so it must not be inserted.
func pivot(key []byte) *item { return &item{name: asString(key)} }

// asString shares the bytes of b, which must not change while the string is in use.
func asString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// createRevAndSize packs a key's create revision and its value size into one word, to keep items small.
type createRevAndSize uint64

const (
	sizeBits = 2 + kvbase.SubBits // the bits that kvbase.MaxRevision leaves unused
	maxSize  = 1<<sizeBits - 1
)

// newCreateRevAndSize caps the size at 4 MiB. Only an imported value can be larger.
func newCreateRevAndSize(created int64, size int) createRevAndSize {
	return createRevAndSize(created)<<sizeBits | createRevAndSize(min(size, maxSize))
}

func (o createRevAndSize) revision() int64 { return int64(o >> sizeBits) }
func (o createRevAndSize) size() int64     { return int64(o & maxSize) }

// size returns the combined size of the key and its value, or 0 for a nil item.
func (it *item) size() int64 {
	if it == nil {
		return 0
	}
	return int64(len(it.name)) + it.createRevAndSize.size()
}

// valueSize returns an upper bound of the value's size, which is exact below 4 MiB. The item may be nil.
func (it *item) valueSize() int64 {
	switch {
	case it == nil:
		return 0
	case it.createRevAndSize.size() == maxSize:
		return datafile.MaxRecordSize
	}
	return it.createRevAndSize.size()
}

// cached is a key with its value in memory. Responses and events share kv, which is immutable and stays valid after
// eviction.
type cached struct {
	kv   mvccpb.KeyValue
	item *item
	used atomic.Bool // true if the value was read since the cache last considered evicting it

	where        cacheState // this field and the list links below are guarded by the cache's mutex
	queuedAt     uint8      // valueCache.now (modulo 256) at the time the value was queued
	newer, older *cached
}

// newItem returns an item with its value in memory, and the item's shared KeyValue. The key is copied.
func newItem(pos kvbase.Pos, kv *mvccpb.KeyValue) (*item, *mvccpb.KeyValue) {
	it := itemOf(kv.Key)
	it.pos, it.createRevAndSize, it.version, it.lease = pos, newCreateRevAndSize(kv.CreateRevision, len(kv.Value)), kv.Version, kv.Lease
	c := &cached{item: it, kv: mvccpb.KeyValue{
		Key: it.key(), CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Value: kv.Value, Lease: kv.Lease,
	}}
	it.value.Store(c)
	return it, &c.kv
}

// itemOf allocates an item and a copy of key together. The garbage collector then has one object to visit instead of
// two, and comparisons have better locality.
func itemOf(key []byte) *item { return itemIn(nil, key) }

// itemIn is like itemOf, but allocates the item from s if s is not nil.
func itemIn(s *slabs, key []byte) *item {
	it, room := itemWithRoom(s, len(key))
	it.name = asString(room[:copy(room, key)])
	return it
}

// itemWithRoom allocates an item with a buffer of at least n bytes. Together with the item's 56 bytes, each buffer size
// matches one of Go's size classes.
func itemWithRoom(s *slabs, n int) (*item, []byte) {
	switch {
	case n <= 24:
		return newRoomy[[24]byte](s)
	case n <= 40:
		return newRoomy[[40]byte](s)
	case n <= 56:
		return newRoomy[[56]byte](s)
	case n <= 72:
		return newRoomy[[72]byte](s)
	case n <= 88:
		return newRoomy[[88]byte](s)
	case n <= 104:
		return newRoomy[[104]byte](s)
	case n <= 120:
		return newRoomy[[120]byte](s)
	}
	return new(item), make([]byte, n)
}

// inMemory returns the key with its value, or nil if the value is only on disk.
func (it *item) inMemory() *mvccpb.KeyValue {
	c := it.value.Load()
	if c == nil {
		return nil
	}
	if !c.used.Load() { // an unconditional store would make readers contend for the cache line
		c.used.Store(true)
	}
	return &c.kv
}

// bare returns the KeyValue without the value.
func (it *item) bare() mvccpb.KeyValue {
	return mvccpb.KeyValue{
		Key: it.key(), CreateRevision: it.createRevAndSize.revision(), ModRevision: it.modRevision(), Version: it.version, Lease: it.lease,
	}
}

func (it *item) modRevision() int64 { return int64(it.pos.Revision()) }
