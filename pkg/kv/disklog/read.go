package disklog

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// read runs fn in a read transaction, which sees the database as of its first query. Its block.Readers also see the
// journal's records.
func (db *database) read(ctx context.Context, op string, fn func(sqlfile.Querier) error) error {
	tx, err := db.readDB.BeginTx(ctx, nil)
	if err != nil {
		return sqlfile.Wrap(op, err)
	}
	defer tx.Rollback()                                                                  // nothing to commit
	if err = db.withJournal(tx, fn); errors.Is(err, sql.ErrTxDone) && ctx.Err() != nil { // cancellation rolled the transaction back
		return ctx.Err()
	}
	return db.reportDamage(err)
}

// readConn is like db.read, but avoids sql.Tx, because a sql.Tx starts a goroutine for each query.
func (db *database) readConn(ctx context.Context, op string, fn func(sqlfile.Querier) error) error {
	conn, err := db.readDB.Conn(ctx)
	if err != nil {
		return sqlfile.Wrap(op, err)
	}
	defer conn.Close()
	if _, err := conn.ExecContext(context.WithoutCancel(ctx), "BEGIN"); err != nil { // it never waits
		return sqlfile.Wrap(op, err)
	}
	defer endRead(conn)
	return db.reportDamage(db.withJournal(conn, fn))
}

// withJournal calls fn with a read transaction that has run no query yet, extended by the journal's records.
func (db *database) withJournal(tx sqlfile.Querier, fn func(sqlfile.Querier) error) error {
	q, err := block.WithRecent(tx, db.unfolded.Load().Recent)
	if err != nil {
		return err
	}
	return fn(q)
}

// endRead ends a read transaction, unless SQLite has already ended it after a read error. A failed rollback loses
// nothing and is not reported, but the connection must not be reused, because it would keep its stale view.
func endRead(conn *sql.Conn) {
	if autoCommit(conn) {
		return
	}
	if _, err := conn.ExecContext(context.Background(), "ROLLBACK"); err != nil {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // ErrBadConn makes the pool discard the connection
	}
}

// checkCompacted returns ErrCompacted if rev is below the compaction revision that tx sees. Otherwise tx also sees
// every record that rev needs.
func (db *database) checkCompacted(ctx context.Context, tx sqlfile.Querier, rev record.Revision) error {
	stored, err := readDurable(context.WithoutCancel(ctx), tx) // reading one row takes less than watching a context
	if err != nil {
		return err
	}
	db.sawCompacted(stored.compact) // a commit can be visible here before its writer updates db.state
	if rev < stored.compact {
		return kvbase.ErrCompacted
	}
	return nil
}

// sawCompacted raises CompactRevision to rev, which must already be committed.
func (db *database) sawCompacted(rev record.Revision) {
	for {
		old := db.compacted.Load()
		if int64(rev) <= old || db.compacted.CompareAndSwap(old, int64(rev)) {
			return
		}
	}
}
