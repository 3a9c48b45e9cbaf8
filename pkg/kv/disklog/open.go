package disklog

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	_ "github.com/mattn/go-sqlite3" // the "sqlite3" driver
	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/journal"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/schema"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/record"
)

// openDatabase locks the data directory, and opens, checks and converts its files.
func openDatabase(ctx context.Context, o Options) (_ *database, err error) {
	db := &database{
		logger: o.Logger, metrics: o.Metrics, dir: o.Dir,
		readFailed: o.ReadFailed, beforeWrite: o.BeforeWrite, writeError: o.WriteError,
		collecting: make(chan struct{}, 1),
	}
	db.ctx, db.cancel = context.WithCancel(context.Background())
	db.folder = newFolder(db)
	defer func() {
		if err != nil {
			err = errors.Join(err, db.close())
		}
	}()
	if err := fsutil.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("mvcc: make data directory: %w", err)
	}
	if db.lock, err = lockDir(o.Dir); err != nil {
		return nil, err
	}
	db.watermark.file = db.lock
	useSpareRoom(db.lock)
	if err := db.openFile(ctx, o); err != nil {
		return nil, explainOpen(o.Dir, err)
	}
	fsutil.MakePrivate(o.Dir)
	keepSpareRoom(db.lock)
	return db, nil
}

// explainOpen adds the cause if dir takes no new file. SQLite reports that as a missing file.
func explainOpen(dir string, err error) error {
	if !errors.Is(err, ErrDisk) {
		return err
	}
	f, cause := os.CreateTemp(dir, "probe")
	if cause != nil {
		return fmt.Errorf("no file can be created (%w): check free space, free inodes and permissions: %w", cause, err)
	}
	return errors.Join(err, f.Close(), os.Remove(f.Name()))
}

func (db *database) openFile(ctx context.Context, o Options) (err error) {
	path, err := filepath.Abs(filepath.Join(o.Dir, dbName))
	if err != nil {
		return fmt.Errorf("mvcc: data directory: %w", err)
	}
	if err := dropStale(path); err != nil {
		return err
	}
	makePrivate(path)
	hadWAL, err := checkWAL(ctx, path)
	if err != nil {
		return err
	}
	if db.writeDB, err = sql.Open("sqlite3", sqlfile.DSN(path, true)); err != nil {
		return sqlfile.Wrap("open", err)
	}
	conn, err := db.writeDB.Conn(ctx)
	if err != nil {
		return sqlfile.Wrap("open", err)
	}
	db.writer = &writer{conn: conn}
	if err := setJournal(conn, "wal"); err != nil {
		return err
	}
	if db.file, err = os.Open(path); err != nil {
		return fmt.Errorf("mvcc: %w", err)
	}
	if db.readDB, err = sql.Open("sqlite3", sqlfile.DSN(path, false)); err != nil {
		return sqlfile.Wrap("open for reading", err)
	}
	db.readDB.SetMaxIdleConns(readers)
	version, err := db.check(ctx, conn, path)
	if err != nil {
		return err
	}
	db.readDB.SetMaxOpenConns(readers) // the limit is set late because the integrity check uses more connections
	verified, err := verifyMeta(ctx, conn)
	if err != nil {
		return err
	}
	recovered, err := readJournal(ctx, conn, path)
	if errors.Is(err, journal.ErrGap) && o.acceptLoss != nil {
		o.acceptLoss("the journal is damaged or absent")
	} else if err != nil {
		return err
	}
	if verified && version >= schema.FirstWithBlocks {
		olderIsLoss := hadWAL || o.acceptLoss != nil // a salvaged copy has no registration that would show its age
		err := db.watermark.check(ctx, conn, recovered.Tail().Revision, olderIsLoss)
		if errors.Is(err, errLostCommits) && o.acceptLoss != nil {
			o.acceptLoss("a file is missing or damaged")
		} else if err != nil {
			return err
		}
	}
	if err := db.identify(ctx, conn, o); err != nil {
		return err
	}
	if err := checkTrusted(path, db.incarnation); err != nil {
		return err
	}
	convert := newConverter(conn, o.Dir, func(reached, end record.Revision) {
		db.logger.Info("converting the local copy to this version's layout", "event", logevent.DataConverting, "revision", reached, "up_to", end)
	})
	if err := convert.Upgrade(ctx, version); err != nil {
		return err
	}
	if err := fsutil.SyncDir(o.Dir); err != nil {
		return fmt.Errorf("mvcc: sync data directory: %w", err)
	}
	// A checkpoint restarts the WAL, so checkWAL never sees the torn frames of an earlier crash.
	if hadWAL {
		if err := db.writer.exec("PRAGMA wal_checkpoint(PASSIVE)"); err != nil && !commitRefused(err) {
			return sqlfile.Wrap("checkpoint", err)
		}
	}
	return db.beginUse(ctx, conn, path, recovered)
}

