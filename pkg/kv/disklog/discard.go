package disklog

import (
	"context"
	"fmt"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/schema"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
)

// discardRows is the number of rows that one step deletes from a discarded table.
const discardRows = 512

// discard renames a table, if it exists, so that the purger will drop it.
func discard(c sqlfile.Execer, table string) error {
	ctx := context.Background()
	if there, err := sqlfile.HasTable(ctx, c, table); err != nil || !there {
		return err
	}
	n, err := sqlfile.UnusedNumber(c)
	if err != nil {
		return err
	}
	_, err = c.ExecContext(ctx, fmt.Sprintf("ALTER TABLE %s RENAME TO %s%d", table, schema.DiscardPrefix, n))
	return err
}

const selectDiscarded = "SELECT coalesce(min(name), '') FROM sqlite_schema WHERE type = 'table' AND name GLOB '" + schema.DiscardPrefix + "*'"

// discardStep performs one step of dropping the discarded tables, and reports whether it found any work.
func (p *purger) discardStep(ctx context.Context) (more bool, err error) {
	var table string
	if err := p.db.readDB.QueryRowContext(ctx, selectDiscarded).Scan(&table); err != nil {
		return false, sqlfile.Wrap("look for discarded records", err)
	}
	if table == "" {
		return false, nil
	}
	if err := p.db.writeBesideAppends("drop discarded records", func(w *writer, _ *durable) error { return shrinkDiscarded(w.conn) }); err != nil {
		return false, err
	}
	return true, nil
}

// shrinkDiscarded drops one index of a discarded table or, if none is left, deletes some rows. It drops the table once
// it is empty.
func shrinkDiscarded(c sqlfile.Execer) error {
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
