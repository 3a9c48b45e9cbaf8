package disklog

import (
	"slices"
	"sync"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// deletionCacheBytes limits the cached deletions, except the newest. It is enough for about a million keys.
const deletionCacheBytes = 8 << 20

// deletionCache keeps the large deletions that were read last, each with an index of its keys. A deletion may be watched
// key by key. Without the cache, each of those watches would decode all tombstones to find its own.
type deletionCache struct {
	mu        sync.Mutex         // held while a deletion is read, so that it is read once
	deletions []*indexedDeletion // the oldest first
	bytes     int
}

type indexedDeletion struct {
	id    deletionID
	index *rangedel.Index
	first block.Entry // of the first tombstone

	published bool // a read of the published history has found it, so nothing can replace it; guarded by deletionCache.mu
}

// A deletionID identifies a deletion. The position alone would not, because an uncommitted revision can be replaced.
type deletionID struct {
	pos       kvbase.Pos
	epoch     record.Epoch
	createdAt block.Timestamp
}

// get returns the large deletion of e, and reads it with r if necessary. It returns nil if e is an ordinary record.
func (c *deletionCache) get(r *block.Reader, e *block.Entry) (*indexedDeletion, error) {
	if len(e.Key) > 0 {
		return nil, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	id := deletionID{e.Pos, e.Epoch, e.CreatedAt}
	for _, d := range c.deletions {
		if d.id == id {
			return d, nil
		}
	}
	stored, err := r.Deletion(e)
	if stored == nil {
		return nil, err
	}
	index, err := rangedel.NewIndex(stored.Deletion)
	if err != nil {
		return nil, block.DamagedDeletion(e, err)
	}
	for c.bytes > deletionCacheBytes {
		c.bytes -= c.deletions[0].index.Size()
		c.deletions = slices.Delete(c.deletions, 0, 1)
	}
	d := &indexedDeletion{id: id, index: index, first: stored.First}
	c.deletions = append(c.deletions, d)
	c.bytes += index.Size()
	return d, nil
}

// notePublished records that the published history has a record at pos.
func (c *deletionCache) notePublished(pos record.Pos) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.deletions {
		d.published = d.published || (d.id.epoch == pos.Epoch && d.id.pos.Revision() == pos.Revision)
	}
}

// deletes reports whether the published revision rev is known to delete key. No revision changes a key twice.
func (c *deletionCache) deletes(rev record.Revision, key []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.deletions, func(d *indexedDeletion) bool {
		return d.published && d.id.pos.Revision() == rev && d.has(key)
	})
}

func (d *indexedDeletion) has(key []byte) bool {
	for range d.index.Range(key, kvbase.NewKeyRange(key, nil).Past) {
		return true
	}
	return false
}

// each calls fn with the entry of each tombstone of the given keys. The entry is valid until fn returns.
func (d *indexedDeletion) each(keys kvbase.KeyRange, fn func(*block.Entry) error) error {
	e := d.first
	for t := range d.index.Range(keys.Key, keys.Past) {
		e.Pos = d.first.Pos + kvbase.Pos(t.Number)
		e.Key, e.CreateRevision, e.PrevRevision = t.Key, t.Create, t.Prev
		if err := fn(&e); err != nil {
			return err
		}
	}
	return nil
}

// eachWithoutGap is like r.Each, but only for the given keys, and it fails if a record is missing. The check is needed
// because damage to SQLite's B-tree can hide intact blocks.
func eachWithoutGap(r *block.Reader, from, to record.Revision, keys kvbase.KeyRange, cache *deletionCache, fn func(*block.Entry) error) error {
	last := kvbase.LastOf(from - 1)
	missing := func() error { return &block.DamageError{Near: last, What: "records are missing"} }
	for e, err := range r.Revisions(from, to) {
		if err != nil {
			return err
		}
		deletion, err := cache.get(r, e)
		if err != nil {
			return err
		}
		first := e.Pos
		if deletion != nil {
			first = deletion.first.Pos
		}
		if first != last+1 && first != kvbase.FirstOf(last.Revision()+1) {
			return missing()
		}
		last = e.Pos
		switch {
		case deletion != nil:
			err = deletion.each(keys, fn)
		case keys.Contains(e.Key):
			err = fn(e)
		}
		if err != nil {
			return err
		}
	}
	if last.Revision() < to {
		return missing()
	}
	return nil
}