func newConverter(conn *sql.Conn, dir string, progress func(reached, end record.Revision)) schema.Converter {
	freeSpace := func() (bytes int64, known bool) {
		d := diskOf(dir)
		return d.free, d.size > 0
	}
	return schema.Converter{Conn: conn, FreeSpace: freeSpace, Progress: progress}
}

// beginUse prepares a file that has been checked and converted. The journal's records stay in memory until the first
// transaction, so that a node whose disk has no room for them can still start, and upload them.
func (db *database) beginUse(ctx context.Context, conn *sql.Conn, path string, recovered recovery) error {
	if err := addChecksum(ctx, conn); err != nil {
		return err
	}
	if err := checkIndexes(ctx, conn); err != nil {
		return err
	}
	if err := makeWALRoom(path + "-wal"); err != nil {
		return err
	}
	db.noteWAL()
	if err := db.writer.prepare(); err != nil {
		return err
	}
	d, err := readDurable(ctx, conn)
	if err != nil {
		return err
	}
	if err := db.measure(db.writer); err != nil {
		return sqlfile.Wrap("read the file's size", err)
	}
	if err := discardStaged(conn); err != nil { // a crash during a load leaves staged tables behind
		return sqlfile.Wrap("discard an unfinished load", err)
	}
	if db.journal, err = journal.Open(path + journalSuffix); err != nil {
		return fmt.Errorf("%w: open the journal: %w", ErrDisk, err)
	}
	db.journalFile, _ = os.Stat(path + journalSuffix)
	db.watermark.mark.incarnation, db.watermark.mark.start = sumOf([]byte(db.incarnation)), db.startCount
	recovered.After = d.tail // readJournal doesn't know the tail of an earlier schema
	db.install(d, &recovered.unfolded)
	db.logged.Store(&d.logged)
	if d.logged.pos.Less(recovered.logged.pos) {
		db.logged.Store(&recovered.logged)
	}
	return nil
}

// check creates the tables of a new file, or looks for damage in an existing one. It returns the file's schema.
func (db *database) check(ctx context.Context, conn *sql.Conn, path string) (version int, err error) {
	switch version, err = schema.ReadVersion(ctx, conn); {
	case err != nil:
		return 0, err
	case version == 0:
		return schema.Version, schema.Create(conn)
	case version >= schema.FirstWithBlocks:
		return version, checkFile(path, func() error { return db.checkKeys(ctx) })
	}
	// Earlier schemas have no checksums, so SQLite checks the whole file before it is converted.
	info, err := db.file.Stat()
	if err != nil {
		return 0, fmt.Errorf("mvcc: %w", err)
	}
	var read atomic.Int64
	defer prefetch(db.file, info.Size(), &read)()
	defer wait.Every(progressEvery, func() {
		db.logger.Info("checking the local copy", "event", logevent.DataChecking, "read_mb", read.Load()>>20, "of", info.Size()>>20)
	})()
	return version, checkFile(path, func() error { return quickCheck(ctx, conn) })
}

