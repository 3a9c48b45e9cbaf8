package mvcc

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

// Schemas 1 and 2 have one row per record, in the table records. This file converts such a database to blocks, and back
// again for a downgrade.
//
// Both directions move the oldest records first, in transactions that delete the rows they copy. So the disk needs no
// room for two copies, and a crash loses nothing. The database has the current schema as long as it has blocks, so
// earlier versions refuse it. An unfinished conversion is recognized by its leftover table: records for an upgrade, and
// restoredTable for a downgrade.

const (
	restoredTable = "records_restored"
	// convertBytes limits the size of each transaction of a conversion.
	convertBytes = 8 << 20
	// convertRoom is the free space that a conversion needs for the WAL of such a transaction.
	convertRoom = 4 * convertBytes
)

// converter converts a database. It requires exclusive access.
type converter struct {
	conn     *sql.Conn
	dir      string
	progress func(reached, end record.Revision) // called at the start, and then every few seconds
}

// upgrade converts a database from the given schema to the current one, and finishes any interrupted conversion.
func (c converter) upgrade(ctx context.Context, version int) error {
	if version >= blockSchema && version < schemaVersion { // its blocks are valid as they are
		if err := transaction(c.conn, "convert the file", setSchemaVersion); err != nil {
			return err
		}
	}
	if version >= blockSchema {
		switch interrupted, err := hasTable(ctx, c.conn, restoredTable); {
		case err != nil:
			return err
		case !interrupted:
			return c.finishUpgrade(ctx)
		}
		if err := c.finishDowngrade(ctx); err != nil {
			return err
		}
	}
	if err := c.checkRoom(ctx, 0); err != nil {
		return err
	}
	err := transaction(c.conn, "begin to convert the file", func(tx *sql.Tx) error {
		if err := dropAll(tx, "index", "tbl_name = 'records'"); err != nil { // the indexes would slow down the deletes
			return err
		}
		return addBlocks(tx)
	})
	if err != nil {
		return err
	}
	return c.finishUpgrade(ctx)
}

// finishUpgrade moves the rows of the table records into blocks, if that table exists.
func (c converter) finishUpgrade(ctx context.Context) error {
	if there, err := hasTable(ctx, c.conn, "records"); err != nil || !there {
		return err
	}
	return c.run(ctx, "SELECT max(pos) FROM records", upgradeStep)
}

// upgradeStep moves the oldest rows into blocks, and returns the last revision that it moved. If no row is left, it drops
// the table and returns 0.
func upgradeStep(tx *sql.Tx) (record.Revision, error) {
	recs, err := readRows(tx)
	if err != nil {
		return 0, err
	}
	if len(recs) == 0 {
		_, err := tx.Exec("DROP TABLE records")
		return 0, err
	}
	last := &recs[len(recs)-1]
	// Delete first, so that the blocks reuse the freed pages.
	if _, err := tx.Exec("DELETE FROM records WHERE pos <= ?", int64(firstOf(last.Revision))+int64(last.Sub)); err != nil {
		return 0, err
	}
	w, err := newBlockWriter(tx, liveTables)
	if err != nil {
		return 0, err
	}
	var added blockCounts
	if _, err := w.append(tx, &added, recs); err != nil {
		return 0, err
	}
	_, err = tx.Exec("UPDATE meta SET key_block_count = key_block_count + ?", added.keyBlocks)
	return last.Revision, err
}

