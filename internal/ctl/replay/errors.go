package replay

import (
	"errors"
	"fmt"
	"strings"
)

var (
	// ErrUnreachable: the target isn't in what the bucket still holds. The error is an
	// *UnreachableError.
	ErrUnreachable = errors.New("the target can't be reached")
	// ErrGap: the beginning of a span can be reached, but not all changes from there to its end.
	ErrGap = errors.New("the bucket doesn't have every change")
	// ErrMoving: the compactor freed what was being read each time it was tried.
	ErrMoving = errors.New("snapshots keep changing while they are read: try again, or while no compactor runs")
)

// maxTried keeps the message readable when a bucket has many snapshots.
const maxTried = 4

// UnreachableError says what can be reached instead.
type UnreachableError struct {
	Target       Target
	Below, Above *Point   // the nearest that can be; nil: none on that side
	Tried        []string // each way that there might have been, and why it isn't one
}

func (e *UnreachableError) Error() string {
	s := fmt.Sprintf("%v: %v; the nearest below is %v, the nearest above is %v", ErrUnreachable, e.Target, e.Below, e.Above)
	if len(e.Tried) > 0 {
		s += "; tried " + strings.Join(e.Tried[:min(len(e.Tried), maxTried)], "; ")
	}
	if more := len(e.Tried) - maxTried; more > 0 {
		s += fmt.Sprintf("; and %d more", more)
	}
	return s
}

func (e *UnreachableError) Unwrap() error { return ErrUnreachable }

// replayError says why the target can't be reached from one base. It may be reachable from another.
type replayError struct {
	err        error
	tooNew     bool // the base begins after the target, and so does every later base
	deadEnd    bool // the chunks after the base end too early, as they would after every earlier base
	afterSince bool // the replay has reached the beginning of its span, but not the end
}

func (e *replayError) Error() string { return e.err.Error() }
func (e *replayError) Unwrap() error { return e.err }

func noReplay(format string, args ...any) *replayError {
	return &replayError{err: fmt.Errorf(format, args...)}
}
