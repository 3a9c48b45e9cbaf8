package mvcc

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/mattn/go-sqlite3"
)

// setJournal sets the file's journal mode. SQLite may refuse by answering with the one that stays.
func setJournal(c *sql.Conn, mode string) error {
	var got string
	if err := c.QueryRowContext(context.Background(), "PRAGMA journal_mode = "+mode).Scan(&got); err != nil {
		return sqlError("set the journal mode to "+mode, err)
	}
	if got != mode {
		return fmt.Errorf("%w: the journal mode stays %s, and must be %s", ErrDisk, got, mode)
	}
	return nil
}

// leaveWAL gives the file a rollback journal until resumeWAL. New pages are then written once, not twice, but readers
// and writers exclude each other. SQLite refuses while another connection has the file open, as the purger's may: then
// the WAL stays.
func (s *Store) leaveWAL() error {
	if err := s.lockWriter(); err != nil {
		return err
	}
	defer s.unlockWriter()
	held, err := s.holdReaders()
	if err != nil {
		return err
	}
	defer held.discard()
	if err := held.disconnect(); err != nil {
		return err
	}
	switch err := setJournal(s.writer.conn, "delete"); {
	case commitRefused(err):
		return nil
	case err != nil: // which journal the file has is not known
		return s.poison(err)
	}
	s.withoutWAL.Store(true)
	return nil
}

// resumeWAL undoes leaveWAL. If it can't, the store is poisoned: Open will try again.
func (s *Store) resumeWAL() error {
	if !s.withoutWAL.Load() || s.writable() != nil {
		return nil
	}
	if err := s.lockWriter(); err != nil {
		return s.poison(err)
	}
	defer s.unlockWriter()
	if err := setJournal(s.writer.conn, "wal"); err != nil {
		return s.poison(err)
	}
	s.withoutWAL.Store(false)
	if _, err := s.writer.stored(); err != nil { // the first read makes the WAL's file
		return sqlError("read the stored state", err)
	}
	return makeWALRoom(s.file.Name() + "-wal")
}

// heldReaders are all connections that read the history: who wants one waits for them, and gets one when they are
// released. SQLite's own waiting is by trying again, which a writer that hardly pauses would defeat.
type heldReaders []*sql.Conn

func (s *Store) holdReaders() (held heldReaders, err error) {
	for range readers {
		c, err := s.readDB.Conn(context.Background())
		if err != nil {
			held.release()
			return nil, sqlError("wait for readers", err)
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

// disconnect has them let go of the file while they are still held. They must be discarded afterwards.
func (h heldReaders) disconnect() error {
	for _, c := range h {
		if err := c.Raw(func(c any) error { return c.(*sqlite3.SQLiteConn).Close() }); err != nil {
			return sqlError("close a reader", err)
		}
	}
	return nil
}

// discard is release, but new connections take their place.
func (h heldReaders) discard() {
	for _, c := range h {
		c.Raw(func(any) error { return driver.ErrBadConn }) // which it returns
	}
}

// checkpoint moves the WAL into the file on a connection of its own, without the
// writer's mutex: writes go on. Readers, and writes meanwhile, may keep some of it from
// moving; that comes with the next.
func (s *Store) checkpoint(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := s.writable(); err != nil {
		return err
	}
	if s.withoutWAL.Load() {
		return nil
	}
	var busy, frames, moved int
	err := s.writeDB.QueryRowContext(context.WithoutCancel(ctx), "PRAGMA wal_checkpoint(PASSIVE)").Scan(&busy, &frames, &moved)
	switch {
	case err == nil:
		return nil
	case commitRefused(err):
		return sqlError("checkpoint", err)
	}
	return s.poison(sqlError("checkpoint", err)) // a later sync that succeeds proves nothing about this one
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
