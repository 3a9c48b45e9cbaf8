package mvcc

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"strings"
	"time"
)

const (
	dbName = "netsy.db"
	// applicationID ("NTSY") identifies a Netsy database to Open and to file(1).
	applicationID = 0x4e545359
)

// schemaVersion is the user_version of the files that this version writes. Schema 1 is schemaV1. Schema 2 has the same
// tables, but its records may include large deletions. Schema 3 has blocks in place of the table records.
// In schema 4 their values may be compressed.
const schemaVersion = 4

// blockSchema is the first schema with blocks.
const blockSchema = 3

// recordsV1 defines the table records of schema 1. Timestamps are Unix nanoseconds, or NULL if they are not set.
const recordsV1 = ` (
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
)`

// schemaV1 is the schema of the first release. meta has one row, with the state that must change atomically with the
// records.
const schemaV1 = `CREATE TABLE records` + recordsV1 + `;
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

// blockColumns defines a table of blocks.
const blockColumns = ` (
	id       INTEGER PRIMARY KEY,
	last     INTEGER NOT NULL,
	epoch    INTEGER NOT NULL,
	kinds    INTEGER NOT NULL,
	checksum INTEGER NOT NULL,
	data     BLOB    NOT NULL
)`

const busyMillis = "5000"

// vfs is SQLite's VFS for a database that only one process uses, which netsy.lock guarantees. It locks the file once,
// and keeps the locks and the WAL index in memory. BenchmarkAppend/11x1KiB uses 9% less CPU time than with a -shm file.
const vfs = "unix-excl"

// dsn returns the DSN for path. Durability depends on the writer's setting that syncs every commit. EXTRA equals FULL,
// except that without a WAL (leaveWAL) it also syncs the removal of the journal.
func dsn(path string, writer bool) string {
	if writer {
		return dsnWith(path, url.Values{"_synchronous": {"EXTRA"}, "_txlock": {"immediate"}, "_auto_vacuum": {"incremental"}})
	}
	return dsnWith(path, url.Values{"_txlock": {"deferred"}, "_query_only": {"true"}})
}

// dsnWith adds the settings that all connections share to q. The busy timeout only has to cover a reader that recovers
// the WAL: this process serializes its writers, and other processes are locked out.
//
// SQLite's per-connection mutex stays enabled, because the driver's finalizers run on another goroutine. Without the
// mutex they could corrupt memory, undetected by the race detector.
func dsnWith(path string, q url.Values) string {
	q.Set("vfs", vfs)
	q.Set("_busy_timeout", busyMillis)
	q.Set("_stmt_cache_size", "16") // preparing a statement takes longer than reading a block
	return (&url.URL{Scheme: "file", OmitHost: true, Path: path, RawQuery: q.Encode()}).String()
}

// closeDB closes db, and waits for the connections that sql.DB.Close leaves open: those in use, and those of cancelled
// transactions, which end in the background. The last connection deletes the WAL by its name, so it must be gone before
// another database can get that name.
func closeDB(db *sql.DB) error {
	err := db.Close()
	for db.Stats().OpenConnections > 0 {
		time.Sleep(time.Millisecond)
	}
	return err
}

// readSchemaVersion returns the file's schema version, or 0 for a new file. It fails if the file is not a Netsy
// database, or if its schema is newer than this version supports.
func readSchemaVersion(ctx context.Context, c *sql.Conn) (version int, err error) {
	var appID, tables int
	for query, to := range map[string]*int{
		"PRAGMA user_version": &version, "PRAGMA application_id": &appID, "SELECT count(*) FROM sqlite_schema": &tables,
	} {
		if err := c.QueryRowContext(ctx, query).Scan(to); err != nil {
			return 0, sqlError("read the file's header", err)
		}
	}
	switch {
	case version > schemaVersion:
		return 0, fmt.Errorf("%w: schema %d, this one knows up to %d; run that version, or move the data directory aside and keep it",
			ErrNewerSchema, version, schemaVersion)
	case tables == 0 && version == 0: // the file is new
	case version < 1 || tables == 0 || appID != applicationID:
		return 0, fmt.Errorf("%w: schema %d with %d tables and application id %#x is not Netsy's", ErrCorrupt, version, tables, appID)
	}
	return version, nil
}

// createSchema creates the current schema in a new file, using the same statements as an upgrade.
func createSchema(c *sql.Conn) error {
	return transaction(c, "create the tables", func(tx *sql.Tx) error {
		if _, err := tx.Exec(fmt.Sprintf("%s DROP TABLE records; PRAGMA application_id = %d", schemaV1, applicationID)); err != nil {
			return err
		}
		return addBlocks(tx)
	})
}

// addBlocks adds the columns and tables that are new in schema 3.
func addBlocks(tx *sql.Tx) error {
	_, err := tx.Exec(`ALTER TABLE meta ADD COLUMN key_block_count INTEGER NOT NULL DEFAULT 0;
		ALTER TABLE meta ADD COLUMN slack INTEGER NOT NULL DEFAULT 0`)
	if err == nil {
		err = setSchemaVersion(tx)
	}
	if err != nil {
		return err
	}
	return liveTables.create(tx)
}

// setSchemaVersion makes earlier versions refuse the file.
func setSchemaVersion(tx *sql.Tx) error {
	_, err := tx.Exec(fmt.Sprint("PRAGMA user_version = ", schemaVersion))
	return err
}

// create creates the tables and their indexes. Each index gets a unique name, because indexes can't be renamed along
// with their table. No query refers to an index by name.
func (t tables) create(c execer) error {
	n, err := unusedNumber(c)
	if err != nil {
		return err
	}
	_, err = c.ExecContext(context.Background(), strings.Join([]string{
		"CREATE TABLE " + t.keys.name + blockColumns,
		"CREATE TABLE " + t.values.name + blockColumns,
		fmt.Sprintf("CREATE INDEX epoch_starts_%d ON %s (id)%s", n, t.keys.name, epochStarts.where()),
		fmt.Sprintf("CREATE INDEX leases_%d ON %s (id)%s", n, t.keys.name, leaseRecords.where()),
	}, ";"))
	return err
}

func hasTable(ctx context.Context, q querier, name string) (there bool, err error) {
	err = q.QueryRowContext(ctx, "SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name = ?", name).Scan(&there)
	if err != nil {
		return false, sqlError("read the schema", err)
	}
	return there, nil
}

// transaction runs fn in a transaction of a file that isn't open as a Store yet.
func transaction(c *sql.Conn, op string, fn func(*sql.Tx) error) error {
	tx, err := c.BeginTx(context.Background(), nil)
	if err == nil {
		defer tx.Rollback() // no effect after Commit
		if err = fn(tx); err == nil {
			err = tx.Commit()
		}
	}
	if err != nil && isSQL(err) {
		return sqlError(op, err)
	}
	return err
}

// execer is a connection or a transaction.
type execer interface {
	querier
	ExecContext(context.Context, string, ...any) (sql.Result, error)
}