// readRows returns the first records of the table records, about convertBytes of them.
func readRows(tx *sql.Tx) (recs []record.Record, _ error) {
	rows, err := tx.Query("SELECT * FROM records ORDER BY pos")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for size := 0; size < convertBytes && rows.Next(); {
		var (
			r     record.Record
			pos   rowPos
			times [3]sql.NullInt64
		)
		err := rows.Scan(&pos, &r.Epoch, &r.Key, &r.Created, &r.Deleted, &r.CreateRevision, &r.PrevRevision, &r.Version,
			&r.Lease, &r.DEK, &times[0], &times[1], &times[2], &r.LeaderID, (*uncopied)(&r.Value))
		if err != nil {
			return nil, err
		}
		r.Revision, r.Sub = pos.revision(), pos.sub()
		for i, to := range []*time.Time{&r.CreatedAt, &r.CompactedAt, &r.ReplicatedAt} {
			if times[i].Valid {
				*to = time.Unix(0, times[i].Int64)
			}
		}
		if _, err := entryOf(&r); err != nil { // no version of Netsy writes such a record
			return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		recs, size = append(recs, r), size+rowSize(&r)
	}
	return recs, rows.Err()
}

// Downgrade converts the data directory of a stopped node to schema 1, which all earlier versions read. It preserves
// the records, the promises and the incarnation. If it is interrupted, the next call resumes the conversion. It returns
// false if the directory already has a schema without blocks.
func Downgrade(ctx context.Context, dir string, progress func(reached, end record.Revision)) (converted bool, err error) {
	if !Exists(dir) {
		return false, errNoDatabase
	}
	lock, err := lockDir(dir)
	if err != nil {
		return false, err
	}
	defer lock.Close()
	path, err := filepath.Abs(filepath.Join(dir, dbName))
	if err != nil {
		return false, err
	}
	if _, err := checkWAL(ctx, path); err != nil {
		return false, err
	}
	db, err := sql.Open("sqlite3", dsn(path, true))
	if err != nil {
		return false, sqlError("open", err)
	}
	defer func() { err = errors.Join(err, closeDB(db)) }()
	conn, err := db.Conn(ctx)
	if err != nil {
		return false, sqlError("open", err)
	}
	defer conn.Close()
	if version, err := readSchemaVersion(ctx, conn); err != nil || version < blockSchema {
		return false, err
	}
	if err := removeChecksum(ctx, conn); err != nil {
		return false, err
	}
	c := converter{conn: conn, dir: dir, progress: progress}
	if err := c.beginDowngrade(ctx); err != nil {
		return false, err
	}
	return true, c.finishDowngrade(ctx)
}

// beginDowngrade creates restoredTable unless it exists.
func (c converter) beginDowngrade(ctx context.Context) error {
	if begun, err := hasTable(ctx, c.conn, restoredTable); err != nil || begun {
		return err
	}
	if err := c.finishUpgrade(ctx); err != nil {
		return err
	}
	var size int64
	r := newRecordReader(ctx, c.conn, liveTables)
	err := r.each(1, maxRevision, func(e *entry) error {
		size += spaceOfRow(len(e.key) + e.size + len(e.leaderID))
		return nil
	})
	r.close()
	if err == nil {
		err = c.checkRoom(ctx, size)
	}
	if err != nil {
		return err
	}
	return transaction(c.conn, "begin to convert the file", func(tx *sql.Tx) error {
		if err := dropAll(tx, "table", "name GLOB '*_loading' OR name GLOB '"+discardPrefix+"*'"); err != nil {
			return err
		}
		_, err := tx.Exec("CREATE TABLE " + restoredTable + recordsV1)
		return err
	})
}

// spaceOfRow estimates the disk space of a schema 1 record with n bytes of strings, assuming neighbours of the same
// size. It follows SQLite's rule for splitting a row between its leaf page and overflow pages.
func spaceOfRow(n int) int64 {
	const numbers, cell, page, maxLocal = 48, 16, 4096, 4061
	n += numbers
	local := n
	if n > maxLocal {
		if local = minLocalSize + (n-minLocalSize)%overflowSize; local > maxLocal {
			local = minLocalSize
		}
	}
	return int64(page/(page/(local+cell)) + (n-local+overflowSize-1)/overflowSize*page)
}

func (c converter) finishDowngrade(ctx context.Context) error {
	return c.run(ctx, "SELECT max(last) FROM key_blocks", downgradeStep)
}

// downgradeStep moves the oldest revisions into restoredTable, and returns the last revision that it moved. If no
// revision is left, it switches the file to schema 1 and returns 0.
func downgradeStep(tx *sql.Tx) (record.Revision, error) {
	var moved rowPos
	if err := tx.QueryRow("SELECT coalesce(max(pos), 0) FROM " + restoredTable).Scan(&moved); err != nil {
		return 0, err
	}
	p, err := readPiece(context.Background(), tx, moved.revision()+1, maxRevision)
	if err != nil {
		return 0, err
	}
	if len(p.records) == 0 {
		return 0, removeBlocks(tx)
	}
	last := p.records[len(p.records)-1].Revision
	// Keep any block that also contains later records, because the next step needs it.
	const done = " WHERE id <= ?1 * 2 + 1 AND last <= ?1"
	for _, statement := range []string{
		"UPDATE meta SET key_block_count = key_block_count - (SELECT count(*) FROM key_blocks" + done + ")",
		"DELETE FROM key_blocks" + done,
		"DELETE FROM value_blocks" + done,
	} {
		if _, err := tx.Exec(statement, int64(lastOf(last))); err != nil {
			return 0, err
		}
	}
	for _, r := range p.records {
		if err := insertRow(tx, restoredTable, r); err != nil {
			return 0, err
		}
	}
	return last, nil
}

// insertRow stores r in a table of schema 1.
func insertRow(tx *sql.Tx, table string, r *record.Record) error {
	nanoseconds := func(t time.Time) sql.NullInt64 { return sql.NullInt64{Int64: t.UnixNano(), Valid: !t.IsZero()} }
	_, err := tx.Exec("INSERT INTO "+table+" VALUES (?, ?, coalesce(?, X''), ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, coalesce(?, X''))",
		int64(firstOf(r.Revision))+int64(r.Sub), int64(r.Epoch), r.Key, r.Created, r.Deleted,
		int64(r.CreateRevision), int64(r.PrevRevision), r.Version, r.Lease, r.DEK,
		nanoseconds(r.CreatedAt), nanoseconds(r.CompactedAt), nanoseconds(r.ReplicatedAt), r.LeaderID, r.Value)
	return err
}

// removeBlocks undoes addBlocks, once all records are in restoredTable. Earlier versions add the indexes that they need.
func removeBlocks(tx *sql.Tx) error {
	var missing int64
	if err := tx.QueryRow("SELECT key_block_count FROM meta").Scan(&missing); err != nil {
		return err
	}
	if missing != 0 {
		return fmt.Errorf("%w: %d blocks of keys are missing", ErrCorrupt, missing)
	}
	_, err := tx.Exec(`DROP TABLE key_blocks; DROP TABLE value_blocks; ALTER TABLE ` + restoredTable + ` RENAME TO records;
		ALTER TABLE meta DROP COLUMN key_block_count; ALTER TABLE meta DROP COLUMN slack; PRAGMA user_version = 1`)
	return err
}

// run calls step, in a new transaction each time, until it returns 0. selectEnd is a query for the position of the last
// record.
func (c converter) run(ctx context.Context, selectEnd string, step func(*sql.Tx) (record.Revision, error)) error {
	var (
		end     sql.NullInt64
		reached atomic.Int64
	)
	if err := c.conn.QueryRowContext(ctx, selectEnd).Scan(&end); err != nil {
		return sqlError("convert the file", err)
	}
	report := func() { c.progress(record.Revision(reached.Load()), rowPos(end.Int64).revision()) }
	report()
	defer reporting(report)()
	for ctx.Err() == nil {
		err := transaction(c.conn, "convert the file", func(tx *sql.Tx) error {
			rev, err := step(tx)
			reached.Store(int64(rev))
			return err
		})
		if err != nil || reached.Load() == 0 {
			return err
		}
	}
	return ctx.Err()
}

// checkRoom returns an ErrDisk unless the disk has room for a conversion after which the file has the given size.
func (c converter) checkRoom(ctx context.Context, size int64) error {
	var now int64
	err := c.conn.QueryRowContext(ctx, "SELECT page_size * page_count FROM pragma_page_size, pragma_page_count").Scan(&now)
	if err != nil {
		return sqlError("read the file's size", err)
	}
	return diskOf(c.dir).roomToConvert(now, size)
}

// roomToConvert returns an ErrDisk unless d has room for a conversion with the given initial and final file sizes.
func (d disk) roomToConvert(from, to int64) error {
	need := max(0, to-from) + min(convertRoom, 2*max(from, to))
	if d.size == 0 || d.free >= need {
		return nil
	}
	return fmt.Errorf("%w: converting the data directory needs %d MiB of free space, and its disk has %d MiB; "+
		"nothing was converted: make room or enlarge the disk", ErrDisk, need>>20+1, d.free>>20)
}

// dropAll drops the tables or indexes that a condition on sqlite_schema selects.
func dropAll(tx *sql.Tx, kind, condition string) error {
	var statements string
	err := tx.QueryRow(`SELECT coalesce(group_concat('DROP ' || type || ' "' || name || '"', ';'), '') FROM sqlite_schema
		WHERE type = ? AND (`+condition+`)`, kind).Scan(&statements)
	if err == nil && statements != "" {
		_, err = tx.Exec(statements)
	}
	return err
}
