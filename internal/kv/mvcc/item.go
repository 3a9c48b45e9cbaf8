package mvcc

import (
	"sync/atomic"
	"unsafe"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/datafile"
)

// item is a live key, as the tree holds it. All of it is immutable but whether its value is
// in memory: trees of many revisions share it.
type item struct {
	pos              rowPos // where its record is stored
	createRevAndSize createRevAndSize
	version, lease   int64
	value            atomic.Pointer[cached] // nil: in SQLite only
	name             string                 // the key, which as a slice would take 8 bytes more; last, next to its bytes: see itemOf
}

// key is the name as bytes, which must not be changed.
func (it *item) key() []byte { return unsafe.Slice(unsafe.StringData(it.name), len(it.name)) }

// pivot is an item to look for key with. It shares key's bytes, so no tree may keep it.
func pivot(key []byte) *item { return &item{name: asString(key)} }

// asString shares the bytes of b, which must not change while the string is in use.
func asString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// createRevAndSize is the revision in which a key was created, and how large its value is: an item has no room for a number more.
type createRevAndSize uint64

const (
	sizeBits = 2 + subBits // what maxRevision leaves of 64
	maxSize  = 1<<sizeBits - 1
)

// newCreateRevAndSize takes a value of 4 MiB or more, as only an import can have, for one of that size.
func newCreateRevAndSize(created int64, size int) createRevAndSize {
	return createRevAndSize(created)<<sizeBits | createRevAndSize(min(size, maxSize))
}

func (o createRevAndSize) revision() int64 { return int64(o >> sizeBits) }
func (o createRevAndSize) size() int64     { return int64(o & maxSize) }

// size is what a key and its value take; nil: nothing.
func (it *item) size() int64 {
	if it == nil {
		return 0
	}
	return int64(len(it.name)) + it.createRevAndSize.size()
}

// valueSize returns an upper bound of the size of the value, which is exact below 4 MiB. it may be nil.
func (it *item) valueSize() int64 {
	switch {
	case it == nil:
		return 0
	case it.createRevAndSize.size() == maxSize:
		return datafile.MaxRecordSize
	}
	return it.createRevAndSize.size()
}

// cached is a key with its value in memory. kv is what answers and events share; it never
// changes, and stays whole for whoever has it when the cache lets it go.
type cached struct {
	kv   mvccpb.KeyValue
	item *item
	used atomic.Bool // since the cache's hand passed by

	where        whereabouts // guarded, as newer and older are, by the cache's mutex
	newer, older *cached
}

// newItem makes an item with its value in memory, and what is shared of it. The key is copied.
func newItem(pos rowPos, kv *mvccpb.KeyValue) (*item, *mvccpb.KeyValue) {
	it := itemOf(kv.Key)
	it.pos, it.createRevAndSize, it.version, it.lease = pos, newCreateRevAndSize(kv.CreateRevision, len(kv.Value)), kv.Version, kv.Lease
	c := &cached{kv: *kv, item: it}
	c.kv.Key = it.key()
	it.value.Store(c)
	return it, &c.kv
}

// itemOf makes an item with a copy of key behind it: one object for the collector to find
// instead of two, and a comparison reads memory that is near.
func itemOf(key []byte) *item { return itemIn(nil, key) }

// itemIn is itemOf, but takes the item from s unless that is nil.
func itemIn(s *slabs, key []byte) *item {
	it, room := itemWithRoom(s, len(key))
	it.name = asString(room[:copy(room, key)])
	return it
}

// itemWithRoom makes an item and room for n bytes or more. With the item's own 56 bytes the
// sizes are some that Go allocates.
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

// inMemory returns the key with its value; nil if that is in SQLite only.
func (it *item) inMemory() *mvccpb.KeyValue {
	c := it.value.Load()
	if c == nil {
		return nil
	}
	if !c.used.Load() { // else readers would take the cache line from one another
		c.used.Store(true)
	}
	return &c.kv
}

// bare is the key without its value.
func (it *item) bare() mvccpb.KeyValue {
	return mvccpb.KeyValue{
		Key: it.key(), CreateRevision: it.createRevAndSize.revision(), ModRevision: it.modRevision(), Version: it.version, Lease: it.lease,
	}
}

func (it *item) modRevision() int64 { return int64(it.pos.revision()) }
