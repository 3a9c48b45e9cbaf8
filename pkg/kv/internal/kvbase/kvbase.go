// Package kvbase has the terms that the log on disk (package disklog) and the state in memory (package keyspace) share,
// so that neither imports the other.
package kvbase

import (
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/record"
)

// Errors of reads. Other packages use the first three through package mvcc, which joins the two parts, and the
// last through package disklog.
var (
	// ErrCompacted means that the revision is below the compaction revision.
	ErrCompacted = errors.New("mvcc: required revision has been compacted")
	// ErrFutureRev means that the revision has not been reached yet.
	ErrFutureRev = errors.New("mvcc: required revision is a future revision")
	// ErrOvertaken means that a load has replaced the history, so the published state is no longer fully readable. A
	// newer state will be published soon.
	ErrOvertaken = errors.New("mvcc: the current state is being replaced by a later one")
	// ErrCorrupt means that the stored history is damaged.
	ErrCorrupt = errors.New("mvcc: database file is corrupt")
)

// MissingError reports that a value to which a state refers is not stored. It counts as ErrCorrupt, unless the reader
// finds that its state has been compacted meanwhile.
type MissingError struct{ Pos Pos }

func (e *MissingError) Error() string {
	return fmt.Sprintf("%v: there is no record at revision %d", ErrCorrupt, e.Pos.Revision())
}

func (e *MissingError) Unwrap() error { return ErrCorrupt }

// LoadError reports that the records of a load don't form a valid snapshot.
type LoadError struct {
	Revision record.Revision // where the problem was detected
	Why      string
}

func (e *LoadError) Error() string {
	return fmt.Sprintf("mvcc: loaded records are refused: revision %d: %s; take another snapshot", e.Revision, e.Why)
}
