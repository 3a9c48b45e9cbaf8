package snapshot

import (
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/record"
)

// Read errors.
var (
	// ErrChanged means that the object was replaced during the read. Netsy never overwrites a snapshot, so another
	// program is writing under this prefix.
	ErrChanged = errors.New("the snapshot changed while it was read")
)

// Merge errors.
var (
	// ErrBase means that the base snapshot is missing or damaged. The caller can try the previous one.
	ErrBase = errors.New("the base snapshot can't be used")
	// ErrUnreachable means that neither the base nor the chain contains the requested revision. See UnreachableError.
	ErrUnreachable = errors.New("revision can't be reached")
	// ErrEmpty means that there is no base and no chunk to merge.
	ErrEmpty = errors.New("the object log is empty")
	// ErrInconsistent means that a record contradicts the previous record of its key. The error also wraps
	// datafile.ErrCorrupt, although each file is intact by itself.
	ErrInconsistent = errors.New("records contradict each other")
)

// Publish errors.
var (
	// ErrConflict means that a snapshot of a different history already exists at the same revision.
	ErrConflict = errors.New("a snapshot of another history already exists")
	// ErrSplitsChunk means that the snapshot ends inside one of the bucket's chunks, where readers could not continue.
	// Such a snapshot can be published only in another bucket.
	ErrSplitsChunk = errors.New("the snapshot ends within a chunk of the log")
	// ErrOutcomeUnknown means that the snapshot may have been written, or may still arrive. It is safe to retry.
	ErrOutcomeUnknown = errors.New("it is unknown whether the snapshot was or will be written")
	// ErrUnverified means that the stored snapshot differs from the uploaded one.
	ErrUnverified = errors.New("the snapshot read back is not the one that was sent")
)

// UnreachableError reports a revision that a merge can't produce. Below and Above are the nearest revisions that it
// can, or 0 if none is known.
type UnreachableError struct {
	To           record.Revision // the requested revision
	Below, Above record.Revision
	Err          error // the cause; never nil
}

func (e *UnreachableError) Error() string {
	near := "none is known nearby"
	switch {
	case e.Below > 0 && e.Above > 0:
		near = fmt.Sprintf("the nearest are %d and %d", e.Below, e.Above)
	case e.Below > 0:
		near = fmt.Sprintf("the nearest is %d", e.Below)
	case e.Above > 0:
		near = fmt.Sprintf("the nearest is %d", e.Above)
	}
	return fmt.Sprintf("snapshot: %v: %d: %v; %s", ErrUnreachable, e.To, e.Err, near)
}

// Unwrap exposes both ErrUnreachable and Err to errors.Is and errors.As.
func (e *UnreachableError) Unwrap() []error { return []error{ErrUnreachable, e.Err} }
