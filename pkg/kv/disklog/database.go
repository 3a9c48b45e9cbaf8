package disklog

import (
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/journal"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/record"
)

// readers bounds the connections that read history (old revisions, watch catch-up,
// uploads). They are CPU-bound in SQLite; more would only add memory (2 MiB of page
// cache each). Further readers wait.
const readers = 4

// dbName is the name of the SQLite file in the data directory.
const dbName = "netsy.db"

// database is the files of a data directory: SQLite's, the journal and the lock. It offers transactions on them.
//
// One writer changes the files. A small append is a frame in the journal, which the folder moves to SQLite later. Every
// other change is a SQLite transaction, which begins with such a fold (write). After the sync, and never before, the writer
// installs the new durable state in memory, where anyone may read it without a lock. If the outcome of a sync is unknown, the
// database is poisoned, and refuses all further writes.
//
// A reader gets a SQLite transaction that continues into the journal's records (read). It neither folds nor blocks the writer.
//
// The locks are taken in this order: a Load's mutex, publishMu, tailMu, the writer's mutex, collecting, installMu.
type database struct {
	logger  hclog.Logger
	metrics *Metrics
	dir     string

	beforeWrite func()       // see Options
	writeError  func() error // see Options
	readFailed  func(error)  // see Options

	ctx    context.Context // cancelled by Log.Close; for work that has no caller's context
	cancel context.CancelFunc

	// The files and the connections.
	lock        *os.File
	watermark   watermarkFile
	file        *os.File // SQLite's, for read-ahead and writeback; kept open because closing it would drop SQLite's fcntl(2) lock
	writeDB     *sql.DB
	writer      *writer
	readDB      *sql.DB
	collecting  chan struct{}               // held to take all of readDB's connections; of two callers at once, neither would get them all
	wal         atomic.Pointer[fs.FileInfo] // identifies the WAL's file; nil while there is none
	withoutWAL  atomic.Bool                 // see leaveWAL; changed under the writer's mutex
	journalFile fs.FileInfo                 // nil if the disk had no room for it

	// tailMu is held to change the tail or a promise, and guards the journal.
	tailMu    sync.Mutex
	journal   *journal.Writer
	frameData []byte // reused for each frame
	folder    *folder

	// What the files hold.
	incarnation string
	startCount  int64
	installMu   sync.Mutex              // held to replace state and unfolded, as an append and a fold may do at once
	state       atomic.Pointer[durable] // as of the last commit or append
	unfolded    atomic.Pointer[unfolded]
	logged      atomic.Pointer[loggedPos] // may be ahead of state.logged
	compacted   atomic.Int64              // see Log.CompactRevision
	size        atomic.Pointer[fileSize]
	measured    time.Time // when size was last measured; guarded by the writer's mutex

	publishMu         sync.Mutex // held to raise published, and to remove records
	published         atomic.Int64
	committedSetAside atomic.Int64

	// Caches that the readers share.
	deletions      deletionCache
	largeRevisions block.LargeRevisions

	poisoned atomic.Pointer[error]
	closed   atomic.Bool
}

func (db *database) tail() record.Pos                   { return db.state.Load().tail }
func (db *database) publishedRevision() record.Revision { return record.Revision(db.published.Load()) }
func (db *database) compactRevision() record.Revision   { return record.Revision(db.compacted.Load()) }
func (db *database) loggedStored() bool                 { return db.state.Load().logged == *db.logged.Load() }

// close closes whatever has been opened, and unlocks the directory last.
func (db *database) close() error {
	db.cancel()
	var errs []error
	if db.readDB != nil {
		errs = append(errs, sqlfile.CloseDB(db.readDB))
	}
	if db.journal != nil {
		db.tailMu.Lock()
		errs = append(errs, db.journal.Close())
		db.tailMu.Unlock()
	}
	if db.writer != nil {
		errs = append(errs, db.writer.close())
	}
	if db.writeDB != nil {
		errs = append(errs, sqlfile.CloseDB(db.writeDB))
	}
	for _, f := range []*os.File{db.file, db.lock} {
		if f != nil {
			errs = append(errs, f.Close())
		}
	}
	return errors.Join(errs...)
}
