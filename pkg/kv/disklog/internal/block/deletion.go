package block

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// The tombstones of a large deletion are stored as one record, because other writes wait while they are stored. That
// record has the position of the last tombstone, no key, and all tombstones in its value. Sequential readers unpack it.
// Tombstones are never looked up individually.

// Unpacked calls fn with e or, if e is a large deletion, with each of its tombstones. The entry is valid until fn
// returns.
func (r *Reader) Unpacked(e *Entry, fn func(*Entry) error) error {
	d, err := r.Deletion(e)
	if err != nil {
		return err
	}
	if d == nil {
		return fn(e)
	}
	tombstone := d.First
	var failed error
	err = d.Each(func(key []byte, create, prev record.Revision) {
		tombstone.Key, tombstone.CreateRevision, tombstone.PrevRevision = key, create, prev
		if failed == nil {
			failed = fn(&tombstone)
		}
		tombstone.Pos++
	})
	if err != nil {
		return DamagedDeletion(e, err)
	}
	return failed
}

// A Deletion is a large deletion, with the entry of its first tombstone.
type Deletion struct {
	rangedel.Deletion
	First Entry
}

// Deletion reads the large deletion of e. It returns nil if e is an ordinary record.
func (r *Reader) Deletion(e *Entry) (*Deletion, error) {
	if len(e.Key) > 0 {
		return nil, nil
	}
	value, err := r.value(nil, e)
	if err != nil || !rangedel.Is(value) {
		return nil, err
	}
	d, err := rangedel.Open(value)
	if err != nil {
		return nil, DamagedDeletion(e, err)
	}
	first, err := EntryOf(&d.First)
	if err != nil {
		return nil, DamagedDeletion(e, err)
	}
	if last := first.Pos + kvbase.Pos(d.Len-1); last != e.Pos {
		return nil, DamagedDeletion(e, fmt.Errorf("it ends with record %d/%d", last.Revision(), last.Sub()))
	}
	return &Deletion{d, first}, nil
}

// DamagedDeletion reports that the large deletion of e can't be decoded.
func DamagedDeletion(e *Entry, err error) error {
	return fmt.Errorf("%w: the deletion at revision %d: %w", sqlfile.ErrCorrupt, e.Pos.Revision(), err)
}

// Each calls fn with the entry of each record of the revisions from..to, in order, and unpacks large deletions.
func (r *Reader) Each(from, to record.Revision, fn func(*Entry) error) error {
	for e, err := range r.Revisions(from, to) {
		if err == nil {
			err = r.Unpacked(e, fn)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
