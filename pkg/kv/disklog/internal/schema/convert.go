package schema

import (
	"context"
	"database/sql"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// Schemas 1 and 2 have one row per record, in the table records. This file converts such a database to blocks.
// netsyctl up to 0.10.0 could convert it back. If that downgrade was interrupted, Upgrade first finishes it.
//
// Both directions move the oldest records first, in transactions that delete the rows they copy. So the disk needs no
// room for two copies, and a crash loses nothing. The database has the current schema as long as it has blocks, so
// earlier versions refuse it. An unfinished conversion is recognized by its leftover table: records for an upgrade, and
// RestoredTable for a downgrade.

const (
	RestoredTable = "records_restored"
	// StepBytes limits the size of each transaction of a conversion.
	StepBytes = 8 << 20
	// convertRoom is the free space that a conversion needs for the WAL of such a transaction.
	convertRoom = 4 * StepBytes
	// reportEvery is the interval between the calls of Converter.Progress.
	reportEvery = 5 * time.Second
)

// Converter converts a database. It requires exclusive access.
type Converter struct {
	Conn      *sql.Conn
	FreeSpace func() (bytes int64, known bool)   // of the file's disk
	Progress  func(reached, end record.Revision) // called at the start, and then every few seconds
}

// Upgrade converts a database from the given schema to the current one, and finishes any interrupted conversion.
func (c Converter) Upgrade(ctx context.Context, version int) error {
	if version >= FirstWithBlocks && version < Version { // its blocks are valid as they are
		if err := sqlfile.Transaction(c.Conn, "convert the file", addJournal); err != nil {
			return err
		}
	}
	if version >= FirstWithBlocks {
		switch interrupted, err := sqlfile.HasTable(ctx, c.Conn, RestoredTable); {
		case err != nil:
			return err
		case !interrupted:
			return c.finishUpgrade(ctx)
		}
		if err := c.finishDowngrade(ctx); err != nil {
			return err
		}
	}
	if err := c.checkRoom(ctx); err != nil {
		return err
	}
	err := sqlfile.Transaction(c.Conn, "begin to convert the file", func(tx *sql.Tx) error {
		if err := dropIndexes(tx); err != nil { // the indexes would slow down the deletes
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
func (c Converter) finishUpgrade(ctx context.Context) error {
	if there, err := sqlfile.HasTable(ctx, c.Conn, "records"); err != nil || !there {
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
	if _, err := tx.Exec("DELETE FROM records WHERE pos <= ?", int64(kvbase.FirstOf(last.Revision))+int64(last.Sub)); err != nil {
		return 0, err
	}
	w, err := block.NewWriter(tx, block.Live)
	if err != nil {
		return 0, err
	}
	var added block.Counts
	if _, err := w.Append(tx, &added, recs); err != nil {
		return 0, err
	}
	_, err = tx.Exec("UPDATE meta SET key_block_count = key_block_count + ?", added.KeyBlocks)
	return last.Revision, err
}

// readRows returns the first records of the table records, about StepBytes of them.
func readRows(tx *sql.Tx) (recs []record.Record, _ error) {
	rows, err := tx.Query("SELECT * FROM records ORDER BY pos")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for size := 0; size < StepBytes && rows.Next(); {
		var (
			r     record.Record
			pos   kvbase.Pos
			times [3]sql.NullInt64
		)
		err := rows.Scan(&pos, &r.Epoch, &r.Key, &r.Created, &r.Deleted, &r.CreateRevision, &r.PrevRevision, &r.Version,
			&r.Lease, &r.DEK, &times[0], &times[1], &times[2], &r.LeaderID, (*sqlfile.Uncopied)(&r.Value))
		if err != nil {
			return nil, err
		}
		r.Revision, r.Sub = pos.Revision(), pos.Sub()
		for i, to := range []*time.Time{&r.CreatedAt, &r.CompactedAt, &r.ReplicatedAt} {
			if times[i].Valid {
				*to = time.Unix(0, times[i].Int64)
			}
		}
		if _, err := block.EntryOf(&r); err != nil { // no version of Netsy writes such a record
			return nil, fmt.Errorf("%w: %w", sqlfile.ErrCorrupt, err)
		}
		recs, size = append(recs, r), size+block.SpaceOf(&r)
	}
	return recs, rows.Err()
}

// finishDowngrade converts a file that has RestoredTable to schema 1.
func (c Converter) finishDowngrade(ctx context.Context) error {
	return c.run(ctx, "SELECT max(last) FROM key_blocks", downgradeStep)
}

// downgradeStep moves the oldest revisions into RestoredTable, and returns the last revision that it moved. If no
// revision is left, it switches the file to schema 1 and returns 0.
func downgradeStep(tx *sql.Tx) (record.Revision, error) {
	var moved kvbase.Pos
	if err := tx.QueryRow("SELECT coalesce(max(pos), 0) FROM " + RestoredTable).Scan(&moved); err != nil {
		return 0, err
	}
	p, err := block.ReadPiece(context.Background(), tx, moved.Revision()+1, kvbase.MaxRevision)
	if err != nil {
		return 0, err
	}
	if len(p.Records) == 0 {
		return 0, removeBlocks(tx)
	}
	last := p.Records[len(p.Records)-1].Revision
	// Keep any block that also contains later records, because the next step needs it.
	const done = " WHERE id <= ?1 * 2 + 1 AND last <= ?1"
	for _, statement := range []string{
		"UPDATE meta SET key_block_count = key_block_count - (SELECT count(*) FROM key_blocks" + done + ")",
		"DELETE FROM key_blocks" + done,
		"DELETE FROM value_blocks" + done,
	} {
		if _, err := tx.Exec(statement, int64(kvbase.LastOf(last))); err != nil {
			return 0, err
		}
	}
	for _, r := range p.Records {
		if err := InsertRow(tx, RestoredTable, r); err != nil {
			return 0, err
		}
	}
	return last, nil
}

// InsertRow stores r in a table of schema 1.
func InsertRow(tx *sql.Tx, table string, r *record.Record) error {
	nanoseconds := func(t time.Time) sql.NullInt64 { return sql.NullInt64{Int64: t.UnixNano(), Valid: !t.IsZero()} }
	_, err := tx.Exec("INSERT INTO "+table+" VALUES (?, ?, coalesce(?, X''), ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, coalesce(?, X''))",
		int64(kvbase.FirstOf(r.Revision))+int64(r.Sub), int64(r.Epoch), r.Key, r.Created, r.Deleted,
		int64(r.CreateRevision), int64(r.PrevRevision), r.Version, r.Lease, r.DEK,
		nanoseconds(r.CreatedAt), nanoseconds(r.CompactedAt), nanoseconds(r.ReplicatedAt), r.LeaderID, r.Value)
	return err
}

// removeBlocks undoes addBlocks, once all records are in RestoredTable. Earlier versions add the indexes that they need.
func removeBlocks(tx *sql.Tx) error {
	var missing int64
	if err := tx.QueryRow("SELECT key_block_count FROM meta").Scan(&missing); err != nil {
		return err
	}
	if missing != 0 {
		return fmt.Errorf("%w: %d blocks of keys are missing", sqlfile.ErrCorrupt, missing)
	}
	_, err := tx.Exec(`DROP TABLE key_blocks; DROP TABLE value_blocks; ALTER TABLE ` + RestoredTable + ` RENAME TO records;
		ALTER TABLE meta DROP COLUMN key_block_count; ALTER TABLE meta DROP COLUMN slack; PRAGMA user_version = 1`)
	return err
}

// run calls step, in a new transaction each time, until it returns 0. selectEnd is a query for the position of the last
// record.
func (c Converter) run(ctx context.Context, selectEnd string, step func(*sql.Tx) (record.Revision, error)) error {
	var (
		end     sql.NullInt64
		reached atomic.Int64
	)
	if err := c.Conn.QueryRowContext(ctx, selectEnd).Scan(&end); err != nil {
		return sqlfile.Wrap("convert the file", err)
	}
	report := func() { c.Progress(record.Revision(reached.Load()), kvbase.Pos(end.Int64).Revision()) }
	report()
	defer wait.Every(reportEvery, report)()
	for ctx.Err() == nil {
		err := sqlfile.Transaction(c.Conn, "convert the file", func(tx *sql.Tx) error {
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

// checkRoom returns an ErrDisk unless the disk has room for a conversion.
func (c Converter) checkRoom(ctx context.Context) error {
	var size int64
	err := c.Conn.QueryRowContext(ctx, "SELECT page_size * page_count FROM pragma_page_size, pragma_page_count").Scan(&size)
	if err != nil {
		return sqlfile.Wrap("read the file's size", err)
	}
	free, known := c.FreeSpace()
	if !known {
		return nil
	}
	return roomToConvert(free, size)
}

// roomToConvert returns an ErrDisk unless the free bytes suffice to convert a file of the given size.
func roomToConvert(free, size int64) error {
	need := min(convertRoom, 2*size)
	if free >= need {
		return nil
	}
	return fmt.Errorf("%w: converting the data directory needs %d MiB of free space, and its disk has %d MiB; "+
		"nothing was converted: make room or enlarge the disk", sqlfile.ErrDisk, need>>20+1, free>>20)
}

// dropIndexes drops the indexes of the table records.
func dropIndexes(tx *sql.Tx) error {
	var statements string
	err := tx.QueryRow(`SELECT coalesce(group_concat('DROP INDEX "' || name || '"', ';'), '') FROM sqlite_schema
		WHERE type = 'index' AND tbl_name = 'records'`).Scan(&statements)
	if err == nil && statements != "" {
		_, err = tx.Exec(statements)
	}
	return err
}
