package disklog

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"os"

	"github.com/mattn/go-sqlite3"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
)

// setJournal sets the file's journal mode. SQLite signals a refusal by returning the old mode.
func setJournal(c *sql.Conn, mode string) error {
	var got string
	if err := c.QueryRowContext(context.Background(), "PRAGMA journal_mode = "+mode).Scan(&got); err != nil {
		return sqlfile.Wrap("set the journal mode to "+mode, err)
	}
	if got != mode {
		return fmt.Errorf("%w: the journal mode stays %s, and must be %s", ErrDisk, got, mode)
	}
	return nil
}

// leaveWAL switches the file to a rollback journal until resumeWAL. New pages are then written once instead of twice,
// but readers and writers block each other. SQLite refuses the switch while another connection, such as the purger's,
// has the file open. The log then keeps using the WAL.
func (db *database) leaveWAL() error {
	if err := db.lockWriter(); err != nil {
		return err
	}
	defer db.unlockWriter()
	held, err := db.holdReaders()
	if err != nil {
		return err
	}
	defer held.discard()
	if err := held.disconnect(); err != nil {
		return err
	}
	db.wal.Store(nil)
	switch err := setJournal(db.writer.conn, "delete"); {
	case commitRefused(err):
		db.noteWAL()
		return nil
	case err != nil: // the journal mode is now unknown
		return db.poison(err)
	}
	db.withoutWAL.Store(true)
	return nil
}

// resumeWAL switches the file back to WAL mode after leaveWAL. If the switch fails, it poisons the log, and the next
// Open retries the switch.
func (db *database) resumeWAL() error {
	if !db.withoutWAL.Load() || db.writable() != nil {
		return nil
	}
	if err := db.lockWriter(); err != nil {
		return db.poison(err)
	}
	defer db.unlockWriter()
	if err := setJournal(db.writer.conn, "wal"); err != nil {
		return db.poison(err)
	}
	db.withoutWAL.Store(false)
	if _, err := db.writer.stored(); err != nil { // the first read creates the WAL file
		return sqlfile.Wrap("read the stored state", err)
	}
	db.noteWAL()
	return makeWALRoom(db.file.Name() + "-wal")
}

// heldReaders holds all history connections, so that readers queue in the connection pool until they are released.
// SQLite's busy handler only polls, so a writer that rarely pauses would starve them.
type heldReaders []*sql.Conn

func (db *database) holdReaders() (held heldReaders, err error) {
	db.collecting <- struct{}{}
	defer func() { <-db.collecting }()
	for range readers {
		c, err := db.readDB.Conn(context.Background())
		if err != nil {
			held.release()
			return nil, sqlfile.Wrap("wait for readers", err)
		}
		held = append(held, c)
	}
	return held, nil
}

func (h heldReaders) release() {
	for _, c := range h {
		c.Close() // fails only if it was closed before
	}
}

// disconnect closes the SQLite connections without returning them to the pool. The caller must then call discard.
func (h heldReaders) disconnect() error {
	for _, c := range h {
		if err := c.Raw(func(c any) error { return c.(*sqlite3.SQLiteConn).Close() }); err != nil {
			return sqlfile.Wrap("close a reader", err)
		}
	}
	return nil
}

// discard is like release, but makes the pool replace the connections.
func (h heldReaders) discard() {
	for _, c := range h {
		c.Raw(func(any) error { return driver.ErrBadConn }) // the result is ignored, because Raw just passes ErrBadConn through
	}
}

// checkpoint copies the WAL into the database. It uses a separate connection and doesn't take the writer's mutex, so
// writes continue. Concurrent reads and writes may leave some frames for the next checkpoint.
func (db *database) checkpoint(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := db.writable(); err != nil {
		return err
	}
	if db.withoutWAL.Load() {
		return nil
	}
	var busy, frames, moved int
	err := db.writeDB.QueryRowContext(context.WithoutCancel(ctx), "PRAGMA wal_checkpoint(PASSIVE)").Scan(&busy, &frames, &moved)
	switch {
	case err == nil:
		return nil
	case commitRefused(err):
		return sqlfile.Wrap("checkpoint", err)
	}
	return db.poison(sqlfile.Wrap("checkpoint", err)) // after a failed fsync, even a successful retry doesn't prove durability
}

// walRoom is the preallocated size of the WAL: the 1,000 pages after which SQLite checkpoints and reuses it, plus room
// for a large batch.
const walRoom = 32 + 1280*(24+4096)

// makeWALRoom pads the WAL at path with zeros. SQLite never truncates it, so later commits overwrite existing blocks.
// SQLite treats zeros as the end of the WAL, because their salts don't match
// (https://www.sqlite.org/fileformat2.html#walformat).
//
// It must not run concurrently with writes. If the disk lacks the space, the WAL is left unchanged.
func makeWALRoom(path string) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err == nil {
		var st os.FileInfo
		if st, err = f.Stat(); err == nil {
			err = fsutil.Lengthen(f, st.Size(), walRoom)
		}
		if closeErr := f.Close(); !fsutil.IsFull(closeErr) { // some file systems report a full disk only on close
			err = errors.Join(err, closeErr)
		}
	}
	if err != nil {
		return fmt.Errorf("%w: make room in SQLite's log: %w", ErrDisk, err)
	}
	return nil
}
