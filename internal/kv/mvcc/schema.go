package mvcc

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"slices"
	"strings"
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

// dsn opens path with the settings that durability rests on: a commit returns after it is synced. EXTRA is
// FULL but for the time without a WAL (leaveWAL), when the journal's removal must be synced too.
func dsn(path string, writer bool) string {
	if writer {
		return dsnWith(path, url.Values{"_synchronous": {"EXTRA"}, "_txlock": {"immediate"}, "_auto_vacuum": {"incremental"}})
	}
	return dsnWith(path, url.Values{"_txlock": {"deferred"}, "_query_only": {"true"}})
}

// dsnWith adds to q what all connections have. busyMillis covers a reader that recovers the WAL; writers of this
// process never meet, other processes are locked out. SQLite keeps its lock on each connection: the driver's
// finalizers run on a goroutine of their own, and without it a second user corrupts memory unseen by the race detector.
func dsnWith(path string, q url.Values) string {
	q.Set("vfs", vfs)
	q.Set("_busy_timeout", busyMillis)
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

// execer is a connection, in whatever transaction it is.
type execer interface {
	querier
	ExecContext(context.Context, string, ...any) (sql.Result, error)
}
