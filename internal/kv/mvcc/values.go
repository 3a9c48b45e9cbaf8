package mvcc

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/internal/kv/limit"
)

// found are the keys that an answer is made of. absent are those whose value is in SQLite
// only: they are the answer's own, and lack it until fill reads it.
type found struct {
	kvs    []*mvccpb.KeyValue
	absent map[*mvccpb.KeyValue]*cached
	bare   bool // values that memory lacks aren't wanted
	keep   bool // those that are read come into the cache

	bytes int64 // that kvs take in an answer
	most  int64 // f is full once it has more bytes than this; 0: never
}

// full reports whether f has enough keys: limit of them, unless that is 0, or more bytes than f.most.
func (f *found) full(limit int) bool {
	return limit != 0 && len(f.kvs) >= limit || f.most != 0 && f.bytes > f.most
}

// push adds a key whose value has, or will have, the given size.
func (f *found) push(kv *mvccpb.KeyValue, valueSize int64) {
	if f.bare {
		valueSize = 0
	}
	f.kvs = append(f.kvs, kv)
	f.bytes += limit.KeyValueSize(int64(len(kv.Key)), valueSize)
}

func (f *found) add(it *item) {
	if kv := it.inMemory(); kv != nil {
		f.push(kv, it.valueSize())
		return
	}
	c := &cached{kv: it.bare(), item: it}
	f.push(&c.kv, it.valueSize())
	if f.bare {
		return
	}
	if f.absent == nil {
		f.absent = map[*mvccpb.KeyValue]*cached{}
	}
	f.absent[&c.kv] = c
}

// lacking are the absent ones among kvs.
func (f found) lacking(kvs []*mvccpb.KeyValue) []*cached {
	if len(f.absent) == 0 {
		return nil
	}
	var lacking []*cached
	for _, kv := range kvs {
		if c := f.absent[kv]; c != nil {
			lacking = append(lacking, c)
		}
	}
	return lacking
}

// fill reads the values that some of f's keys lack.
func (s *Store) fill(ctx context.Context, f found, kvs []*mvccpb.KeyValue) error {
	return s.fillFrom(ctx, s.values, f, kvs)
}

func (s *Store) fillFrom(ctx context.Context, from *valueReaders, f found, kvs []*mvccpb.KeyValue) error {
	lacking := f.lacking(kvs)
	if len(lacking) == 0 {
		return nil
	}
	if err := s.readValues(ctx, from, lacking); err != nil {
		return err
	}
	if f.keep {
		s.keep(lacking)
	} else {
		s.keepIfRoom(lacking)
	}
	return nil
}

// get returns the key with its value, which then is in memory, or nil for no item.
func (s *Store) get(ctx context.Context, from *valueReaders, it *item) (*mvccpb.KeyValue, error) {
	if it == nil {
		return nil, nil
	}
	if kv := it.inMemory(); kv != nil {
		return kv, nil
	}
	f := found{keep: true}
	f.add(it)
	return f.kvs[0], s.fillFrom(ctx, from, f, f.kvs)
}

// keep offers values to the cache.
func (s *Store) keep(values []*cached) {
	for _, c := range values {
		if c.item.value.CompareAndSwap(nil, c) {
			s.cache.add(c)
		}
	}
}

// keepIfRoom gives the cache the values that a list has read, as long as it has free room, as it has after a start. A
// list evicts nothing: its values are rarely read again soon, and would drive out those that are.
func (s *Store) keepIfRoom(values []*cached) {
	for _, c := range values {
		if !s.cache.hasRoom(c.size()) {
			return
		}
		if !c.item.value.CompareAndSwap(nil, c) {
			continue
		}
		// In this order, a write that replaces the item either shows here, or finds c and makes the cache forget it.
		if find(s.Snapshot().tree, c.item.key()) == c.item {
			s.cache.add(c)
		} else {
			c.item.value.CompareAndSwap(c, nil)
		}
	}
}

// Warm brings the present values of keys into memory, all at once: of each key that is about to be written the
// value is needed, and writes are evaluated one by one. It does nothing while all values are in memory.
// An error here will show in the write.
func (s *Store) Warm(ctx context.Context, keys iter.Seq[[]byte]) {
	if !s.cache.lossy.Load() {
		return
	}
	var (
		items []*item
		t     = s.Snapshot().tree
	)
	for key := range keys {
		if it := find(t, key); it != nil && it.value.Load() == nil {
			items = append(items, it)
		}
	}
	slices.SortFunc(items, func(a, b *item) int { return cmp.Compare(a.pos, b.pos) })
	f := found{keep: true}
	for _, it := range slices.Compact(items) {
		f.add(it)
	}
	_ = s.fill(ctx, f, f.kvs)
}

// missingError: there is no record where the state says that one is. It has been compacted, or
// else the file is corrupt (which it counts as).
type missingError struct{ pos rowPos }

func (e *missingError) Error() string {
	return fmt.Sprintf("%v: there is no record at revision %d", ErrCorrupt, e.pos.revision())
}

func (e *missingError) Unwrap() error { return ErrCorrupt }

