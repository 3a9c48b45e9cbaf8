// Package mvcc keeps one node's copy of the history (SQLite) and of the present
// state (an ordered tree in memory), and evaluates reads and transactions on them
// with etcd's semantics. It knows nothing of object storage, elections or gRPC
// servers: what may be acknowledged is decided above it. DESIGN.md explains it.
package mvcc

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	_ "github.com/mattn/go-sqlite3" // the "sqlite3" driver
	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/memory"
	"github.com/netsy-io/netsy/pkg/record"
)

// readers bounds the connections that read history (old revisions, watch catch-up,
// uploads). They are CPU-bound in SQLite; more would only add memory (2 MiB of page
// cache each). Further readers wait.
const readers = 4

// Options say where the store lives and whose it is. All but Logger and Metrics are needed.
type Options struct {
	Dir       string // data directory; made if missing, locked while open
	ClusterID string
	NodeID    string
	Logger    hclog.Logger
	Metrics   *Metrics

	// NewIncarnation makes the directory another incarnation of the node, because it may be an
	// older copy of the node's disk. What it holds stays.
	NewIncarnation bool

	// ValueCache bounds the memory for the values of live keys, in bytes; what doesn't fit is read from
	// SQLite. 0: no bound. Keys are always in memory.
	ValueCache int64

	// ReadFailed is told of values that can't be read though the store has them: ErrDisk, ErrCorrupt. It
	// is called from wherever they were asked for, and must not block. Who asked gets the error, too.
	ReadFailed func(error)

	// BeforeWrite, if set, is called with no lock held before records or a promise are stored. A simulated disk blocks in it.
	BeforeWrite func()
	// WriteError, if set, returns the error with which a simulated disk fails a transaction, or nil.
	WriteError func() error
}

func (o *Options) setDefaults() error {
	for name, v := range map[string]string{"Dir": o.Dir, "ClusterID": o.ClusterID, "NodeID": o.NodeID} {
		if v == "" {
			return fmt.Errorf("mvcc: option %s is empty", name)
		}
	}
	if o.ValueCache < 0 {
		return fmt.Errorf("mvcc: option ValueCache is %d", o.ValueCache)
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	if o.BeforeWrite == nil {
		o.BeforeWrite = func() {}
	}
	if o.WriteError == nil {
		o.WriteError = func() error { return nil }
	}
	if o.ReadFailed == nil {
		o.ReadFailed = func(error) {}
	}
	return nil
}

// Store is one node's copy of the history and its state. Its methods are safe for
// concurrent use; those that write wait for one another. See DESIGN.md.
type Store struct {
	log     hclog.Logger
	metrics *Metrics
	dir     string
	limits  limits

	unconfirmed, disputed Mark

	lock    *os.File
	file    *os.File // SQLite's, to read ahead and sync ahead. Closing it would drop SQLite's own lock (fcntl(2)), so it stays open
	writeDB *sql.DB
	writer  *writer
	readDB  *sql.DB
	cache   *valueCache

	values    *valueReaders
	sequenced *valueReaders // for a Working, which mustn't wait for lists
	cold      atomic.Bool   // the last list got its values from the disk, not from the kernel's cache
	readAhead readAhead

	beforeWrite func()
	writeError  func() error
	readFailed  func(error)
	unreadable  atomic.Pointer[[]rowPos] // where a read failed last, for CheckDisk

	incarnation atomic.Pointer[string]
	startCount  int64

	watermark         watermarkFile
	committedSetAside atomic.Int64

	state      atomic.Pointer[durable]   // as last committed
	logged     atomic.Pointer[loggedPos] // may be ahead of state.logged
	compacted  atomic.Int64              // see CompactRevision
	published  atomic.Pointer[Snapshot]
	loaded     atomic.Pointer[loadedState] // nil once something was published
	preloading atomic.Pointer[preloading]
	pins       pins
	streams    streams
	copies     copies
	publishMu  sync.Mutex // publishing, and copying the published tree

	publication chan struct{} // closed at the next publication; nil while nobody waits. Guarded by publishMu.

	load       atomic.Pointer[Load] // under way
	withoutWAL atomic.Bool          // see leaveWAL; changed under the writer's mutex
	poisoned   atomic.Pointer[error]
	closed     atomic.Bool
	size       atomic.Pointer[fileSize]
	measured   time.Time // size was; the writer's

	ctx     context.Context // ends with Close; for work that no caller's context bounds
	cancel  context.CancelFunc
	purger  *purger
	purging atomic.Pointer[purge] // what is left of a plan
	shrink  atomic.Bool           // see Shrink

	shrinkErr atomic.Pointer[error] // why the purger failed since Shrink was called
	trimming  atomic.Pointer[purge] // what is left of a trim
	trimmed   atomic.Int64          // the compaction revision that has been trimmed
}

// Open locks the data directory, opens or makes the SQLite file, checks that its keys are
// whole and that it belongs to this node, and counts the start. It converts the file of an earlier version. Errors: ErrLocked,
// *IdentityError, ErrCorrupt, ErrNewerSchema, ErrDisk.
func Open(ctx context.Context, o Options) (_ *Store, err error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	s := &Store{log: o.Logger, metrics: o.Metrics, dir: o.Dir, cache: &valueCache{bound: o.ValueCache, metrics: o.Metrics}, readFailed: o.ReadFailed}
	s.limits, s.beforeWrite, s.writeError = defaultLimits(), o.BeforeWrite, o.WriteError
	s.ctx, s.cancel = context.WithCancel(context.Background())
	defer func() {
		if err != nil {
			err = errors.Join(err, s.release())
		}
	}()
	if err := fsutil.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("mvcc: make data directory: %w", err)
	}
	if s.lock, err = lockDir(o.Dir); err != nil {
		return nil, err
	}
	s.watermark.file = s.lock
	useSpareRoom(s.lock)
	if err := s.openFile(ctx, o); err != nil {
		return nil, err
	}
	keepSpareRoom(s.lock)
	s.readMarks()
	s.published.Store(&Snapshot{tree: newTree()})
	s.purger = newPurger(s)
	s.purger.start()
	return s, nil
}

