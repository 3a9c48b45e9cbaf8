package etcdsnap

import (
	"errors"
	"fmt"
)

// Error classes. Every error about a file's contents or state wraps one of these, but file system errors don't.
var (
	// ErrCorrupt means that the file is damaged, or is not an etcd snapshot.
	ErrCorrupt = errors.New("etcdsnap: not a valid etcd snapshot")

	// ErrNoHash means that the file doesn't end with a hash. It is either a member's own database, or truncated.
	ErrNoHash = errors.New("etcdsnap: the file has no hash")

	// ErrInUse means that a running etcd has the file open.
	ErrInUse = errors.New("etcdsnap: the file is in use")

	// ErrBehindWAL means that a member's own database may lack writes that its write-ahead log has.
	ErrBehindWAL = errors.New("etcdsnap: the database is behind its WAL")

	// ErrUnsupported means that the contents are valid, but can't be converted.
	ErrUnsupported = errors.New("etcdsnap: not supported")
)

// Error describes a problem with a file, and its location.
type Error struct {
	Class error
	At    string // "page 12", "revision 7/0", "lease 00000000000000ff"; may be empty
	Err   error
}

func (e *Error) Error() string {
	if e.At == "" {
		return fmt.Sprintf("%v: %v", e.Class, e.Err)
	}
	return fmt.Sprintf("%v: %s: %v", e.Class, e.At, e.Err)
}

// Unwrap makes errors.Is find the class and the cause.
func (e *Error) Unwrap() []error { return []error{e.Class, e.Err} }

func corrupt(at, format string, args ...any) error {
	return &Error{Class: ErrCorrupt, At: at, Err: fmt.Errorf(format, args...)}
}

func unsupported(at, format string, args ...any) error {
	return &Error{Class: ErrUnsupported, At: at, Err: fmt.Errorf(format, args...)}
}
