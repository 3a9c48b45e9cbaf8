package mvcc

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/mattn/go-sqlite3"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/journal"
	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/record"
)

// durable is the metadata that is stored atomically with the records, plus the tail, which is derived from them. The
// store keeps the last committed value in memory, with the journal's tail. A transaction modifies a copy, which is installed after the commit.
type durable struct {
	promised, served record.Epoch
	tail             record.Pos
	compact          record.Revision // reads below this revision are refused
	purged           record.Revision // superseded records at or below this revision have been deleted from the file
	logged           loggedPos
	block.Counts

	ownerSum   int64 // checksum of cluster id, node id, incarnation and start count
	lineageSum int64 // checksum of the table lineage
	changes    int64 // counts the commits that did more than raise the tail
}

// loggedPos is the newest position known to be in the object log, and the first
// revision of the chunk that holds it.
type loggedPos struct {
	first record.Revision
	pos   record.Pos
}

// writer owns the connection that modifies the file. A caller's context never interrupts a transaction, because an
// interrupted commit has an unknown outcome. The prepared statements bypass database/sql, and may only be used with mu
// held.
type writer struct {
	mu            sync.Mutex  // one transaction at a time
	held          heldReaders // see lockWriter
	conn          *sql.Conn
	blocks        *block.Writer // nil unless the last transaction was an append that succeeded
	newSalt       *journal.Salt // set if the open transaction has called setSalt
	begin, commit driver.Stmt
	meta          driver.Stmt // selectDurable
	update        driver.Stmt // updateDurable
	size          driver.Stmt // selectSize
}

// opAppend names the transactions that only append: folds, and the batches that the journal doesn't take.
const opAppend = "append"

// A transaction receives a copy of the durable state to modify, and must not modify the store in any other way.
type transaction func(w *writer, next *durable) error

// write runs fn in one SQLite transaction, which first folds in the journal's records. It installs the modified state
// once the transaction is durable. Appends wait meanwhile. After an error, either nothing has changed on disk or in
// memory, or the store is poisoned.
func (s *Store) write(op string, fn transaction) error {
	s.tailMu.Lock()
	defer s.tailMu.Unlock()
	return s.writeLocked(op, fn)
}

// writeLocked is like write, for a caller that holds tailMu. It begins the journal if that refuses frames for lack of a salt.
func (s *Store) writeLocked(op string, fn transaction) error {
	return s.writeBesideAppends(op, func(w *writer, next *durable) error {
		if err := fn(w, next); err != nil || s.journal.Begun() {
			return err
		}
		return w.setSalt(s.journal.NewSalt())
	})
}

// writeBesideAppends is like write, but the journal takes appends meanwhile. So fn must not change the tail or a promise.
func (s *Store) writeBesideAppends(op string, fn transaction) error {
	return s.runTransaction(op, foldJournal, fn)
}

// writeWithoutFold is like write, but leaves the journal's records where they are. So fn sees the tail of SQLite, and must
// not touch the history.
func (s *Store) writeWithoutFold(op string, fn transaction) error {
	s.tailMu.Lock()
	defer s.tailMu.Unlock()
	return s.runTransaction(op, leaveJournal, fn)
}

// folding says whether a transaction begins with a fold.
type folding bool

const foldJournal, leaveJournal folding = true, false

func (s *Store) runTransaction(op string, fold folding, fn transaction) (err error) {
	if err := s.mayWrite(op); err != nil {
		return err
	}
	if err := s.lockWriter(); err != nil {
		return err
	}
	defer s.unlockWriter()
	w := s.writer
	defer func() {
		w.newSalt = nil
		if err != nil || op != opAppend {
			w.blocks = nil
		}
	}()
	start, folded := time.Now(), s.unfolded.Load()
	if fold == leaveJournal {
		folded = &unfolded{Recent: block.Recent{After: folded.After}}
	}
	if err := execute(w.begin); err != nil {
		return sqlfile.Wrap(op+": begin", err)
	}
	next, err := s.transact(w, op, folded, fn)
	if err != nil {
		return s.rollback(op, err)
	}
	if err := execute(w.commit); err != nil {
		s.measured = time.Time{} // force a new measurement, because the recorded size includes the failed transaction
		return s.commitFailed(op, err)
	}
	if op == opAppend {
		s.metrics.commitSeconds.Observe(time.Since(start).Seconds())
	}
	if w.newSalt != nil {
		s.journal.Begin(*w.newSalt)
	}
	s.installMu.Lock()
	defer s.installMu.Unlock()
	s.install(*next, s.unfolded.Load().without(folded, next.tail))
	if fold == foldJournal {
		s.folder.folded()
	}
	return nil
}

