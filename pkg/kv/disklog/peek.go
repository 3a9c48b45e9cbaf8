package disklog

import (
	"context"
	"database/sql"
	"net/url"
	"os"
	"path/filepath"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/record"
)

// Peeked is the cluster information stored in a data directory.
type Peeked struct {
	ClusterID, NodeID string // the directory's owner
	Incarnation       string

	Used     bool   // its node has promised an epoch, or has loaded the object log
	Promised bool   // its node has promised an epoch
	Lineage  []byte // as Log.Lineage returns it

	Tail record.Revision // the last stored revision, or 0 if only Open could tell, as in an earlier layout
}

// Peek reads a data directory that no process has open. Unlike Open it converts nothing and doesn't count a start, so a
// node that is then refused leaves its database unchanged. It returns the zero value if there is no database.
func Peek(ctx context.Context, dir string) (p Peeked, err error) {
	path, err := filepath.Abs(filepath.Join(dir, dbName))
	if err != nil || !Exists(dir) {
		return p, err
	}
	lock, err := lockDir(dir)
	if err != nil {
		return p, err
	}
	defer lock.Close()
	err = peek(ctx, path, func(tx *sql.Tx) (err error) {
		if _, err := verifyMeta(ctx, tx); err != nil {
			return err
		}
		row := tx.QueryRowContext(ctx, "SELECT cluster_id, node_id, incarnation, promised > 0, promised > 0 OR logged_revision > 0 FROM meta")
		if err = row.Scan(&p.ClusterID, &p.NodeID, &p.Incarnation, &p.Promised, &p.Used); err == nil {
			p.Lineage, err = readLineage(ctx, tx)
		}
		if d, unknown := readDurable(ctx, tx); unknown == nil {
			p.Tail = d.tail.Revision
		}
		if r, unknown := readJournal(ctx, tx, path); unknown == nil {
			p.Tail, p.Used = max(p.Tail, r.Tail().Revision), p.Used || r.logged.pos.Revision > 0
		}
		return err
	})
	if err != nil {
		return Peeked{}, err
	}
	return p, nil
}

// peek runs fn on the database at path, and changes neither the database nor its WAL.
func peek(ctx context.Context, path string, fn func(*sql.Tx) error) error {
	const op = "inspect the data directory"
	q := url.Values{"mode": {"ro"}}
	if _, err := os.Stat(path + "-journal"); err == nil {
		// A crash during a load has left half a transaction in the file, which can't be read until SQLite rolls it back.
		q = url.Values{"mode": {"rw"}, "_synchronous": {"EXTRA"}}
	} else if _, err := os.Stat(path + "-wal"); err != nil {
		q.Set("immutable", "1") // otherwise SQLite would create a WAL
	}
	defer os.Remove(path + "-shm") // a read-only connection keeps the WAL index in this file, which Open never uses
	db, err := sql.Open("sqlite3", sqlfile.DSNWith(path, q))
	if err != nil {
		return sqlfile.Wrap(op, err)
	}
	defer sqlfile.CloseDB(db)
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return sqlfile.Wrap(op, err)
	}
	defer tx.Rollback()
	if err := fn(tx); err != nil {
		return sqlfile.Wrap(op, err)
	}
	return nil
}
