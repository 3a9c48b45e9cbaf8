package primary

import (
	"context"
	"errors"
	"slices"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/node/catchup"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Reason says why a term ended, or could not begin. See "Why a term ends" in DESIGN.md.
type Reason string

const (
	Stopped           Reason = "stopped"
	HandedOver        Reason = "handed-over"
	Superseded        Reason = "superseded"
	ChunksMissing     Reason = "chunks-missing"
	DiskFailed        Reason = "disk-failed"
	BucketUnreachable Reason = "bucket-unreachable"
	BucketUnusable    Reason = "bucket-unusable"
	Unexpected        Reason = "unexpected"
)

// endError is the error of a term that has ended.
type endError struct {
	reason Reason
	error
}

func (e *endError) Unwrap() error { return e.error }

// causes classifies the errors of the layers below. The first row that matches applies.
var causes = []struct {
	reason Reason
	is     []error
	has    []func(error) bool
}{
	{Stopped, []error{ErrStopped, disklog.ErrClosed}, nil},
	{Superseded,
		[]error{ErrDeposed, objectlog.ErrSlotFreed},
		[]func(error) bool{has[*disklog.PromisedError], has[*disklog.ServedError]}},
	{DiskFailed, []error{disklog.ErrDisk, disklog.ErrPoisoned, disklog.ErrCorrupt}, nil},
	{BucketUnreachable, []error{
		ErrStorageUnavailable, objectstore.ErrUnavailable, objectstore.ErrPermanent,
		objectstore.ErrUnknownOutcome, objectlog.ErrOutcomeUnknown, context.DeadlineExceeded,
	}, nil},
	{BucketUnusable,
		[]error{catchup.ErrUnplaced, objectlog.ErrGap, datafile.ErrKey, datafile.ErrUnsupported, registry.ErrNotFound},
		[]func(error) bool{
			objectlog.Damaged, has[*objectlog.ChainError], has[*BeyondOriginError],
			has[*registry.DamagedError], has[*registry.MismatchError],
		}},
}

func has[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// ReasonOf returns the reason for an error of Start or Term.Err.
func ReasonOf(err error) Reason {
	if e, ok := errors.AsType[*endError](err); ok {
		return e.reason
	}
	for _, c := range causes {
		if slices.ContainsFunc(c.is, func(target error) bool { return errors.Is(err, target) }) ||
			slices.ContainsFunc(c.has, func(matches func(error) bool) bool { return matches(err) }) {
			return c.reason
		}
	}
	return Unexpected
}
