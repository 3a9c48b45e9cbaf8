package primary

import (
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/record"
)

// What a proposal can end with besides its result.
var (
	// ErrNotPrimary: there is no active term here; the proposal was certainly not applied.
	ErrNotPrimary = errors.New("primary: not the active Primary")
	// ErrUnknownOutcome: the term ended while the proposal was being committed; it
	// may have been applied, or may be by the next Primary.
	ErrUnknownOutcome = errors.New("primary: the outcome of the write is unknown")
	// ErrDraining: the Primary is handing over; the proposal was certainly not applied.
	ErrDraining = errors.New("primary: draining, no new writes are taken")
	// ErrQueueFull: more proposals wait than the queue holds; certainly not applied.
	ErrQueueFull = errors.New("primary: too many writes are waiting")
	// ErrNoSpace: so much is not in object storage yet that no more values are taken until
	// it can be reached; certainly not applied. Deletes go on.
	ErrNoSpace = errors.New("primary: too much is not in object storage yet")
	// ErrQuota is an ErrNoSpace: the data has reached the operator's quota.
	ErrQuota error = &refusal{"the data has reached the quota", ErrNoSpace}
	// ErrDiskFull is an ErrNoSpace: what is left of the disk is kept for deletes and compaction.
	ErrDiskFull error = &refusal{"the disk is nearly full", ErrNoSpace}
	// ErrTenantQuota is an ErrNoSpace for the users of one role.
	ErrTenantQuota error = &refusal{"the keys of a role have reached its quota", ErrNoSpace}
	// ErrTenantWrites is an ErrQueueFull for the users of one role.
	ErrTenantWrites error = &refusal{"the users of a role write faster than its quota allows", ErrQueueFull}
)

// refusal is a special case of another error.
type refusal struct {
	text string
	is   error
}

func (e *refusal) Error() string { return "primary: " + e.text }
func (e *refusal) Unwrap() error { return e.is }

// Why a term ended or could not begin.
var (
	// ErrDeposed: a higher epoch exists, or cluster.json no longer names this Primary.
	ErrDeposed = errors.New("primary: deposed")
	// ErrStopped: the node asked the term to end.
	ErrStopped = errors.New("primary: stopped")
	// ErrStorageUnavailable: object storage hasn't taken what waits for it for too long, as seen
	// from here.
	ErrStorageUnavailable = errors.New("primary: object storage can't be reached")
)

// BeyondOriginError: no term of this cluster has begun, and the local copy has more than
// the snapshot that the cluster begins with.
type BeyondOriginError struct{ Origin, Tail record.Pos }

func (e *BeyondOriginError) Error() string {
	return fmt.Sprintf("primary: the cluster begins at %v, and the local copy goes on to %v: it is of the cluster that this one was restored from; remove the data directory", e.Origin, e.Tail)
}

// HigherEpochError says where a starting or active Primary met a later term.
type HigherEpochError struct {
	Own, Seen record.Epoch
	Where     string
}

func (e *HigherEpochError) Error() string {
	return fmt.Sprintf("primary: epoch %d is over: %s has epoch %d", e.Own, e.Where, e.Seen)
}

func (e *HigherEpochError) Unwrap() error { return ErrDeposed }
