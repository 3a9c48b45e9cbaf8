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
	if len(e.key) > 0 {
		return fn(e)
	}
	value, err := r.value(e)
	if err != nil {
		return err
	}
	if !rangedel.Is(value) {
		return fn(e)
	}
	damaged := func(err error) error {
		return fmt.Errorf("%w: the deletion at revision %d: %w", ErrCorrupt, e.pos.revision(), err)
	}
	d, err := rangedel.Open(value)
	if err != nil {
		return damaged(err)
	}
	tombstone, err := entryOf(&d.First)
	if err != nil {
		return damaged(err)
	}
	if last := tombstone.pos + rowPos(d.Len-1); last != e.pos {
		return damaged(fmt.Errorf("it ends with record %d/%d", last.revision(), last.sub()))
	}
	var failed error
	err = d.Each(func(key []byte, create, prev record.Revision) {
		tombstone.key, tombstone.createRevision, tombstone.prevRevision = key, create, prev
		if failed == nil {
			failed = fn(&tombstone)
		}
		tombstone.pos++
	})
	if err != nil {
		return damaged(err)
	}
	return failed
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

// eachWithoutGap is like r.each, but fails if a record is missing. The check is needed because damage to SQLite's
// B-tree can hide intact blocks.
func (r *recordReader) eachWithoutGap(from, to record.Revision, fn func(*entry) error) error {
	last := lastOf(from - 1)
	missing := func() error { return &damageError{last, "records are missing"} }
	err := r.each(from, to, func(e *entry) error {
		if e.pos != last+1 && e.pos != firstOf(last.revision()+1) {
			return missing()
		}
		last = e.pos
		return fn(e)
	})
	if err == nil && last.revision() < to {
		return missing()
	}
	return err
}
