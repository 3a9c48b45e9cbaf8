package disklog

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
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/journal"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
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

// A transaction receives a copy of the durable state to modify, and must not modify the log in any other way.
type transaction func(w *writer, next *durable) error

// write runs fn in one SQLite transaction, which first folds in the journal's records. It installs the modified state
// once the transaction is durable. Appends wait meanwhile. After an error, either nothing has changed on disk or in
// memory, or the log is poisoned.
func (db *database) write(op string, fn transaction) error {
	db.tailMu.Lock()
	defer db.tailMu.Unlock()
	return db.writeLocked(op, fn)
}

// writeLocked is like write, for a caller that holds tailMu. It begins the journal if that refuses frames for lack of a salt.
func (db *database) writeLocked(op string, fn transaction) error {
	return db.writeBesideAppends(op, func(w *writer, next *durable) error {
		if err := fn(w, next); err != nil || db.journal.Begun() {
			return err
		}
		return w.setSalt(db.journal.NewSalt())
	})
}

// writeBesideAppends is like write, but the journal takes appends meanwhile. So fn must not change the tail or a promise.
func (db *database) writeBesideAppends(op string, fn transaction) error {
	return db.runTransaction(op, foldJournal, fn)
}

// writeWithoutFold is like write, but leaves the journal's records where they are. So fn sees the tail of SQLite, and must
// not touch the history.
func (db *database) writeWithoutFold(op string, fn transaction) error {
	db.tailMu.Lock()
	defer db.tailMu.Unlock()
	return db.runTransaction(op, leaveJournal, fn)
}

// folding says whether a transaction begins with a fold.
type folding bool

const foldJournal, leaveJournal folding = true, false

func (db *database) runTransaction(op string, fold folding, fn transaction) (err error) {
	if err := db.mayWrite(op); err != nil {
		return err
	}
	if err := db.lockWriter(); err != nil {
		return err
	}
	defer db.unlockWriter()
	w := db.writer
	defer func() {
		w.newSalt = nil
		if err != nil || op != opAppend {
			w.blocks = nil
		}
	}()
	start, folded := time.Now(), db.unfolded.Load()
	if fold == leaveJournal {
		folded = &unfolded{Recent: block.Recent{After: folded.After}}
	}
	if err := execute(w.begin); err != nil {
		return sqlfile.Wrap(op+": begin", err)
	}
	next, err := db.transact(w, op, folded, fn)
	if err != nil {
		return db.rollback(op, err)
	}
	if err := execute(w.commit); err != nil {
		db.measured = time.Time{} // force a new measurement, because the recorded size includes the failed transaction
		return db.commitFailed(op, err)
	}
	if op == opAppend {
		db.metrics.commitSeconds.Observe(time.Since(start).Seconds())
	}
	if w.newSalt != nil {
		db.journal.Begin(*w.newSalt)
	}
	db.installMu.Lock()
	defer db.installMu.Unlock()
	db.install(*next, db.unfolded.Load().without(folded, next.tail))
	if fold == foldJournal {
		db.folder.folded()
	}
	return nil
}

// mayWrite returns the error of a log that is closed or poisoned, or whose simulated disk fails.
func (db *database) mayWrite(op string) error {
	if err := db.writeError(); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrDisk, op, err)
	}
	return db.writable()
}

// AwaitWrite blocks until the current append and the current transaction have ended, so that a caller can detect a hung
// disk. It returns immediately during a load, which is slow even on a healthy disk.
func (l *Log) AwaitWrite() {
	if l.load.Load() != nil {
		return
	}
	l.db.tailMu.Lock()
	err := l.db.writable()
	l.db.tailMu.Unlock()
	if err == nil && l.db.lockWriter() == nil {
		l.db.unlockWriter()
	}
}