// mayWrite returns the error of a store that is closed or poisoned, or whose simulated disk fails.
func (s *Store) mayWrite(op string) error {
	if err := s.writeError(); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrDisk, op, err)
	}
	return s.writable()
}

// AwaitWrite blocks until the current append and the current transaction have ended, so that a caller can detect a hung
// disk. It returns immediately during a load, which is slow even on a healthy disk.
func (s *Store) AwaitWrite() {
	if s.load.Load() != nil {
		return
	}
	s.tailMu.Lock()
	err := s.writable()
	s.tailMu.Unlock()
	if err == nil && s.lockWriter() == nil {
		s.unlockWriter()
	}
}

// lockWriter acquires the writer's mutex, or fails if the store is closed or poisoned. Without a WAL it also waits for
// readers.
func (s *Store) lockWriter() error {
	w := s.writer
	w.mu.Lock()
	err := s.writable()
	if err == nil && s.withoutWAL.Load() {
		w.held, err = s.holdReaders()
	}
	if err != nil {
		w.mu.Unlock()
	}
	return err
}

func (s *Store) unlockWriter() {
	w := s.writer
	w.held.release()
	w.held = nil
	w.mu.Unlock()
}

// transact is the body of a write transaction. It first rereads the stored state, and poisons the store if that differs
// from memory, which means that another process is writing the file.
func (s *Store) transact(w *writer, op string, folded *unfolded, fn transaction) (*durable, error) {
	stored, err := w.stored()
	if errors.Is(err, ErrCorrupt) {
		return nil, s.poison(err)
	}
	if err != nil {
		return nil, err
	}
	if want := s.inSQLite(); stored != want {
		return nil, s.poison(fmt.Errorf("stored state %+v differs from memory %+v: does another process write the file?", stored, want))
	}
	next := stored
	next.logged = *s.logged.Load()
	if err := s.insert(w, &next, folded.Records); err != nil {
		return nil, err
	}
	if err := fn(w, &next); err != nil {
		return nil, err
	}
	if op != opAppend || time.Since(s.measured) >= sizeEvery {
		if err := s.measure(w); err != nil {
			return nil, err
		}
	}
	before := stored
	before.tail = next.tail // the tail is not stored in meta
	if before != next || next.tail.Revision < folded.Tail().Revision {
		next.changes++
		if err := sqlfile.Run(w.update, next.updateArgs()); err != nil {
			return nil, err
		}
	}
	return &next, nil
}

// inSQLite returns the state as of the last transaction. The caller holds the writer's mutex.
func (s *Store) inSQLite() durable {
	d := *s.state.Load()
	d.tail = s.unfolded.Load().After
	return d
}

// install makes a committed state, and the journal's records that follow it, the current state. The caller holds installMu.
func (s *Store) install(committed durable, u *unfolded) {
	d := &committed
	d.tail = u.Tail()
	s.unfolded.Store(u) // first, so that a reader who sees the tail finds its record
	s.state.Store(d)
	s.sawCompacted(d.compact)
	s.metrics.observeState(d)
	if lost := s.watermark.stored(d); lost > 0 {
		s.committedSetAside.Add(int64(lost))
		s.log.Error("the cluster has lost committed writes; this node has set them aside", "event", logevent.CommittedSetAside,
			"from", d.tail.Revision+1, "to", d.tail.Revision+lost, "directory", filepath.Join(s.dir, SetAsideDir))
	}
}

