package mvcc

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"
)

const (
	dbName = "netsy.db"
	// applicationID marks the file as Netsy's ("NTSY"), for file(1) and for us.
	applicationID = 0x4e545359
)

// migrations[i] brings a file from user_version i to i+1, in one transaction.
// They are never edited once released.
var migrations = []string{schemaV1}

// schemaV1. records: pos is revision<<20 | sub. The value comes last, so that a scan
// which filters by key doesn't read a large value's overflow pages. Timestamps are Unix
// nanoseconds, NULL when unset. meta: one row, what must change together with the records.
// Indexes come apart, see indexes.
const schemaV1 = `
CREATE TABLE records (
	pos             INTEGER PRIMARY KEY,
	epoch           INTEGER NOT NULL,
	key             BLOB    NOT NULL,
	created         INTEGER NOT NULL,
	deleted         INTEGER NOT NULL,
	create_revision INTEGER NOT NULL,
	prev_revision   INTEGER NOT NULL,
	version         INTEGER NOT NULL,
	lease           INTEGER NOT NULL,
	dek             INTEGER NOT NULL,
	created_at      INTEGER,
	compacted_at    INTEGER,
	replicated_at   INTEGER,
	leader_id       TEXT    NOT NULL,
	value           BLOB    NOT NULL
);
CREATE TABLE meta (
	id              INTEGER PRIMARY KEY CHECK (id = 1),
	cluster_id      TEXT    NOT NULL,
	node_id         TEXT    NOT NULL,
	incarnation     TEXT    NOT NULL,
	start_count     INTEGER NOT NULL,
	promised        INTEGER NOT NULL DEFAULT 0,
	served          INTEGER NOT NULL DEFAULT 0,
	compact_revision INTEGER NOT NULL DEFAULT 0,
	purged_revision INTEGER NOT NULL DEFAULT 0,
	logged_first    INTEGER NOT NULL DEFAULT 0,
	logged_epoch    INTEGER NOT NULL DEFAULT 0,
	logged_revision INTEGER NOT NULL DEFAULT 0
);
`

const (
	// isEpochStart selects the records of record.EpochStartKey, and isLaterPut the puts behind the first records
	// of their revision. Queries that say it in these words go by the index.
	isEpochStart = "key = X'5F6E657473792F65706F6368'"
	isLaterPut   = "pos & " + maxSubText + " > " + firstsText + " AND deleted = 0"
	// firstsText, as many as a transaction has operations by default: of these it costs less to read all than to have an index.
	firstsText = "128"
	// isLease selects record.LeasesKey and the keys of leases.
	isLease = "key >= X'5F6E657473792F6C6561736573' AND key < X'5F6E657473792F6C656173657330'"
)

// indexes of the records, each of few of them. None has all keys: keys come in no order, so each
// write would change one more page of the file than there are records in it. What is asked
// of the history goes by position, or from one record to the one before it.
var indexes = []index{
	{"epoch_starts", "(pos) WHERE " + isEpochStart},
	{"later_keys", "(key) WHERE " + isLaterPut}, // a third of the cost of deleting many keys, if it had tombstones
	{"leases", "(pos) WHERE " + isLease},
	{"deletions", "(pos) WHERE " + isDeletion},
}

type index struct{ name, what string }

// made reports whether an index made by the statement sql is this one.
func (i index) made(sql string) bool { return strings.HasSuffix(sql, " "+i.what) }

const busyMillis = "5000"

// vfs is SQLite's for a file that one process alone uses, as netsy.lock guarantees: it locks the file once, and keeps the
// locks and the index of the log in memory. BenchmarkAppend/11x1KiB takes 9 % less processor time than with a -shm file.
const vfs = "unix-excl"

