package keyspace

import (
	"sync"
	"sync/atomic"
	"unsafe"
)

// valueCache limits the memory used by the values of live keys. It implements SIEVE (Zhang et al., NSDI 2024): values
// are queued in arrival order, and a hand cycles from oldest to newest, evicting those that were not read since its
// last pass. A read only marks the value, and takes no lock.
//
// The cache may only hold values that are stored. The tree's items serve as its index.
type valueCache struct {
	bound   int64 // in bytes; 0 means unlimited
	metrics *Metrics
	now     atomic.Uint32 // counts the ticks of ExpireValues
	lossy   atomic.Bool   // some current values may not be in memory

	mu             sync.Mutex
	bytes          int64
	newest, oldest *cached
	hand           *cached // next eviction candidate; nil means oldest

	onTrial    []*item // recently created keys, oldest first; see try
	trialBytes int64   // total size of onTrial
}

// maxTrialBytes limits the memory for values of new keys that have not been read yet.
const maxTrialBytes = 8 << 20

// cacheState is the stage of a value's life in the cache.
type cacheState uint8

const (
	notYet cacheState = iota
	queued
	dropped // removed from the cache, and can't be added again
)

// cachedOverhead is the memory that a cached value uses in addition to its bytes.
const cachedOverhead = int64(unsafe.Sizeof(cached{}))

func (c *cached) size() int64 { return int64(len(c.kv.Value)) + cachedOverhead }

// hasRoom reports whether a value of that size would fit without an eviction.
func (v *valueCache) hasRoom(size int64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.bound == 0 || v.bytes+size <= v.bound
}

// add inserts a value, evicting others if necessary.
func (v *valueCache) add(c *cached) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.push(c)
	v.observe()
}

// apply inserts the written values, in order, and drops the values that they replaced.
func (v *valueCache) apply(entries []replacement) {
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

// try caches the value of a new key on trial: the value is evicted unless it is read before another maxTrialBytes of
// keys have been created. Updated keys skip the trial, because every update reads the previous value, so the key's next
// update will need the new value.
func (v *valueCache) try(it *item) {
	v.onTrial = append(v.onTrial, it)
	v.trialBytes += it.size() + cachedOverhead
	for v.trialBytes > maxTrialBytes {
		oldest := v.onTrial[0]
		v.onTrial[0], v.onTrial = nil, v.onTrial[1:]
		v.trialBytes -= oldest.size() + cachedOverhead
		if c := oldest.value.Load(); c != nil && c.where == queued && !c.used.Load() {
			v.unlink(c)
			v.evict(c)
		}
	}
}

// clear empties the cache, for a new tree that shares no items with earlier ones.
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
		v.evict(c)
		return
	}
	v.makeRoom(c.size())
	v.link(c)
}

// link queues c as the newest value.
func (v *valueCache) link(c *cached) {
	c.where, c.queuedAt = queued, uint8(v.now.Load())
	c.older = v.newest
	if c.older != nil {
		c.older.newer = c
	} else {
		v.oldest = c
	}
	v.newest = c
	v.bytes += c.size()
}

// forget drops a value that is no longer current. Older snapshots, such as those pinned for lists, read it from the history
// if they still need it.
func (v *valueCache) forget(it *item) {
	c := it.value.Load()
	switch {
	case c == nil:
		return
	case c.where == queued:
		v.unlink(c)
	default:
		c.where = dropped // a read has just loaded the value, and is about to add it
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
		v.evict(c)
	}
}

// evict detaches a value from its item, so that it must be read again.
func (v *valueCache) evict(c *cached) {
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
