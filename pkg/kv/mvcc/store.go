// Package mvcc keeps one node's copy of the history (in SQLite) and of the current state (an ordered tree in memory),
// and evaluates reads and transactions on them with etcd's semantics. It is independent of object storage, elections
// and gRPC: its callers decide when a write may be acknowledged. See DESIGN.md.
package mvcc

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	_ "github.com/mattn/go-sqlite3" // the "sqlite3" driver
	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/memory"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/journal"
	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/schema"
	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// readers bounds the connections that read history (old revisions, watch catch-up,
// uploads). They are CPU-bound in SQLite; more would only add memory (2 MiB of page
// cache each). Further readers wait.
const readers = 4

// dbName is the name of the SQLite file in the data directory.
const dbName = "netsy.db"

// Options configures a Store. Dir, ClusterID and NodeID are required.
type Options struct {
	Dir       string // data directory; created if missing, locked while open
	ClusterID string
	NodeID    string
	Logger    hclog.Logger
	Metrics   *Metrics

	// NewIncarnation gives the directory a new incarnation but keeps its contents. Set it if the directory may be an
	// older copy of the node's disk.
	NewIncarnation bool

	// ValueCache limits the memory for the values of live keys, in bytes; 0 means unlimited. Other values are read from
	// SQLite. Keys are always in memory.
	ValueCache int64

	// LargeDeletion is the minimum number of keys for which a deletion is stored as one record. The default is
	// rangedel.Large. Tests lower it, so that small deletions take the same path.
	LargeDeletion int

	// ReadFailed is called with ErrDisk or ErrCorrupt when stored data can't be read. It runs in the goroutine of the
	// failed read, which also returns the error, and must not block.
	ReadFailed func(error)

	// BeforeWrite, if set, is called with no lock held before records or a promise are stored. A simulated disk blocks in it.
	BeforeWrite func()
	// WriteError, if set, returns the error with which a simulated disk fails a transaction, or nil.
	WriteError func() error

	// acceptLoss, if set, is called with the cause if the last writes are gone. Open then goes on without them.
	acceptLoss func(cause string)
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
	if o.LargeDeletion <= 0 {
		o.LargeDeletion = rangedel.Large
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

// Store is one node's copy of the history and its state. Its methods are safe for concurrent use, and writes are
// serialized. See DESIGN.md.
type Store struct {
	log     hclog.Logger
	metrics *Metrics
	dir     string
	limits  limits

	largeDeletion int // see Options

	unconfirmed, disputed Mark

	lock    *os.File
	file    *os.File // the database, for read-ahead and writeback; kept open because closing it would drop SQLite's fcntl(2) lock
	writeDB *sql.DB
	writer  *writer
	readDB  *sql.DB
	values  *valueStore

	// tailMu is held to change the tail or a promise, and guards the journal. It is taken before the writer's mutex.
	tailMu    sync.Mutex
	journal   *journal.Writer
	frameData []byte // reused for each frame
	folder    *folder

	deletions      deletionCache
	largeRevisions block.LargeRevisions

	beforeWrite func()
	writeError  func() error
	readFailed  func(error)

	incarnation atomic.Pointer[string]
	startCount  int64

	wal         atomic.Pointer[fs.FileInfo] // identifies the WAL's file; nil while there is none
	journalFile fs.FileInfo                 // nil if the disk had no room for it
	// collecting is a semaphore for taking all of readDB's connections. Of two callers at once, neither would get them all.
	collecting chan struct{}

	watermark         watermarkFile
	committedSetAside atomic.Int64

	installMu  sync.Mutex              // held to replace state and unfolded, as an append and a fold may do at once
	state      atomic.Pointer[durable] // the durable state as of the last commit or append
	unfolded   atomic.Pointer[unfolded]
	logged     atomic.Pointer[loggedPos] // may be ahead of state.logged
	compacted  atomic.Int64              // see CompactRevision
	published  atomic.Pointer[Snapshot]
	loaded     atomic.Pointer[loadedState] // the state built by a load or preload; nil once a state has been published
	preloading atomic.Pointer[preloading]
	pins       pins
	streams    streams
	copies     copies
	writeTxns  writeTxns
	publishMu  sync.Mutex // serializes publishing, and copying the published tree

	publication chan struct{} // closed at the next publication; nil without waiters; guarded by publishMu

	load       atomic.Pointer[Load] // the load in progress, if any
	withoutWAL atomic.Bool          // see leaveWAL; changed under the writer's mutex
	poisoned   atomic.Pointer[error]
	closed     atomic.Bool
	size       atomic.Pointer[fileSize]
	measured   time.Time // when size was last measured; guarded by the writer's mutex

	ctx    context.Context // cancelled by Close; used for work that has no caller's context
	cancel context.CancelFunc
	purger *purger
}

// Open locks the data directory, opens or creates the SQLite file, checks that its keys are intact and that it belongs
// to this node, and increments the start count. It converts the file of an earlier version. It can fail with ErrLocked,
// ErrCorrupt, ErrNewerSchema, ErrDisk or an *IdentityError.
func Open(ctx context.Context, o Options) (_ *Store, err error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	s := &Store{log: o.Logger, metrics: o.Metrics, dir: o.Dir, readFailed: o.ReadFailed}
	s.limits, s.largeDeletion, s.beforeWrite, s.writeError = defaultLimits(), o.LargeDeletion, o.BeforeWrite, o.WriteError
	s.collecting = make(chan struct{}, 1)
	s.values = newValueStore(o, s.Snapshot, s.unfolded.Load)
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
		return nil, explainOpen(o.Dir, err)
	}
	fsutil.MakePrivate(o.Dir)
	keepSpareRoom(s.lock)
	s.readMarks()
	s.published.Store(&Snapshot{tree: newTree()})
	s.purger, s.folder = newPurger(s), newFolder(s)
	s.purger.start()
	s.folder.start()
	return s, nil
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
	if s.writeDB, err = sql.Open("sqlite3", sqlfile.DSN(path, true)); err != nil {
		return sqlfile.Wrap("open", err)
	}
	conn, err := s.writeDB.Conn(ctx)
	if err != nil {
		return sqlfile.Wrap("open", err)
	}
	s.writer = &writer{conn: conn}
	if err := setJournal(conn, "wal"); err != nil {
		return err
	}
	if s.file, err = os.Open(path); err != nil {
		return fmt.Errorf("mvcc: %w", err)
	}
	if s.readDB, err = sql.Open("sqlite3", sqlfile.DSN(path, false)); err != nil {
		return sqlfile.Wrap("open for reading", err)
	}
	s.readDB.SetMaxIdleConns(readers)
	version, err := s.check(ctx, conn, path)
	if err != nil {
		return err
	}
	s.readDB.SetMaxOpenConns(readers) // the limit is set late because the integrity check uses more connections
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
		err := s.watermark.check(ctx, conn, recovered.Tail().Revision, olderIsLoss)
		if errors.Is(err, errLostCommits) && o.acceptLoss != nil {
			o.acceptLoss("a file is missing or damaged")
		} else if err != nil {
			return err
		}
	}
	if err := s.identify(ctx, conn, o); err != nil {
		return err
	}
	if err := checkTrusted(path, s.Incarnation()); err != nil {
		return err
	}
	convert := newConverter(conn, o.Dir, func(reached, end record.Revision) {
		s.log.Info("converting the local copy to this version's layout", "event", logevent.DataConverting, "revision", reached, "up_to", end)
	})
	if err := convert.Upgrade(ctx, version); err != nil {
		return err
	}
	if err := fsutil.SyncDir(o.Dir); err != nil {
		return fmt.Errorf("mvcc: sync data directory: %w", err)
	}
	// A checkpoint restarts the WAL, so checkWAL never sees the torn frames of an earlier crash.
	if hadWAL {
		if err := s.writer.exec("PRAGMA wal_checkpoint(PASSIVE)"); err != nil && !commitRefused(err) {
			return sqlfile.Wrap("checkpoint", err)
		}
	}
	return s.beginUse(ctx, conn, path, recovered)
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
func (s *Store) beginUse(ctx context.Context, conn *sql.Conn, path string, recovered recovery) error {
	if err := addChecksum(ctx, conn); err != nil {
		return err
	}
	if err := checkIndexes(ctx, conn); err != nil {
		return err
	}
	if err := makeWALRoom(path + "-wal"); err != nil {
		return err
	}
	s.noteWAL()
	if err := s.writer.prepare(); err != nil {
		return err
	}
	d, err := readDurable(ctx, conn)
	if err != nil {
		return err
	}
	if err := s.measure(s.writer); err != nil {
		return sqlfile.Wrap("read the file's size", err)
	}
	if err := discardStaged(conn); err != nil { // a crash during a load leaves staged tables behind
		return sqlfile.Wrap("discard an unfinished load", err)
	}
	if s.journal, err = journal.Open(path + journalSuffix); err != nil {
		return fmt.Errorf("%w: open the journal: %w", ErrDisk, err)
	}
	s.journalFile, _ = os.Stat(path + journalSuffix)
	s.watermark.mark.incarnation, s.watermark.mark.start = sumOf([]byte(s.Incarnation())), s.startCount
	recovered.After = d.tail // readJournal doesn't know the tail of an earlier schema
	s.install(d, &recovered.unfolded)
	s.logged.Store(&d.logged)
	if d.logged.pos.Less(recovered.logged.pos) {
		s.logged.Store(&recovered.logged)
	}
	s.values.readAhead = readAhead{ctx: s.ctx, file: s.file, memory: memory.Physical().Bytes, size: func() int64 { return s.size.Load().total }}
	s.values.connect(path)
	return nil
}

// check creates the tables of a new file, or looks for damage in an existing one. It returns the file's schema.
func (s *Store) check(ctx context.Context, conn *sql.Conn, path string) (version int, err error) {
	switch version, err = schema.ReadVersion(ctx, conn); {
	case err != nil:
		return 0, err
	case version == 0:
		return schema.Version, schema.Create(conn)
	case version >= schema.FirstWithBlocks:
		return version, checkFile(path, func() error { return s.checkKeys(ctx) })
	}
	// Earlier schemas have no checksums, so SQLite checks the whole file before it is converted.
	info, err := s.file.Stat()
	if err != nil {
		return 0, fmt.Errorf("mvcc: %w", err)
	}
	var read atomic.Int64
	defer prefetch(s.file, info.Size(), &read)()
	defer wait.Every(progressEvery, func() {
		s.log.Info("checking the local copy", "event", logevent.DataChecking, "read_mb", read.Load()>>20, "of", info.Size()>>20)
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
func (s *Store) identify(ctx context.Context, c *sql.Conn, o Options) error {
	tx, err := c.BeginTx(ctx, nil)
	if err != nil {
		return sqlfile.Wrap("begin", err)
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
		return sqlfile.Wrap("read identity", err)
	}
	s.startCount++
	if _, err := tx.ExecContext(ctx, "UPDATE meta SET incarnation = ?, start_count = ?", incarnation, s.startCount); err != nil {
		return sqlfile.Wrap("count the start", err)
	}
	if err := tx.Commit(); err != nil {
		return sqlfile.Wrap("count the start", err)
	}
	s.incarnation.Store(&incarnation)
	return nil
}

// newIncarnation returns 128 random bits, so that no two files share an incarnation.
func newIncarnation() string {
	var b [16]byte
	rand.Read(b[:]) // never fails (crypto/rand)
	return hex.EncodeToString(b[:])
}

// Incarnation identifies this SQLite file. A node whose file was lost, replaced or rolled back has a new incarnation,
// and no longer counts as the same voter.
func (s *Store) Incarnation() string { return *s.incarnation.Load() }

// StartCount returns the number of times that this incarnation has been opened, starting at 1.
func (s *Store) StartCount() int64 { return s.startCount }

// Close stops the background work, folds the journal, saves the logged position, waits for running reads, and unlocks
// the directory. Snapshots stay readable.
func (s *Store) Close() error {
	if s.closed.Load() {
		return nil
	}
	s.cancel()
	s.purger.done.Wait()
	s.folder.done.Wait()
	s.dropPreload()
	var err error
	if s.poisoned.Load() == nil {
		err = s.endJournal()
	}
	if s.closed.Swap(true) {
		return nil
	}
	return errors.Join(err, s.endLoad(), s.release())
}

func (s *Store) release() error {
	s.cancel()
	s.values.readAhead.wait()
	var errs []error
	for _, v := range []*valueReaders{s.values.shared, s.values.sequenced} {
		if v != nil {
			errs = append(errs, v.close())
		}
	}
	if s.readDB != nil {
		errs = append(errs, sqlfile.CloseDB(s.readDB))
	}
	if s.journal != nil {
		s.tailMu.Lock()
		errs = append(errs, s.journal.Close())
		s.tailMu.Unlock()
	}
	if s.writer != nil {
		errs = append(errs, s.writer.close())
	}
	if s.writeDB != nil {
		errs = append(errs, sqlfile.CloseDB(s.writeDB))
	}
	for _, f := range []*os.File{s.file, s.lock} {
		if f != nil {
			errs = append(errs, f.Close())
		}
	}
	return errors.Join(errs...)
}

// Dir returns the data directory.
func (s *Store) Dir() string { return s.dir }

// Tail returns the position of the last stored record, or zero if there is none.
func (s *Store) Tail() record.Pos { return s.state.Load().tail }

// SetLogged records that the object log has everything up to pos. The argument first is the first revision of the chunk
// that contains pos. The position is only saved with the next append or transaction.
// SetLogged ignores a position that is older than the current one.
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

// LoggedStored reports whether SQLite has the result of Logged. Otherwise that may not survive a crash.
func (s *Store) LoggedStored() bool { return s.state.Load().logged == *s.logged.Load() }

// Logged returns the newest position passed to SetLogged. ok is false if none is known.
func (s *Store) Logged() (first record.Revision, pos record.Pos, ok bool) {
	l := s.logged.Load()
	return l.first, l.pos, l.pos.Revision > 0
}

type fileSize struct {
	total, inUse int64
	loading      bool // the file has staged or discarded tables
	disk         disk
}

// live returns the bytes in use without the dead values. It is never 0, although f and d may be one commit apart.
func (f fileSize) live(d *durable) int64 { return max(f.inUse-d.Slack, block.Size) }

const selectSize = `SELECT page_size * page_count, page_size * (page_count - freelist_count),
	EXISTS (SELECT 1 FROM sqlite_schema WHERE name GLOB '*_loading' OR name GLOB '` + schema.DiscardPrefix + `*')
	FROM pragma_page_size, pragma_page_count, pragma_freelist_count`

// sizeEvery is the interval between size measurements during continuous appends. A measurement costs as much as storing
// a few records.
const sizeEvery = time.Second

// Size returns the size of the SQLite file and the bytes in use, as of the last transaction. The last second of
// transactions is estimated. Dead values don't count as in use, and the WAL and the journal are excluded. Size doesn't block.
func (s *Store) Size() (total, inUse int64) {
	size := s.size.Load()
	return size.total, size.live(s.state.Load())
}

// HistorySize returns the bytes in use, or 0 while they include the staged or discarded tables of a load.
func (s *Store) HistorySize() int64 {
	size := s.size.Load()
	if size.loading {
		return 0
	}
	return size.live(s.state.Load())
}

// grow adds the bytes of an append to the size, until the next measurement.
func (s *Store) grow(bytes int) {
	size := *s.size.Load()
	size.inUse += int64(bytes)
	size.disk.free -= max(0, size.inUse-size.total)
	size.total = max(size.total, size.inUse)
	s.size.Store(&size)
}

// measure updates the size, including the changes of the current transaction.
func (s *Store) measure(w *writer) error {
	var row [3]int64
	if err := sqlfile.QueryInts(w.size, row[:]); err != nil {
		return err
	}
	s.size.Store(&fileSize{total: row[0], inUse: row[1], loading: row[2] != 0, disk: diskOf(s.dir)})
	s.measured = time.Now()
	return nil
}
