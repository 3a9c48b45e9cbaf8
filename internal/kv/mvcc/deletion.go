package mvcc

import (
	"fmt"

	"github.com/netsy-io/netsy/internal/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// The tombstones of a large deletion are stored as one record, because other writes wait while they are stored. That
// record has the position of the last tombstone, no key, and all tombstones in its value. Sequential readers unpack it.
// Tombstones are never looked up individually.

// Pack returns recs with each large deletion packed into one record, as Append stores them.
func (s *Store) Pack(recs []record.Record) []record.Record {
	return rangedel.Pack(recs, s.largeDeletion)
}

// unpacked calls fn with e or, if e is a large deletion, with each of its tombstones. The entry is valid until fn
// returns.
func (r *recordReader) unpacked(e *entry, fn func(*entry) error) error {
	d, err := r.deletion(e)
	if err != nil {
		return err
	}
	if d == nil {
		return fn(e)
	}
	tombstone := d.first
	var failed error
	err = d.Each(func(key []byte, create, prev record.Revision) {
		tombstone.key, tombstone.createRevision, tombstone.prevRevision = key, create, prev
		if failed == nil {
			failed = fn(&tombstone)
		}
		tombstone.pos++
	})
	if err != nil {
		return damagedDeletion(e, err)
	}
	return failed
}

// A storedDeletion is a large deletion, with the entry of its first tombstone.
type storedDeletion struct {
	rangedel.Deletion
	first entry
}

// deletion reads the large deletion of e. It returns nil if e is an ordinary record.
func (r *recordReader) deletion(e *entry) (*storedDeletion, error) {
	if len(e.key) > 0 {
		return nil, nil
	}
	value, err := r.value(e)
	if err != nil || !rangedel.Is(value) {
		return nil, err
	}
	d, err := rangedel.Open(value)
	if err != nil {
		return nil, damagedDeletion(e, err)
	}
	first, err := entryOf(&d.First)
	if err != nil {
		return nil, damagedDeletion(e, err)
	}
	if last := first.pos + rowPos(d.Len-1); last != e.pos {
		return nil, damagedDeletion(e, fmt.Errorf("it ends with record %d/%d", last.revision(), last.sub()))
	}
	return &storedDeletion{d, first}, nil
}

func damagedDeletion(e *entry, err error) error {
	return fmt.Errorf("%w: the deletion at revision %d: %w", ErrCorrupt, e.pos.revision(), err)
}

// each calls fn with the entry of each record of the revisions from..to, in order, and unpacks large deletions.
func (r *recordReader) each(from, to record.Revision, fn func(*entry) error) error {
	for e, err := range r.revisions(from, to) {
		if err == nil {
			err = r.unpacked(e, fn)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// eachWithoutGap is like r.each, but only for the given keys, and it fails if a record is missing. The check is needed
// because damage to SQLite's B-tree can hide intact blocks.
func (r *recordReader) eachWithoutGap(from, to record.Revision, keys keyRange, cache *deletionCache, fn func(*entry) error) error {
	last := lastOf(from - 1)
	missing := func() error { return &damageError{last, "records are missing"} }
	for e, err := range r.revisions(from, to) {
		if err != nil {
			return err
		}
		deletion, err := cache.get(r, e)
		if err != nil {
			return err
		}
		first := e.pos
		if deletion != nil {
			first = deletion.first.pos
		}
		if first != last+1 && first != firstOf(last.revision()+1) {
			return missing()
		}
		last = e.pos
		switch {
		case deletion != nil:
			err = deletion.each(keys, fn)
		case keys.contains(e.key):
			err = fn(e)
		}
		if err != nil {
			return err
		}
	}
	if last.revision() < to {
		return missing()
	}
	return nil
}
