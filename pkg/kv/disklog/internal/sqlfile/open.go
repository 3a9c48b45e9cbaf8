// Package sqlfile opens a node's SQLite file, runs statements on it, and classifies SQLite's errors. It is the layer below
// the packages block, schema and mvcc.
package sqlfile

import (
	"database/sql"
	"net/url"
	"time"
)

// BusyMillis is the busy timeout of every connection.
const BusyMillis = "5000"

// vfs is SQLite's VFS for a database that only one process uses, which netsy.lock guarantees. It locks the file once,
// and keeps the locks and the WAL index in memory. BenchmarkAppend/11x1KiB uses 9% less CPU time than with a -shm file.
const vfs = "unix-excl"

// DSN returns the DSN for path. Durability depends on the writer's setting that syncs every commit. EXTRA equals FULL,
// except that without a WAL (leaveWAL) it also syncs the removal of the journal.
func DSN(path string, writer bool) string {
	if writer {
		return DSNWith(path, url.Values{"_synchronous": {"EXTRA"}, "_txlock": {"immediate"}, "_auto_vacuum": {"incremental"}})
	}
	return DSNWith(path, url.Values{"_txlock": {"deferred"}, "_query_only": {"true"}})
}

// DSNWith adds the settings that all connections share to q. The busy timeout only has to cover a reader that recovers
// the WAL: this process serializes its writers, and other processes are locked out.
//
// SQLite's per-connection mutex stays enabled, because the driver's finalizers run on another goroutine. Without the
// mutex they could corrupt memory, undetected by the race detector.
func DSNWith(path string, q url.Values) string {
	q.Set("vfs", vfs)
	q.Set("_busy_timeout", BusyMillis)
	q.Set("_stmt_cache_size", "16") // preparing a statement takes longer than reading a block
	return (&url.URL{Scheme: "file", OmitHost: true, Path: path, RawQuery: q.Encode()}).String()
}

// CloseDB closes db, and waits for the connections that sql.DB.Close leaves open: those in use, and those of cancelled
// transactions, which end in the background. The last connection deletes the WAL by its name, so it must be gone before
// another database can get that name.
func CloseDB(db *sql.DB) error {
	err := db.Close()
	for db.Stats().OpenConnections > 0 {
		time.Sleep(time.Millisecond)
	}
	return err
}