func (s *Store) openFile(ctx context.Context, o Options) (err error) {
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
	if s.writeDB, err = sql.Open("sqlite3", dsn(path, true)); err != nil {
		return sqlError("open", err)
	}
	conn, err := s.writeDB.Conn(ctx)
	if err != nil {
		return sqlError("open", err)
	}
	s.writer = &writer{conn: conn}
	if err := setJournal(conn, "wal"); err != nil {
		return err
	}
	if s.file, err = os.Open(path); err != nil {
		return fmt.Errorf("mvcc: %w", err)
	}
	if s.readDB, err = sql.Open("sqlite3", dsn(path, false)); err != nil {
		return sqlError("open for reading", err)
	}
	s.readDB.SetMaxIdleConns(readers)
	version, err := s.check(ctx, conn, path)
	if err != nil {
		return err
	}
	s.readDB.SetMaxOpenConns(readers) // only the check may have more
	verified, err := verifyMeta(ctx, conn)
	if verified && version == schemaVersion {
		err = s.watermark.check(ctx, conn, hadWAL)
	}
	if err != nil {
		return err
	}
	if err := s.identify(ctx, conn, o); err != nil {
		return err
	}
	if err := checkTrusted(path, s.Incarnation()); err != nil {
		return err
	}
	convert := converter{conn: conn, dir: o.Dir, progress: func(reached, end record.Revision) {
		s.log.Info("converting the local copy to this version's layout", "event", logevent.DataConverting, "revision", reached, "up_to", end)
	}}
	if err := convert.upgrade(ctx, version); err != nil {
		return err
	}
	if err := fsutil.SyncDir(o.Dir); err != nil {
		return fmt.Errorf("mvcc: sync data directory: %w", err)
	}
	// After a checkpoint the WAL begins anew, so checkWAL never sees the torn frames of an earlier crash.
	if hadWAL {
		if err := s.writer.exec("PRAGMA wal_checkpoint(PASSIVE)"); err != nil && !commitRefused(err) {
			return sqlError("checkpoint", err)
		}
	}
	return s.beginUse(ctx, conn, path)
}