// valueCache bounds the memory that the values of live keys take. It is SIEVE (Zhang et al.,
// NSDI 2024): a queue in the order in which values came, and a hand that goes from the oldest to
// the newest, lets go what hasn't been read since it passed by last, and begins anew at the
// end. A read marks a value and takes no lock.
//
// Only values that are stored in SQLite may be in it. The item in the tree is its index.
type valueCache struct {
	bound   int64 // bytes; 0: none
	metrics *Metrics
	lossy   atomic.Bool // some present value has been let go

	mu             sync.Mutex
	bytes          int64
	newest, oldest *cached
	hand           *cached // where to go on; nil: at the oldest

	onTrial    []*item // the newest created keys, oldest first; see try
	trialBytes int64   // of their values
}

// maxTrialBytes bounds the values of new keys that the cache keeps although nobody has read them.
const maxTrialBytes = 8 << 20

// cacheState says whether the cache has a value.
type cacheState uint8

const (
	notYet cacheState = iota
	queued
	dropped // it won't be taken in any more
)

// cachedOverhead is what a value in memory takes beside its bytes.
const cachedOverhead = int64(unsafe.Sizeof(cached{}))

func (c *cached) size() int64 { return int64(len(c.kv.Value)) + cachedOverhead }

// hasRoom reports whether a value of that size would fit without an eviction.
func (v *valueCache) hasRoom(size int64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.bound == 0 || v.bytes+size <= v.bound
}

// add takes a value in, and lets others go for it if need be.
func (v *valueCache) add(c *cached) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.push(c)
	v.observe()
}

// turn takes in what was written, in order, and forgets what that took the place of.
func (v *valueCache) turn(entries []turn) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, t := range entries {
		if t.old != nil {
			v.forget(t.old)
		}
		for _, it := range t.gone {
			v.forget(it)
		}
		if t.new != nil {
			v.push(t.new.value.Load())
			if t.old == nil && v.bound > maxTrialBytes {
				v.try(t.new)
			}
		}
	}
	v.observe()
}

// try puts the value of a new key on trial: the cache evicts it unless it is read before maxTrialBytes of newer keys
// have come. An update needs no trial, because it has read the key's previous value, as the next update will.
func (v *valueCache) try(it *item) {
	v.onTrial = append(v.onTrial, it)
	v.trialBytes += it.size() + cachedOverhead
	for v.trialBytes > maxTrialBytes {
		oldest := v.onTrial[0]
		v.onTrial[0], v.onTrial = nil, v.onTrial[1:]
		v.trialBytes -= oldest.size() + cachedOverhead
		if c := oldest.value.Load(); c != nil && c.where == queued && !c.used.Load() {
			v.unlink(c)
			v.letGo(c)
		}
	}
}

// clear forgets all, for a tree that shares no item with those before it.
func (v *valueCache) clear() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for v.oldest != nil {
		v.unlink(v.oldest)
	}
	v.onTrial, v.trialBytes = nil, 0
	v.observe()
}

func (v *valueCache) push(c *cached) {
	if c == nil || c.where != notYet {
		return
	}
	if v.bound > 0 && c.size() > v.bound {
		v.letGo(c)
		return
	}
	v.makeRoom(c.size())
	c.where = queued
	c.older = v.newest
	if c.older != nil {
		c.older.newer = c
	} else {
		v.oldest = c
	}
	v.newest = c
	v.bytes += c.size()
}

// forget: the value is of no use for the present state any more. States before it are there for a while
// yet, as pages of a list need them: what they still want is read from SQLite.
func (v *valueCache) forget(it *item) {
	c := it.value.Load()
	switch {
	case c == nil:
		return
	case c.where == queued:
		v.unlink(c)
	default:
		c.where = dropped // a read has just brought it, and will offer it
	}
	if v.bound > 0 {
		it.value.CompareAndSwap(c, nil)
	}
}

func (v *valueCache) makeRoom(size int64) {
	for v.bound > 0 && v.bytes+size > v.bound {
		c := v.hand
		if c == nil {
			c = v.oldest
		}
		for c.used.Swap(false) {
			if c = c.newer; c == nil {
				c = v.oldest
			}
		}
		v.hand = c.newer
		v.unlink(c)
		v.letGo(c)
	}
}

// letGo: from here on the value is in SQLite only.
func (v *valueCache) letGo(c *cached) {
	c.where = dropped
	c.item.value.CompareAndSwap(c, nil)
	v.lossy.Store(true)
	v.metrics.valueEvictions.Inc()
}

func (v *valueCache) unlink(c *cached) {
	if v.hand == c {
		v.hand = c.newer
	}
	if c.newer != nil {
		c.newer.older = c.older
	} else {
		v.newest = c.older
	}
	if c.older != nil {
		c.older.newer = c.newer
	} else {
		v.oldest = c.newer
	}
	c.newer, c.older, c.where = nil, nil, dropped
	v.bytes -= c.size()
}

func (v *valueCache) observe() { v.metrics.valueBytes.Set(float64(v.bytes)) }
