// Package disklog stores a node's copy of the history, and its promises, in a data directory. It knows records and
// revisions, but holds no state of the keys, and evaluates no request. See DESIGN.md.
package disklog

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// Options configures a Log. Dir, ClusterID and NodeID are required.
type Options struct {
	Dir       string // data directory; created if missing, locked while open
	ClusterID string
	NodeID    string
	Logger    hclog.Logger
	Metrics   *Metrics

	// NewIncarnation gives the directory a new incarnation but keeps its contents. Set it if the directory may be an
	// older copy of the node's disk.
	NewIncarnation bool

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

// Log is one node's history on disk. Its methods are safe for concurrent use, and writes are serialized.
//
// The history is a sequence of revisions, which Append extends and syncs. Four marks move along it. Once the caller has
// published its state after a start or a load, they are in this order:
//
//	purged < compaction revision ≤ published revision ≤ tail
//
// Records above the published revision may still be uncommitted, so a new Primary may have them removed (Follow). The Log
// never removes a published record that way. Clients may read from the compaction revision on. Below it, the purger deletes
// the records that later ones have superseded, once the object log has them (SetLogged). So at and below the purged
// revision, only the last record of each live key remains.
//
// The Log also keeps the node's promises in elections. It checks and stores them in the same step as records, so no record
// of a deposed Primary can follow a promise to its successor.
//
// The Log's parts are built on the database, which owns the files and their transactions. The purger works in the
// background, a Load replaces the whole history by a snapshot, and RecordReader and KeyReader only read.
type Log struct {
	*RecordReader

	db     *database
	values *valueFetcher
	purger *purger
	load   atomic.Pointer[Load] // the load in progress, if any

	largeDeletion int // see Options

	unconfirmed, disputed Mark
}

// Open locks the data directory, opens or creates the SQLite file, checks that its keys are intact and that it belongs
// to this node, and increments the start count. It converts the file of an earlier version. It can fail with ErrLocked,
// ErrCorrupt, ErrNewerSchema, ErrDisk or an *IdentityError.
func Open(ctx context.Context, o Options) (*Log, error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	db, err := openDatabase(ctx, o)
	if err != nil {
		return nil, err
	}
	l := &Log{RecordReader: &RecordReader{db}, db: db, values: newValueFetcher(db), largeDeletion: o.LargeDeletion}
	l.readMarks()
	l.purger = newPurger(db, func() bool { return l.load.Load() != nil })
	l.purger.start()
	db.folder.start()
	return l, nil
}

// Close stops the background work, folds the journal, saves the logged position, waits for running reads, and unlocks
// the directory.
func (l *Log) Close() error {
	if l.db.closed.Load() {
		return nil
	}
	l.db.cancel()
	l.purger.done.Wait()
	l.db.folder.done.Wait()
	var err error
	if l.db.poisoned.Load() == nil {
		err = l.db.endJournal()
	}
	if l.db.closed.Swap(true) {
		return nil
	}
	return errors.Join(err, l.endLoad(), l.values.close(), l.db.close())
}

// Incarnation identifies this SQLite file. A node whose file was lost, replaced or rolled back has a new incarnation,
// and no longer counts as the same voter.
func (l *Log) Incarnation() string { return l.db.incarnation }

// StartCount returns the number of times that this incarnation has been opened, starting at 1.
func (l *Log) StartCount() int64 { return l.db.startCount }

// Dir returns the data directory.
func (l *Log) Dir() string { return l.db.dir }

// Tail returns the position of the last stored record, or zero if there is none.
func (l *Log) Tail() record.Pos { return l.db.tail() }

// SetLogged records that the object log has everything up to pos. The argument first is the first revision of the chunk
// that contains pos. The position is only saved with the next append or transaction.
// SetLogged ignores a position that is older than the current one.
func (l *Log) SetLogged(first record.Revision, pos record.Pos) {
	for {
		old := l.db.logged.Load()
		if !old.pos.Less(pos) {
			return
		}
		if l.db.logged.CompareAndSwap(old, &loggedPos{first: first, pos: pos}) {
			st := l.db.state.Load()
			l.purger.logged(purgeTarget(st.compact, pos.Revision), st.purged)
			return
		}
	}
}

// LoggedStored reports whether SQLite has the result of Logged. Otherwise that may not survive a crash.
func (l *Log) LoggedStored() bool { return l.db.loggedStored() }

// Logged returns the newest position passed to SetLogged. ok is false if none is known.
func (l *Log) Logged() (first record.Revision, pos record.Pos, ok bool) {
	known := l.db.logged.Load()
	return known.first, known.pos, known.pos.Revision > 0
}
