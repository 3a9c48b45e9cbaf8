package mvcc

import (
	"bytes"
	"context"
	"fmt"
	"sort"
	"sync/atomic"
	"unsafe"

	"github.com/tidwall/btree"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/internal/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

// Snapshot is the state at one revision. It is immutable and safe for any number
// of readers.
type Snapshot struct {
	tree    *tree
	rev     record.Revision
	auth    *auth.State // nil: there are no users
	written *turnover   // nil: nothing that the value cache doesn't know of
}

// Revision is the revision of which this is the state; 0 before anything is known.
func (sn *Snapshot) Revision() record.Revision { return sn.rev }

// Len is the number of keys.
func (sn *Snapshot) Len() int { return sn.tree.Len() }

// Size is what the keys of a range take with their values, in bytes. It walks them.
func (sn *Snapshot) Size(r auth.Range) (bytes int64) {
	sn.tree.Ascend(&item{key: []byte(r.Key)}, func(it *item) bool {
		if r.End != "" && string(it.key) >= r.End {
			return false
		}
		bytes += it.size()
		return true
	})
	return bytes
}

// EachLeased calls fn for each key that has a lease, in byte order. The key must not
// be changed.
func (sn *Snapshot) EachLeased(fn func(key []byte, lease int64)) {
	sn.tree.Scan(func(it *item) bool {
		if it.lease != 0 {
			fn(it.key, it.lease)
		}
		return true
	})
}

// Snapshot returns the published state: the newest committed one. It takes no lock.
func (s *Store) Snapshot() *Snapshot { return s.published.Load() }

// Publish makes sn the state that reads see. Its records must be stored
// (ErrNotStored), so that it can be read at its revision later; the revision never
// goes back (ErrRevisionBack).
func (s *Store) Publish(sn *Snapshot) error {
	s.publishMu.Lock()
	defer s.publishMu.Unlock()
	if have := s.Snapshot().rev; sn.rev < have {
		return fmt.Errorf("%w: %d to %d", ErrRevisionBack, have, sn.rev)
	}
	if tail := s.Tail().Revision; sn.rev > tail {
		return fmt.Errorf("%w: revision %d, stored up to %d", ErrNotStored, sn.rev, tail)
	}
	s.published.Store(sn)
	s.loaded.Store(nil)
	if sn.written != nil {
		written := sn.written.take(sn.rev)
		s.cache.turn(written)
		clear(written) // the array may live on for a while
	}
	s.metrics.observePublished(sn)
	s.announceLocked()
	return nil
}

// announceLocked wakes who awaits a publication or compaction. It needs publishMu.
func (s *Store) announceLocked() {
	if s.publication != nil {
		close(s.publication)
		s.publication = nil
	}
}

// AwaitPublished returns once the published revision is rev or later, ctx ends, or cancel is closed. cancel may be nil.
func (s *Store) AwaitPublished(ctx context.Context, rev record.Revision, cancel <-chan struct{}) error {
	return s.await(ctx, cancel, func() bool { return s.Snapshot().rev >= rev })
}

// AwaitCompacted is AwaitPublished for the compaction revision.
func (s *Store) AwaitCompacted(ctx context.Context, rev record.Revision, cancel <-chan struct{}) error {
	return s.await(ctx, cancel, func() bool { return s.CompactRevision() >= rev })
}

// AwaitPurged returns once what compaction has made superfluous by now is gone from the file, or ctx ends.
func (s *Store) AwaitPurged(ctx context.Context) error {
	return s.await(ctx, nil, func() bool {
		st, target := s.purgeTarget()
		return st.purged >= target
	})
}

// await returns once something announced made reached true, ctx ends, or cancel is closed.
func (s *Store) await(ctx context.Context, cancel <-chan struct{}, reached func() bool) error {
	for !reached() {
		s.publishMu.Lock()
		if reached() {
			s.publishMu.Unlock()
			return nil
		}
		if s.publication == nil {
			s.publication = make(chan struct{})
		}
		next := s.publication
		s.publishMu.Unlock()
		select {
		case <-next:
		case <-ctx.Done():
			return ctx.Err()
		case <-cancel:
			return context.Canceled
		}
	}
	return nil
}

// tree holds the live keys in byte order. Netsy's own keys are never in it.
type tree = btree.BTreeG[*item]

func newTree() *tree {
	less := func(a, b *item) bool { return bytes.Compare(a.key, b.key) < 0 }
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

func find(t *tree, key []byte) *item {
	it, _ := t.Get(&item{key: key})
	return it
}

// collect returns the keys of r in order; limit 0 means all. It never walks further.
func collect(t *tree, r keyRange, limit int, bare bool) found {
	f := found{bare: bare}
	t.Ascend(&item{key: r.key}, func(it *item) bool {
		if r.past(it.key) {
			return false
		}
		f.add(it)
		return limit == 0 || len(f.kvs) < limit
	})
	return f
}

// count is the number of keys in r, by rank, without walking them.
func count(t *tree, r keyRange) int64 {
	end := t.Len()
	if !r.open {
		end = rank(t, r.end)
	}
	return int64(max(0, end-rank(t, r.key)))
}

// rank is the number of keys below key.
func rank(t *tree, key []byte) int {
	return sort.Search(t.Len(), func(i int) bool {
		it, _ := t.GetAt(i)
		return bytes.Compare(it.key, key) >= 0
	})
}

// item is a live key, as the tree holds it. All of it is immutable but whether its value is
// in memory: trees of many revisions share it.
type item struct {
	pos            rowPos // where its record is stored
	origin         origin
	version, lease int64
	value          atomic.Pointer[cached] // nil: in SQLite only
	key            []byte                 // last, next to its bytes: see itemOf
}

// origin is the revision in which a key was created, and how large its value is: an item has no room for a number more.
type origin uint64

const (
	sizeBits = 2 + subBits // what maxRevision leaves of 64
	maxSize  = 1<<sizeBits - 1
)

// newOrigin takes a value of 4 MiB or more, as only an import can have, for one of that size.
func newOrigin(created int64, size int) origin {
	return origin(created)<<sizeBits | origin(min(size, maxSize))
}

func (o origin) revision() int64 { return int64(o >> sizeBits) }
func (o origin) size() int64     { return int64(o & maxSize) }

// size is what a key and its value take; nil: nothing.
func (it *item) size() int64 {
	if it == nil {
		return 0
	}
	return int64(len(it.key)) + it.origin.size()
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
	it.pos, it.origin, it.version, it.lease = pos, newOrigin(kv.CreateRevision, len(kv.Value)), kv.Version, kv.Lease
	c := &cached{kv: *kv, item: it}
	c.kv.Key = it.key
	it.value.Store(c)
	return it, &c.kv
}

// itemOf makes an item with a copy of key behind it: one object for the collector to find
// instead of two, and a comparison reads memory that is near.
func itemOf(key []byte) *item {
	it, room := itemWithRoom(len(key))
	n := copy(room, key)
	it.key = room[:n:n]
	return it
}

// itemWithRoom makes an item and room for n bytes or more. With the item's own 64 bytes the
// sizes are some that Go allocates.
func itemWithRoom(n int) (*item, []byte) {
	switch {
	case n <= 16:
		return itemBefore[[16]byte]()
	case n <= 32:
		return itemBefore[[32]byte]()
	case n <= 48:
		return itemBefore[[48]byte]()
	case n <= 64:
		return itemBefore[[64]byte]()
	case n <= 80:
		return itemBefore[[80]byte]()
	case n <= 112:
		return itemBefore[[112]byte]()
	}
	return new(item), make([]byte, n)
}

// itemBefore makes an item and, in the same object, an array of bytes behind it.
func itemBefore[Array any]() (*item, []byte) {
	x := new(struct {
		item
		room Array
	})
	return &x.item, unsafe.Slice((*byte)(unsafe.Pointer(&x.room)), unsafe.Sizeof(x.room))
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
		Key: it.key, CreateRevision: it.origin.revision(), ModRevision: it.modRevision(), Version: it.version, Lease: it.lease,
	}
}

func (it *item) modRevision() int64 { return int64(it.pos.revision()) }
