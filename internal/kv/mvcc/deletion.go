package mvcc

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/netsy-io/netsy/internal/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// The tombstones of a large deletion are stored in one row: a row for each would hold up the writes behind them
// for about a microsecond a key. The row has the position of the last of them, no key, and all of them in its value.
// Whoever reads records one after the other unpacks it; nobody looks for a single tombstone.
//
// Former versions can't read such a row. While there may be one the file has deletionsSchema, which they refuse; Close
// makes ordinary rows of what the purge has left.

const (
	// deletionsSchema is the user_version of a file that may have rows of deletions. It is schema 1 otherwise.
	deletionsSchema = 2
	// isDeletion selects those rows, by an index.
	isDeletion = "key = X''"
)

// insert stores records, of large deletions one row each.
func (w *writer) insert(recs []record.Record) error {
	recs = rangedel.Pack(recs)
	if err := w.records.insert(recs); err != nil || !slices.ContainsFunc(recs, func(r record.Record) bool { return rangedel.Packed(&r) }) {
		return err
	}
	w.deletions.Store(true)
	return w.exec(fmt.Sprintf("PRAGMA user_version = %d", deletionsSchema))
}

// deleted opens the deletion in a row.
func deleted(r *record.Record) (rangedel.Deletion, error) {
	d, err := rangedel.Open(r.Value)
	if last := d.Record(); err == nil && last.Place() != r.Place() {
		err = fmt.Errorf("it ends with record %v", last.Place())
	}
	if err != nil {
		return d, fmt.Errorf("%w: the deletion at revision %d: %w", ErrCorrupt, r.Revision, err)
	}
	return d, nil
}

// unpack returns the records of a row, its own or those of a deletion.
func unpack(r *record.Record) ([]record.Record, error) {
	if _, err := deleted(r); err != nil {
		return nil, err
	}
	recs, err := rangedel.Unpack([]record.Record{*r})
	if err != nil {
		return nil, fmt.Errorf("%w: the deletion at revision %d: %w", ErrCorrupt, r.Revision, err)
	}
	return recs, nil
}

// packed reports whether a row with such a key and value has a deletion.
func packed(key, value []byte) bool { return len(key) == 0 && rangedel.Is(value) }

// unpackDeletions makes ordinary rows of all deletions, each in a transaction of its own. A node that stops does
// it: nobody waits for its writes any more.
func (s *Store) unpackDeletions() error {
	for more := s.writer.deletions.Load(); more; {
		err := s.write("unpack deletions", func(w *writer, _ *durable) (err error) {
			more, err = w.unpackNext()
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// lowerSchema lets former versions read the file again if no large deletion is left in it.
func (w *writer) lowerSchema() error {
	if !w.deletions.Load() {
		return nil
	}
	var left bool
	err := w.conn.QueryRowContext(context.Background(), "SELECT EXISTS (SELECT 1 FROM records WHERE "+isDeletion+")").Scan(&left)
	if err != nil || left {
		return err
	}
	return w.exec(fmt.Sprintf("PRAGMA user_version = %d", len(migrations)))
}

func (w *writer) unpackNext() (more bool, err error) {
	r, err := scanRecord(w.conn.QueryRowContext(context.Background(), "SELECT "+recordColumns+" FROM records WHERE "+isDeletion+" LIMIT 1"))
	if errors.Is(err, sql.ErrNoRows) {
		return false, w.lowerSchema()
	}
	if err != nil {
		return false, err
	}
	recs, err := unpack(r)
	if err != nil {
		return false, err
	}
	pos := firstOf(r.Revision) | rowPos(r.Sub)
	if err := deleteAll(w, []rowPos{pos}); err != nil {
		return false, err
	}
	return true, w.records.insert(recs)
}
