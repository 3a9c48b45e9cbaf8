package mvcc

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"

	"github.com/netsy-io/netsy/internal/kv/mvcc/schema"
	"github.com/netsy-io/netsy/internal/kv/mvcc/sqlfile"
	"github.com/netsy-io/netsy/pkg/record"
)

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
	db, err := sql.Open("sqlite3", sqlfile.DSN(path, true))
	if err != nil {
		return false, sqlfile.Wrap("open", err)
	}
	defer func() { err = errors.Join(err, sqlfile.CloseDB(db)) }()
	conn, err := db.Conn(ctx)
	if err != nil {
		return false, sqlfile.Wrap("open", err)
	}
	defer conn.Close()
	if version, err := schema.ReadVersion(ctx, conn); err != nil || version < schema.FirstWithBlocks {
		return false, err
	}
	if err := removeChecksum(ctx, conn); err != nil {
		return false, err
	}
	c := newConverter(conn, dir, progress)
	if err := c.BeginDowngrade(ctx); err != nil {
		return false, err
	}
	return true, c.FinishDowngrade(ctx)
}

func newConverter(conn *sql.Conn, dir string, progress func(reached, end record.Revision)) schema.Converter {
	freeSpace := func() (bytes int64, known bool) {
		d := diskOf(dir)
		return d.free, d.size > 0
	}
	return schema.Converter{Conn: conn, FreeSpace: freeSpace, Progress: progress}
}