// rollback undoes the open transaction, unless SQLite has already done so. It returns the cause, wrapped by sqlfile.Wrap if
// it is a database error.
func (s *Store) rollback(op string, cause error) error {
	if sqlfile.IsFromSQLite(cause) {
		cause = sqlfile.Wrap(op, cause)
	}
	if !autoCommit(s.writer.conn) {
		if err := s.writer.exec("ROLLBACK"); err != nil {
			return s.poison(fmt.Errorf("%w; rollback: %w", cause, err))
		}
	}
	return cause
}

// commitFailed handles a failed COMMIT. It poisons the store, unless the error shows that nothing was stored and
// rereading the state confirms that.
func (s *Store) commitFailed(op string, cause error) error {
	err := s.rollback(op+": commit", cause)
	if errors.Is(err, ErrPoisoned) {
		return err
	}
	if !commitRefused(cause) {
		return s.poison(err)
	}
	stored, readErr := s.writer.stored()
	if readErr != nil {
		return s.poison(fmt.Errorf("%w; read back: %w", err, readErr))
	}
	if stored != s.inSQLite() {
		return s.poison(fmt.Errorf("%w; yet it was stored", err))
	}
	return err
}

// commitRefused reports whether a COMMIT that failed with err certainly stored nothing, because SQLite refused it
// before writing the commit frame. After an I/O error the outcome is unknown: the frames may be in the WAL and reappear
// on restart, and a later successful fsync proves nothing about the failed one. Errors from outside SQLite also count
// as unknown.
func commitRefused(err error) bool {
	var se sqlite3.Error
	if !errors.As(err, &se) {
		return false
	}
	switch se.Code {
	case sqlite3.ErrFull, sqlite3.ErrReadonly, sqlite3.ErrConstraint, sqlite3.ErrBusy:
		return true
	}
	return false
}

// poison makes the store refuse every later write.
func (s *Store) poison(cause error) error {
	err := fmt.Errorf("%w: %w", ErrPoisoned, cause)
	s.poisoned.CompareAndSwap(nil, &err)
	s.log.Error("store takes no more writes", "event", logevent.StoreClosedToWrites, "error", cause)
	return err
}

func (s *Store) writable() error {
	if s.closed.Load() {
		return ErrClosed
	}
	if err := s.poisoned.Load(); err != nil {
		return *err
	}
	return nil
}

func (w *writer) prepare() error {
	return w.conn.Raw(func(c any) (err error) {
		conn := c.(*sqlite3.SQLiteConn)
		for query, to := range map[string]*driver.Stmt{
			"BEGIN IMMEDIATE": &w.begin, "COMMIT": &w.commit, selectDurable: &w.meta, updateDurable: &w.update, selectSize: &w.size,
		} {
			if *to, err = conn.Prepare(query); err != nil {
				return sqlfile.Wrap("prepare", err)
			}
		}
		return nil
	})
}

// close waits for the current transaction. It closes every statement, because an open one would keep the connection and
// the file open.
func (w *writer) close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	var errs []error
	for _, stmt := range []driver.Stmt{w.begin, w.commit, w.meta, w.update, w.size} {
		if stmt != nil {
			errs = append(errs, stmt.Close())
		}
	}
	return errors.Join(append(errs, w.conn.Close())...)
}

// stored reads the durable state as the current transaction sees it.
func (w *writer) stored() (d durable, err error) {
	row := make([]int64, durableColumns)
	if err := sqlfile.QueryInts(w.meta, row); err != nil {
		return durable{}, err
	}
	return durableOf(row)
}

func (w *writer) exec(query string) error {
	_, err := w.conn.ExecContext(context.Background(), query)
	return err
}

// execute runs BEGIN or COMMIT, and returns the error from executing the statement. The function run is unsuitable for
// these statements, because it reads no row and only returns the error from resetting the statement.
func execute(stmt driver.Stmt) error {
	_, err := stmt.(driver.StmtExecContext).ExecContext(context.Background(), nil)
	return err
}

// autoCommit reports whether the connection is outside a transaction.
func autoCommit(conn *sql.Conn) bool {
	auto := false
	err := conn.Raw(func(c any) error {
		auto = c.(*sqlite3.SQLiteConn).AutoCommit()
		return nil
	})
	return err == nil && auto
}