// beginUse prepares a file that has been checked and converted.
func (s *Store) beginUse(ctx context.Context, conn *sql.Conn, path string) error {
	if err := addChecksum(ctx, conn); err != nil {
		return err
	}
	if err := checkIndexes(ctx, conn); err != nil {
		return err
	}
	if err := makeWALRoom(path + "-wal"); err != nil {
		return err
	}
	if err := s.writer.prepare(); err != nil {
		return err
	}
	d, err := readDurable(ctx, conn)
	if err != nil {
		return err
	}
	if err := s.measure(s.writer); err != nil {
		return sqlError("read the file's size", err)
	}
	if err := discardStaged(conn); err != nil { // of a load that a crash ended
		return sqlError("drop a half load", err)
	}
	s.watermark.mark.incarnation, s.watermark.mark.start = sumOf([]byte(s.Incarnation())), s.startCount
	s.install(&d)
	s.logged.Store(&d.logged)
	s.readAhead = readAhead{ctx: s.ctx, file: s.file, memory: memory.Physical().Bytes, size: func() int64 { return s.size.Load().total }}
	s.values, s.sequenced = newValueReaders(path, valueConnections), newValueReaders(path, 1)
	return nil
}

// check creates the tables of a new file, or looks for damage in an existing one. It returns the file's schema.
func (s *Store) check(ctx context.Context, conn *sql.Conn, path string) (version int, err error) {
	switch version, err = readSchemaVersion(ctx, conn); {
	case err != nil:
		return 0, err
	case version == 0:
		return schemaVersion, createSchema(conn)
	case version == schemaVersion:
		return version, checkFile(path, func() error { return s.checkKeys(ctx) })
	}
	// Earlier schemas have no checksums, so SQLite checks the whole file before it is converted.
	info, err := s.file.Stat()
	if err != nil {
		return 0, fmt.Errorf("mvcc: %w", err)
	}
	var read atomic.Int64
	defer prefetch(s.file, info.Size(), &read)()
	defer reporting(func() {
		s.log.Info("checking the local copy", "event", logevent.DataChecking, "read_mb", read.Load()>>20, "of", info.Size()>>20)
	})()
	return version, checkFile(path, func() error { return quickCheck(ctx, conn) })
}

// dropStale removes what a file that is gone left beside it: it must not be
// replayed into a new one, nor said of it. An empty file is one that was never written.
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

// makePrivate lets only the owner read the database, and creates it if need be. SQLite gives a new WAL the database's
// mode. Errors don't matter: some volumes have no modes, and SQLite reports a file that it can't create.
func makePrivate(path string) {
	if f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600); err == nil {
		f.Close()
	}
	for _, name := range []string{path, path + "-wal"} {
		if info, err := os.Stat(name); err == nil && info.Mode().Perm()&0o077 != 0 {
			_ = os.Chmod(name, info.Mode()&^0o077)
		}
	}
}

// minFileSize is SQLite's smallest page; it takes anything below it for a new file.
const minFileSize = 512

const lockName = "netsy.lock"

// lockDir takes the data directory for this process. The lock belongs to the open
// file: the kernel drops it when the process dies, however it dies.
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

// identify checks whose file this is, or makes it this node's, and counts the start. A new
// incarnation keeps its records and promises: it is a replica that lags behind, but no longer the
// voter whose later promises and acks it may have forgotten.
func (s *Store) identify(ctx context.Context, c *sql.Conn, o Options) error {
	tx, err := c.BeginTx(ctx, nil)
	if err != nil {
		return sqlError("begin", err)
	}
	defer tx.Rollback() // no effect after Commit
	var cluster, node, incarnation string
	err = tx.QueryRowContext(ctx, "SELECT cluster_id, node_id, incarnation, start_count FROM meta").
		Scan(&cluster, &node, &incarnation, &s.startCount)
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
		incarnation, s.startCount = newIncarnation(), 0
	}
	if err != nil {
		return sqlError("read identity", err)
	}
	s.startCount++
	if _, err := tx.ExecContext(ctx, "UPDATE meta SET incarnation = ?, start_count = ?", incarnation, s.startCount); err != nil {
		return sqlError("count the start", err)
	}
	if err := tx.Commit(); err != nil {
		return sqlError("count the start", err)
	}
	s.incarnation.Store(&incarnation)
	return nil
}

// newIncarnation: 128 random bits, so that no two files ever share one.
func newIncarnation() string {
	var b [16]byte
	rand.Read(b[:]) // never fails (crypto/rand)
	return hex.EncodeToString(b[:])
}

// Incarnation identifies this SQLite file: a node whose file was lost, replaced or rolled
// back is another incarnation, and no longer the voter it was.
func (s *Store) Incarnation() string { return *s.incarnation.Load() }

// StartCount counts the times this incarnation was opened, from 1.
func (s *Store) StartCount() int64 { return s.startCount }

