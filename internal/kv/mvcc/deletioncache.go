package mvcc

import (
	"slices"
	"sync"

	"github.com/netsy-io/netsy/internal/kv/rangedel"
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
	first entry // of the first tombstone
}

// A deletionID identifies a deletion. The position alone would not, because an uncommitted revision can be replaced.
type deletionID struct {
	pos       rowPos
	epoch     record.Epoch
	createdAt timestamp
}

// get returns the large deletion of e, and reads it with r if necessary. It returns nil if e is an ordinary record.
func (c *deletionCache) get(r *recordReader, e *entry) (*indexedDeletion, error) {
	if len(e.key) > 0 {
		return nil, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	id := deletionID{e.pos, e.epoch, e.createdAt}
	for _, d := range c.deletions {
		if d.id == id {
			return d, nil
		}
	}
	stored, err := r.deletion(e)
	if stored == nil {
		return nil, err
	}
	index, err := rangedel.NewIndex(stored.Deletion)
	if err != nil {
		return nil, damagedDeletion(e, err)
	}
	for c.bytes > deletionCacheBytes {
		c.bytes -= c.deletions[0].index.Size()
		c.deletions = slices.Delete(c.deletions, 0, 1)
	}
	d := &indexedDeletion{id, index, stored.first}
	c.deletions = append(c.deletions, d)
	c.bytes += index.Size()
	return d, nil
}

// each calls fn with the entry of each tombstone of the given keys. The entry is valid until fn returns.
func (d *indexedDeletion) each(keys keyRange, fn func(*entry) error) error {
	e := d.first
	for t := range d.index.Range(keys.key, keys.past) {
		e.pos = d.first.pos + rowPos(t.Number)
		e.key, e.createRevision, e.prevRevision = t.Key, t.Create, t.Prev
		if err := fn(&e); err != nil {
			return err
		}
	}
	return nil
}