// lockWriter acquires the writer's mutex, or fails if the log is closed or poisoned. Without a WAL it also waits for
// readers.
func (db *database) lockWriter() error {
	w := db.writer
	w.mu.Lock()
	err := db.writable()
	if err == nil && db.withoutWAL.Load() {
		w.held, err = db.holdReaders()
	}
	if err != nil {
		w.mu.Unlock()
	}
	return err
}

func (db *database) unlockWriter() {
	w := db.writer
	w.held.release()
	w.held = nil
	w.mu.Unlock()
}

// transact is the body of a write transaction. It first rereads the stored state, and poisons the log if that differs
// from memory, which means that another process is writing the file.
func (db *database) transact(w *writer, op string, folded *unfolded, fn transaction) (*durable, error) {
	stored, err := w.stored()
	if errors.Is(err, ErrCorrupt) {
		return nil, db.poison(err)
	}
	if err != nil {
		return nil, err
	}
	if want := db.inSQLite(); stored != want {
		return nil, db.poison(fmt.Errorf("stored state %+v differs from memory %+v: does another process write the file?", stored, want))
	}
	next := stored
	next.logged = *db.logged.Load()
	if err := db.insert(w, &next, folded.Records); err != nil {
		return nil, err
	}
	if err := fn(w, &next); err != nil {
		return nil, err
	}
	if op != opAppend || time.Since(db.measured) >= sizeEvery {
		if err := db.measure(w); err != nil {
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
func (db *database) inSQLite() durable {
	d := *db.state.Load()
	d.tail = db.unfolded.Load().After
	return d
}

// install makes a committed state, and the journal's records that follow it, the current state. The caller holds installMu.
func (db *database) install(committed durable, u *unfolded) {
	d := &committed
	d.tail = u.Tail()
	db.unfolded.Store(u) // first, so that a reader who sees the tail finds its record
	db.state.Store(d)
	db.sawCompacted(d.compact)
	db.metrics.observeState(d)
	if lost := db.watermark.stored(d); lost > 0 {
		db.committedSetAside.Add(int64(lost))
		db.logger.Error("the cluster has lost committed writes; this node has set them aside", "event", logevent.CommittedSetAside,
			"from", d.tail.Revision+1, "to", d.tail.Revision+lost, "directory", filepath.Join(db.dir, SetAsideDir))
	}
}

// rollback undoes the open transaction, unless SQLite has already done so. It returns the cause, wrapped by sqlfile.Wrap if
// it is a database error.
func (db *database) rollback(op string, cause error) error {
	if sqlfile.IsFromSQLite(cause) {
		cause = sqlfile.Wrap(op, cause)
	}
	if !autoCommit(db.writer.conn) {
		if err := db.writer.exec("ROLLBACK"); err != nil {
			return db.poison(fmt.Errorf("%w; rollback: %w", cause, err))
		}
	}
	return cause
}

// commitFailed handles a failed COMMIT. It poisons the log, unless the error shows that nothing was stored and
// rereading the state confirms that.
func (db *database) commitFailed(op string, cause error) error {
	err := db.rollback(op+": commit", cause)
	if errors.Is(err, ErrPoisoned) {
		return err
	}
	if !commitRefused(cause) {
		return db.poison(err)
	}
	stored, readErr := db.writer.stored()
	if readErr != nil {
		return db.poison(fmt.Errorf("%w; read back: %w", err, readErr))
	}
	if stored != db.inSQLite() {
		return db.poison(fmt.Errorf("%w; yet it was stored", err))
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

// poison makes the log refuse every later write.
func (db *database) poison(cause error) error {
	err := fmt.Errorf("%w: %w", ErrPoisoned, cause)
	db.poisoned.CompareAndSwap(nil, &err)
	db.logger.Error("store takes no more writes", "event", logevent.StoreClosedToWrites, "error", cause)
	return err
}

func (db *database) writable() error {
	if db.closed.Load() {
		return ErrClosed
	}
	if err := db.poisoned.Load(); err != nil {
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

// execute runs BEGIN or COMMIT, and returns the error from executing the statement. sqlfile.Run is unsuitable for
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
