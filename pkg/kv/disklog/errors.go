package disklog

import (
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// Errors of Open.
var (
	// ErrLocked means that another process has locked the data directory.
	ErrLocked = errors.New("mvcc: data directory is in use by another process")
	// ErrCorrupt means that the SQLite file is damaged or is not a Netsy database. After SetAside has moved it, the
	// node starts as a new incarnation.
	ErrCorrupt = sqlfile.ErrCorrupt
	// ErrNewerSchema means that a later version of Netsy wrote the file.
	ErrNewerSchema = sqlfile.ErrNewerSchema
)

// Errors of writes.
var (
	// ErrDisk means that the disk is full or read-only, or returned an I/O error. Nothing was stored.
	ErrDisk = sqlfile.ErrDisk
	// ErrPoisoned means that a commit failed with an unknown outcome. The log refuses all later writes until it is
	// reopened, which reads the actual state from disk.
	ErrPoisoned = errors.New("mvcc: outcome of a commit is unknown, the store takes no more writes until it is opened again")
	// ErrClosed means that the log has been closed.
	ErrClosed = errors.New("mvcc: store is closed")
	// ErrStaleLoad means that the stored history changed during a load.
	ErrStaleLoad = errors.New("mvcc: the stored history has changed since the load began")
	// ErrLoading means that another load is in progress.
	ErrLoading = errors.New("mvcc: another load is under way")
	// ErrNotStored is returned for a revision beyond the stored history.
	ErrNotStored = errors.New("mvcc: revision is not stored yet")
	// ErrRevisionBack is returned by Publish for a revision below the published one.
	ErrRevisionBack = errors.New("mvcc: published revision would decrease")
)

// IdentityError reports that the data directory belongs to another cluster or node.
type IdentityError struct{ Field, Stored, Given string }

func (e *IdentityError) Error() string {
	return fmt.Sprintf("mvcc: data directory belongs to %s %q, this process is configured as %q; use its own data directory",
		e.Field, e.Stored, e.Given)
}

// PromisedError reports that the node has promised a higher epoch.
type PromisedError struct{ Promised, Epoch record.Epoch }

func (e *PromisedError) Error() string {
	return fmt.Sprintf("mvcc: epoch %d refused: epoch %d is promised", e.Epoch, e.Promised)
}

// ServedError reports that the node has already been Primary of this or a later epoch. A Primary that restarts loses
// its term.
type ServedError struct{ Served, Epoch record.Epoch }

func (e *ServedError) Error() string {
	return fmt.Sprintf("mvcc: epoch %d can't be served: epoch %d was already served; a new epoch is needed", e.Epoch, e.Served)
}

// OrderError reports records that don't continue the stored history.
type OrderError struct {
	After record.Pos // position of the previous record
	Got   record.Pos
	Sub   int32
	Why   string
}

func (e *OrderError) Error() string {
	return fmt.Sprintf("mvcc: record %v.%d can't follow %v: %s", e.Got, e.Sub, e.After, e.Why)
}

// LoadError reports that the records of a load don't form a valid snapshot.
type LoadError = kvbase.LoadError

// DivergedError reports that this copy lacks the position that it was assumed to share with another copy.
type DivergedError struct {
	Agreed record.Pos
	Held   record.Pos // the position stored at that revision, or zero
}

func (e *DivergedError) Error() string {
	return fmt.Sprintf("mvcc: %v is not in this copy, which holds %v there", e.Agreed, e.Held)
}

// TruncateError reports that a truncation would remove published or compacted revisions.
type TruncateError struct {
	Revision record.Revision
	Floor    record.Revision
	What     string // describes Floor, such as "published" or "compaction"
}

func (e *TruncateError) Error() string {
	return fmt.Sprintf("mvcc: can't truncate after revision %d: the %s revision is %d", e.Revision, e.What, e.Floor)
}