// Close stops the background work, stores what was kept lazily, waits for the reads under way, and releases the
// directory. Snapshots stay readable.
func (s *Store) Close() error {
	if s.closed.Load() {
		return nil
	}
	s.cancel()
	s.purger.done.Wait()
	s.dropPreload()
	var err error
	if s.poisoned.Load() == nil && !s.LoggedStored() {
		err = s.write("close", func(*writer, *durable) error { return nil })
	}
	if s.closed.Swap(true) {
		return nil
	}
	return errors.Join(err, s.endLoad(), s.release())
}

func (s *Store) release() error {
	s.cancel()
	s.readAhead.wait()
	var errs []error
	for _, v := range []*valueReaders{s.values, s.sequenced} {
		if v != nil {
			errs = append(errs, v.close())
		}
	}
	if s.readDB != nil {
		errs = append(errs, closeDB(s.readDB))
	}
	if s.writer != nil {
		errs = append(errs, s.writer.close())
	}
	if s.writeDB != nil {
		errs = append(errs, closeDB(s.writeDB))
	}
	for _, f := range []*os.File{s.file, s.lock} {
		if f != nil {
			errs = append(errs, f.Close())
		}
	}
	return errors.Join(errs...)
}

// Dir is the data directory.
func (s *Store) Dir() string { return s.dir }

// Tail is the position of the last stored record; zero when there is none.
func (s *Store) Tail() record.Pos { return s.state.Load().tail }

// SetLogged remembers that everything up to pos is in the object log, the last of it
// in the chunk that begins at first. It is stored with the next write: knowing an
// older position is safe. Older positions than known are ignored.
func (s *Store) SetLogged(first record.Revision, pos record.Pos) {
	for {
		old := s.logged.Load()
		if !old.pos.Less(pos) {
			return
		}
		if s.logged.CompareAndSwap(old, &loggedPos{first: first, pos: pos}) {
			st := s.state.Load()
			s.purger.logged(purgeTarget(st.compact, pos.Revision), st.purged)
			return
		}
	}
}

// LoggedStored reports whether the result of Logged would survive a crash.
func (s *Store) LoggedStored() bool { return s.state.Load().logged == *s.logged.Load() }

// Logged returns what SetLogged was last told; ok is false when nothing is known.
func (s *Store) Logged() (first record.Revision, pos record.Pos, ok bool) {
	l := s.logged.Load()
	return l.first, l.pos, l.pos.Revision > 0
}

type fileSize struct {
	total, inUse int64
	loading      bool // some of it is being loaded, or is what a load has replaced
	disk         disk
}

// live returns the bytes in use without the dead values. It is never 0, although f and d may be one commit apart.
func (f fileSize) live(d *durable) int64 { return max(f.inUse-d.slack, blockSize) }

const selectSize = `SELECT page_size * page_count, page_size * (page_count - freelist_count),
	EXISTS (SELECT 1 FROM sqlite_schema WHERE name GLOB '*_loading' OR name GLOB '` + discardPrefix + `*')
	FROM pragma_page_size, pragma_page_count, pragma_freelist_count`

// sizeEvery is how often the size is measured while the file is written to all the time: it
// costs as much as storing a few records.
const sizeEvery = time.Second

// Size returns the bytes of the SQLite file, and of those in use in it, as of the last write; what was
// appended in the last second of writing is estimated. Dead values are not in use, and the WAL is not counted. It
// doesn't block.
func (s *Store) Size() (total, inUse int64) {
	size := s.size.Load()
	return size.total, size.live(s.state.Load())
}

// HistorySize is what Size says is in use, or 0 while a part of that is no part of the history: what is being
// loaded, or what a load has replaced.
func (s *Store) HistorySize() int64 {
	size := s.size.Load()
	if size.loading {
		return 0
	}
	return size.live(s.state.Load())
}

// grow estimates what recs add to the size, until it is measured again.
func (s *Store) grow(recs []record.Record) {
	size := *s.size.Load()
	for i := range recs {
		size.inUse += int64(recs[i].Size())
	}
	size.disk.free -= max(0, size.inUse-size.total)
	size.total = max(size.total, size.inUse)
	s.size.Store(&size)
}

// measure reads the size as the transaction leaves it.
func (s *Store) measure(w *writer) error {
	var row [3]int64
	if err := queryInts(w.size, row[:]); err != nil {
		return err
	}
	s.size.Store(&fileSize{total: row[0], inUse: row[1], loading: row[2] != 0, disk: diskOf(s.dir)})
	s.measured = time.Now()
	return nil
}
