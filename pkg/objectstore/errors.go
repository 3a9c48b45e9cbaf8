package objectstore

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/netsy-io/netsy/internal/base/redact"
)

// Every error of a Store wraps exactly one of these.
var (
	// ErrNotFound: the object does not exist.
	ErrNotFound = errors.New("object not found")
	// ErrPreconditionFailed: the write was refused because its condition did not
	// hold when it was last tried (see Store on echoes of one's own success).
	ErrPreconditionFailed = errors.New("precondition failed")
	// ErrUnavailable: throttled, a server error, no connection. The operation had
	// no effect; trying again later is right.
	ErrUnavailable = errors.New("object storage unavailable")
	// ErrUnknownOutcome: the write may have happened, or may still.
	ErrUnknownOutcome = errors.New("outcome unknown: the write may have happened")
	// ErrPermanent: trying again can't help: credentials, permissions, a missing
	// bucket, a malformed request.
	ErrPermanent = errors.New("object storage refused")
)

// ErrNoCredentials is the cause of an ErrPermanent that time may mend after all: the credentials, or the region, come
// from a file or a service that isn't there yet. No request was sent to the bucket.
var ErrNoCredentials = errors.New("no credentials")

// ErrNoSpace is the cause of a failed write if the store is full, or its quota is used up.
var ErrNoSpace = errors.New("no space")

// ErrAbandoned is the cause with which a caller cancels a Put because a second Put of the same bytes has succeeded.
// Metrics don't count such a request as a failure of the store.
var ErrAbandoned = fmt.Errorf("%w: another request has done the same", context.Canceled)

// Error says which operation on which key failed, and of which kind it is.
type Error struct {
	Kind error  // one of the sentinels above
	Op   string // get, put, delete, list, stat
	Key  string // key or prefix, as the caller gave it
	Err  error  // the cause, never nil
	// Hint is for people: in one line what is wrong, and the next step. Empty where Err
	// says it well enough.
	Hint string
}

// Error returns the hint if there is one; Detail has the rest. Neither contains a secret.
func (e *Error) Error() string {
	if e.Hint != "" {
		return redact.Text(e.Hint)
	}
	return e.Detail()
}

// Detail returns all that is known, for debug logs.
func (e *Error) Detail() string {
	return redact.Text(fmt.Sprintf("objectstore: %s %q: %v: %v", e.Op, e.Key, e.Kind, e.Err))
}

// Message is err for people: where object storage is the cause, that comes first, and what
// was being done behind it.
func Message(err error) string {
	text := err.Error()
	if e, ok := errors.AsType[*Error](err); ok && e.Hint != "" {
		if doing, ok := strings.CutSuffix(text, ": "+e.Error()); ok {
			return fmt.Sprintf("%s (%s)", e.Error(), doing)
		}
	}
	return text
}

// Unwrap lets errors.Is and errors.As reach both the kind and the cause.
func (e *Error) Unwrap() []error { return []error{e.Kind, e.Err} }

// Errorf makes an Error of the given kind with a formatted cause.
func Errorf(kind error, op, key, format string, args ...any) error {
	return &Error{Kind: kind, Op: op, Key: key, Err: fmt.Errorf(format, args...)}
}

// Retryable reports whether doing the operation again later can help and can't
// harm. It is false for ErrUnknownOutcome: what to do then is the caller's to say.
func Retryable(err error) bool { return errors.Is(err, ErrUnavailable) }