// dsn opens path with the settings that durability rests on: a commit returns after
// the WAL is synced. busyMillis covers a reader that recovers the WAL; writers of
// this process never meet (one connection), other processes are locked out.
func dsn(path string, writer bool) string {
	q := url.Values{
		"vfs": {vfs}, "_busy_timeout": {busyMillis}, "_synchronous": {"FULL"}, "_journal_mode": {"WAL"}, "_txlock": {"immediate"},
		"_auto_vacuum": {"incremental"},
	}
	if !writer {
		q = url.Values{"vfs": {vfs}, "_busy_timeout": {busyMillis}, "_txlock": {"deferred"}, "_query_only": {"true"}}
	}
	return (&url.URL{Scheme: "file", OmitHost: true, Path: path, RawQuery: q.Encode()}).String()
}

// migrate checks that the file is ours and whole, and brings it to the present schema. It returns the
// one that it had.
func migrate(ctx context.Context, c *sql.Conn, path string) (version int, err error) {
	var appID, tables int
	for query, to := range map[string]*int{
		"PRAGMA user_version": &version, "PRAGMA application_id": &appID, "SELECT count(*) FROM sqlite_schema": &tables,
	} {
		if err := c.QueryRowContext(ctx, query).Scan(to); err != nil {
			return 0, sqlError("read the file's header", err)
		}
	}
	switch {
	case version > deletionsSchema:
		return 0, fmt.Errorf("%w: schema %d, this one knows up to %d; run that version or start with an empty data directory",
			ErrNewerSchema, version, deletionsSchema)
	case tables == 0 && version == 0: // new
	case version < 1 || tables == 0 || appID != applicationID:
		return 0, fmt.Errorf("%w: schema %d with %d tables and application id %#x is not Netsy's", ErrCorrupt, version, tables, appID)
	default:
		if err := checkFile(ctx, c, path); err != nil {
			return 0, err
		}
	}
	for v := version; v < len(migrations); v++ {
		if err := migrateStep(ctx, c, v); err != nil {
			return 0, err
		}
	}
	return version, nil
}

func migrateStep(ctx context.Context, c *sql.Conn, from int) error {
	tx, err := c.BeginTx(ctx, nil)
	if err != nil {
		return sqlError("begin migration", err)
	}
	defer tx.Rollback() // no effect after Commit
	stmts := fmt.Sprintf("%s; PRAGMA user_version = %d; PRAGMA application_id = %d", migrations[from], from+1, applicationID)
	if _, err := tx.ExecContext(ctx, stmts); err != nil {
		return sqlError(fmt.Sprintf("migrate to schema %d", from+1), err)
	}
	if err := tx.Commit(); err != nil {
		return sqlError(fmt.Sprintf("commit schema %d", from+1), err)
	}
	return nil
}

// addIndexes makes those that a table of records doesn't have, whose indexes are present.
// Each has a name of its own: an index can't be renamed, and no query names one.
func addIndexes(ctx context.Context, c execer, table string, present ...string) error {
	for _, index := range indexes {
		if slices.ContainsFunc(present, index.made) {
			continue
		}
		n, err := unusedNumber(c)
		if err != nil {
			return err
		}
		if _, err := c.ExecContext(ctx, fmt.Sprintf("CREATE INDEX %s_%d ON %s %s", index.name, n, table, index.what)); err != nil {
			return err
		}
	}
	return nil
}

// fixIndexes makes the indexes that aren't there, and drops those that only former versions need.
// They make them again, or read the file without, slowly.
func fixIndexes(ctx context.Context, c execer) error {
	rows, err := c.QueryContext(ctx, "SELECT name, sql FROM sqlite_schema WHERE type = 'index' AND tbl_name = 'records'")
	if err != nil {
		return err
	}
	defer rows.Close()
	var present, former []string
	for rows.Next() {
		var name, sql string
		if err := rows.Scan(&name, &sql); err != nil {
			return err
		}
		if present = append(present, sql); !slices.ContainsFunc(indexes, func(i index) bool { return i.made(sql) }) {
			former = append(former, name)
		}
	}
	if err := rows.Err(); err != nil {
		return err
	}
	for _, name := range former {
		if _, err := c.ExecContext(ctx, "DROP INDEX "+name); err != nil {
			return err
		}
	}
	return addIndexes(ctx, c, "records", present...)
}

