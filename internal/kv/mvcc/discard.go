package mvcc

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// discardPrefix begins the name of an obsolete table. Dropping a table takes as long as reading it, so the transaction
// that makes it obsolete only renames it, and the purger empties it in the background.
const discardPrefix = "records_discarded_"

// discardRows is the number of rows that one step deletes from a discarded table.
const discardRows = 512

// discard renames a table, if it exists, so that the purger will drop it.
func discard(c execer, table string) error {
	ctx := context.Background()
	if there, err := hasTable(ctx, c, table); err != nil || !there {
		return err
	}
	n, err := unusedNumber(c)
	if err != nil {
		return err
	}
	_, err = c.ExecContext(ctx, fmt.Sprintf("ALTER TABLE %s RENAME TO %s%d", table, discardPrefix, n))
	return err
}

// unusedNumber returns a number that no name in the schema has as its suffix.
func unusedNumber(c execer) (int, error) {
	rows, err := c.QueryContext(context.Background(), "SELECT name FROM sqlite_schema")
	if err != nil {
		return 0, err
	}
	defer rows.Close()
	unused := 1
	for rows.Next() {
		var name string
		if err := rows.Scan(&name); err != nil {
			return 0, err
		}
		if n, err := strconv.Atoi(name[strings.LastIndexByte(name, '_')+1:]); err == nil && n >= unused {
			unused = n + 1
		}
	}
	return unused, rows.Err()
}

const selectDiscarded = "SELECT coalesce(min(name), '') FROM sqlite_schema WHERE type = 'table' AND name GLOB '" + discardPrefix + "*'"

// discardStep performs one step of dropping the discarded tables, and reports whether it found any work.
func (s *Store) discardStep(ctx context.Context) (more bool, err error) {
	var table string
	if err := s.readDB.QueryRowContext(ctx, selectDiscarded).Scan(&table); err != nil {
		return false, sqlError("look for discarded records", err)
	}
	if table == "" {
		return false, nil
	}
	if err := s.write("drop discarded records", func(w *writer, _ *durable) error { return shrinkDiscarded(w.conn) }); err != nil {
		return false, err
	}
	return true, nil
}

// shrinkDiscarded drops one index of a discarded table or, if none is left, deletes some rows. It drops the table once
// it is empty.
func shrinkDiscarded(c execer) error {
	ctx := context.Background()
	var table, index string
	if err := c.QueryRowContext(ctx, selectDiscarded).Scan(&table); err != nil || table == "" {
		return err
	}
	if err := c.QueryRowContext(ctx, "SELECT coalesce(min(name), '') FROM sqlite_schema WHERE type = 'index' AND tbl_name = ?", table).Scan(&index); err != nil {
		return err
	}
	if index != "" {
		_, err := c.ExecContext(ctx, "DROP INDEX "+index)
		return err
	}
	res, err := c.ExecContext(ctx, fmt.Sprintf("DELETE FROM %s WHERE rowid IN (SELECT rowid FROM %s ORDER BY rowid LIMIT %d)", table, table, discardRows))
	if err != nil {
		return err
	}
	if n, err := res.RowsAffected(); err != nil || n == discardRows {
		return err
	}
	_, err = c.ExecContext(ctx, "DROP TABLE "+table)
	return err
}