// dropStale removes the auxiliary files of a database that no longer exists, so that its WAL and markers are not
// applied to a new one. An empty database file counts as missing.
func dropStale(path string) error {
	st, err := os.Stat(path)
	switch {
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("mvcc: %w", err)
	case err == nil && st.Size() >= minFileSize:
		return nil
	case err == nil && st.Size() > 0:
		return fmt.Errorf("%w: %s has %d bytes", ErrCorrupt, path, st.Size())
	}
	for _, suffix := range sidecarSuffixes {
		if err := os.Remove(path + suffix); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("mvcc: remove stale %s: %w", path+suffix, err)
		}
	}
	return nil
}

// makePrivate makes the database readable only by its owner, and creates the file if necessary. SQLite gives a new WAL
// the same mode. makePrivate ignores errors, because some volumes don't support file modes, and because SQLite will
// report later if the file can't be created.
func makePrivate(path string) {
	if f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600); err == nil {
		f.Close()
	}
	for _, name := range []string{path, path + "-wal", path + journalSuffix} {
		if info, err := os.Stat(name); err == nil && info.Mode().Perm()&0o077 != 0 {
			_ = os.Chmod(name, info.Mode()&^0o077)
		}
	}
}

// minFileSize is SQLite's smallest page size. SQLite treats a shorter file as new.
const minFileSize = 512

const lockName = "netsy.lock"

// lockDir locks the data directory for this process. The lock belongs to the open file, so the kernel releases it
// however the process exits.
func lockDir(dir string) (*os.File, error) {
	path := filepath.Join(dir, lockName)
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("mvcc: open lock file: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("%w: %s", ErrLocked, path)
		}
		return nil, fmt.Errorf("mvcc: lock %s: %w", path, err)
	}
	return f, nil
}

// identify checks that the file belongs to this node, or claims a new file, and increments the start count. A new
// incarnation keeps its records and promises. It counts as a lagging replica, but no longer as the same voter, because
// it may have lost later promises and acks.
func (db *database) identify(ctx context.Context, c *sql.Conn, o Options) error {
	tx, err := c.BeginTx(ctx, nil)
	if err != nil {
		return sqlfile.Wrap("begin", err)
	}
	defer tx.Rollback() // no effect after Commit
	var cluster, node, incarnation string
	err = tx.QueryRowContext(ctx, "SELECT cluster_id, node_id, incarnation, start_count FROM meta").
		Scan(&cluster, &node, &incarnation, &db.startCount)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		incarnation = newIncarnation()
		_, err = tx.ExecContext(ctx, "INSERT INTO meta (id, cluster_id, node_id, incarnation, start_count) VALUES (1, ?, ?, ?, 0)",
			o.ClusterID, o.NodeID, incarnation)
	case err != nil:
	case cluster != o.ClusterID:
		return &IdentityError{Field: "cluster_id", Stored: cluster, Given: o.ClusterID}
	case node != o.NodeID:
		return &IdentityError{Field: "node_id", Stored: node, Given: o.NodeID}
	case o.NewIncarnation:
		incarnation, db.startCount = newIncarnation(), 0
	}
	if err != nil {
		return sqlfile.Wrap("read identity", err)
	}
	db.startCount++
	if _, err := tx.ExecContext(ctx, "UPDATE meta SET incarnation = ?, start_count = ?", incarnation, db.startCount); err != nil {
		return sqlfile.Wrap("count the start", err)
	}
	if err := tx.Commit(); err != nil {
		return sqlfile.Wrap("count the start", err)
	}
	db.incarnation = incarnation
	return nil
}

// newIncarnation returns 128 random bits, so that no two files share an incarnation.
func newIncarnation() string {
	var b [16]byte
	rand.Read(b[:]) // never fails (crypto/rand)
	return hex.EncodeToString(b[:])
}