// selectKeyAt is SQL for the position of a key's record in the revision that begins at the
// position first, the last one if it has several there; 0: it has none. It looks through the first records of the
// revision, and finds the others by their index: there may be a million. That has
// puts only: no record names a tombstone as the one before it, as what follows one creates the key.
func selectKeyAt(key, first string) string {
	at := `key = ` + key + ` AND pos BETWEEN ` + first + ` AND ` + first + ` + `
	return `coalesce((SELECT max(pos) FROM records WHERE ` + isLaterPut + ` AND ` + at + maxSubText + `),
		(SELECT max(pos) FROM records NOT INDEXED WHERE deleted = 0 AND ` + at + firstsText + `), 0)`
}

// stagingPragmas: checkpoints come where the load wants them; what is staged is sorted by key, to
// check it, in this much memory (KiB) before it goes to a file.
const stagingPragmas = "PRAGMA wal_autocheckpoint = 0; PRAGMA cache_size = -65536"

// stagingDSN opens path for a load. See staging.
func stagingDSN(path string) string {
	q := url.Values{"vfs": {vfs}, "_busy_timeout": {busyMillis}, "_synchronous": {"NORMAL"}, "_txlock": {"immediate"}}
	return (&url.URL{Scheme: "file", OmitHost: true, Path: path, RawQuery: q.Encode()}).String()
}

// copySchema makes table to with the columns of from, whatever migrations made them.
func copySchema(c execer, from, to string) error {
	var made string
	err := c.QueryRowContext(context.Background(), "SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?", from).Scan(&made)
	if err != nil {
		return err
	}
	_, err = c.ExecContext(context.Background(), "CREATE TABLE "+to+" "+made[strings.IndexByte(made, '('):])
	return err
}

// walRoom is how long SQLite's log is made in advance: 1,000 pages, after which it is moved
// into the file and used again from its beginning, and a large batch beyond them.
const walRoom = 32 + 1280*(24+4096)

// makeWALRoom lengthens the log at path with zeros. SQLite never shortens it, so from then on commits
// overwrite. The sync of a file that grows must write its new size and where its blocks are
// too: it takes up to twice as long. Zeros are the end of the log, or an empty one
// (https://www.sqlite.org/fileformat2.html#walformat): their salts don't match.
//
// Nobody may write to the log meanwhile. A disk without so much room is left as it was.
func makeWALRoom(path string) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err == nil {
		var st os.FileInfo
		if st, err = f.Stat(); err == nil {
			err = lengthen(f, st.Size(), walRoom)
		}
		if closeErr := f.Close(); !isFull(closeErr) { // some file systems say it only now
			err = errors.Join(err, closeErr)
		}
	}
	if err != nil {
		return fmt.Errorf("%w: make room in SQLite's log: %w", ErrDisk, err)
	}
	return nil
}

// zerosAtOnce: Linux may cache a file in pieces as large as the writes that made it (large folios), and ext4
// goes through all blocks of a piece for each write into it. After one write of 5 MB a commit took a third more processor time.
const zerosAtOnce = 32 << 10

// lengthen appends zeros to a file of from bytes until it has to; all of them or, if the disk is full, none.
func lengthen(f lengthened, from, to int64) error {
	zeros := make([]byte, zerosAtOnce)
	for at := from; at < to; {
		n, err := f.WriteAt(zeros[:min(zerosAtOnce-at%zerosAtOnce, to-at)], at)
		if isFull(err) {
			return f.Truncate(from)
		}
		if err != nil {
			return err
		}
		at += int64(n)
	}
	return nil
}

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

type lengthened interface {
	io.WriterAt
	Truncate(size int64) error
}

// execer is a connection, in whatever transaction it is.
type execer interface {
	querier
	ExecContext(context.Context, string, ...any) (sql.Result, error)
}
