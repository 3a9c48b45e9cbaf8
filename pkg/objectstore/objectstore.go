// Package objectstore defines Netsy's interface to object storage. All permanent data goes through Store. Packages s3,
// gcs, azure and file implement it, and package storetest provides the conformance suite that each must pass.
package objectstore

import (
	"context"
	"fmt"
	"io"
	"time"
)

// Store is a flat map from keys to immutable objects, with conditional writes.
//
// Every implementation obeys this contract:
//
//   - Reads are strongly consistent: a Get, Stat or List observes every Put or Delete that returned (or took effect)
//     before it began.
//   - Put is atomic: readers see all of an object or none of it. Among concurrent Puts with IfAbsent on a missing key,
//     or with IfMatch on the same version, exactly one succeeds.
//   - A failed precondition returns ErrPreconditionFailed. Because a client library may retry internally, the conflict
//     may be with the caller's own successful write. Callers that need to know read the object back.
//   - A conditional Put may be sent twice if the response is slow. The duplicate may arrive after the call has
//     returned, and then takes effect if its condition holds.
//   - A throttled write has no effect. It is either resent after the delay that the store requires, or reported as
//     ErrUnavailable.
//   - ErrUnknownOutcome from Put or Delete means that the write may have happened, may happen later, or may never
//     happen. It is never returned when the outcome is known. It is the only error after which the write may exist.
//   - Keys are non-empty, slash-separated strings of [a-zA-Z0-9._/-], with no empty, "." or ".." segments. The store
//     adds and removes the configured key prefix.
//   - All methods are safe for concurrent use, and honour ctx. A Put or Delete interrupted by ctx returns
//     ErrUnknownOutcome if the request may have been sent.
//
// Every error wraps exactly one of [ErrNotFound], [ErrPreconditionFailed], [ErrUnavailable], [ErrUnknownOutcome] and
// [ErrPermanent].
type Store interface {
	// Get returns the whole object, or ErrNotFound. The caller closes Body.
	Get(ctx context.Context, key string) (*Object, error)

	// GetRange returns up to length bytes starting at offset. The body is empty if offset is at or beyond the end of
	// the object. A negative length reads to the end.
	GetRange(ctx context.Context, key string, offset, length int64) (*Object, error)

	// Put writes body under key if cond holds and returns the new version.
	Put(ctx context.Context, key string, body []byte, cond Condition) (Version, error)

	// PutStream is like Put, for bodies too large for memory, such as snapshots. size is the exact number of bytes in
	// body. Each attempt reads body from the start.
	PutStream(ctx context.Context, key string, body io.ReadSeeker, size int64, cond Condition) (Version, error)

	// Delete removes key if cond (Always or IfMatch) holds. Some S3-compatible servers ignore IfMatch and delete any
	// version. Callers should pass it but must not depend on it, and so should delete only keys whose later versions
	// would also be disposable.
	//
	// Deleting a missing key succeeds with Always, and returns ErrPreconditionFailed with IfMatch. Two concurrent
	// deletes of the same version may both succeed, but a delete and a Put conditional on the same version never do.
	Delete(ctx context.Context, key string, cond Condition) error

	// List returns one page of the keys that begin with prefix and are greater than startAfter, in ascending byte
	// order. If limit <= 0, the store's own page size applies. Pages never exceed 1,000 keys, and Page.More is exact.
	// Stores with real directories sort "a/b" before "a-b", so no key may begin with the name of a sibling directory.
	List(ctx context.Context, prefix, startAfter string, limit int) (Page, error)

	// Stat returns an object's metadata, or ErrNotFound.
	Stat(ctx context.Context, key string) (Info, error)

	// String returns the provider, bucket and prefix, for logs. It contains no secrets.
	String() string
}

// Retainer is implemented by stores that may retain, and charge for, overwritten or deleted objects.
type Retainer interface {
	// Retained calls fn for each version that is kept but not current. The first argument of fn is "old versions" or
	// "soft-deleted".
	Retained(ctx context.Context, fn func(how string, o Info)) error
}

// Reopener is implemented by stores that detect when their bucket has been replaced, and fail with ErrPermanent from
// then on. A caller that reopens a store must check which cluster the new bucket belongs to.
type Reopener interface {
	// Reopen switches to the bucket that has replaced the old one. It does nothing if the bucket is unchanged, and
	// fails if there is no bucket.
	Reopen(ctx context.Context) error
}

// Version is an opaque token, such as an ETag or a generation, that changes whenever an object's contents do. S3 may
// reuse a version for identical contents, so documents updated by compare-and-swap carry a random write id. The zero
// Version means no version.
type Version string

// Info describes a stored object. Modified comes from the store's clock, so an object's age must be measured against
// that clock and not the local one.
type Info struct {
	Key      string
	Size     int64
	Version  Version
	Modified time.Time
	// Archived is set by List and Get if the object's storage class can't be read without a restore.
	Archived bool
}

// Object is an open object. Info.Size is the size of the whole object, even for a range read.
type Object struct {
	Info
	Body   io.ReadCloser
	Expiry Expiry // zero unless the provider announces one, which only S3 does
}

// Expiry is the announcement that a lifecycle rule will delete an object.
type Expiry struct {
	At   time.Time
	Rule string // may be empty
}

// Page is one page of a listing.
type Page struct {
	Objects []Info
	More    bool // keys remain after the last of Objects
}

// Condition is the precondition of a write.
type Condition struct {
	kind    conditionKind
	version Version
}

type conditionKind uint8

const (
	always conditionKind = iota
	ifAbsent
	ifMatch
)

// Always writes unconditionally.
func Always() Condition { return Condition{} }

// IfAbsent writes only if the key does not exist.
func IfAbsent() Condition { return Condition{kind: ifAbsent} }

// IfMatch writes only if the key exists with exactly this version.
func IfMatch(v Version) Condition { return Condition{kind: ifMatch, version: v} }

// IsAbsent reports whether the condition is IfAbsent.
func (c Condition) IsAbsent() bool { return c.kind == ifAbsent }

// Match returns the expected version, and whether the condition is IfMatch.
func (c Condition) Match() (Version, bool) { return c.version, c.kind == ifMatch }

func (c Condition) String() string {
	switch c.kind {
	case ifAbsent:
		return "if-absent"
	case ifMatch:
		return "if-match"
	default:
		return "always"
	}
}

// TooLargeError means that ReadAll refused an object because of its size.
type TooLargeError struct{ Size, Limit int64 }

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("object has %d bytes, expected at most %d", e.Size, e.Limit)
}

// ReadAll reads a whole object into memory. To bound memory use, it returns ErrPermanent, wrapping a
// *TooLargeError, if the object is larger than limit bytes.
func ReadAll(ctx context.Context, s Store, key string, limit int64) ([]byte, Info, error) {
	o, err := s.Get(ctx, key)
	if err != nil {
		return nil, Info{}, err
	}
	defer o.Body.Close()
	if o.Size > limit {
		return nil, o.Info, Errorf(ErrPermanent, "get", key, "%w", &TooLargeError{o.Size, limit})
	}
	b, err := io.ReadAll(io.LimitReader(o.Body, limit+1))
	if err != nil {
		return nil, o.Info, Errorf(ErrUnavailable, "get", key, "reading the body: %w", err)
	}
	if int64(len(b)) != o.Size {
		return nil, o.Info, Errorf(ErrUnavailable, "get", key, "body has %d bytes, expected %d", len(b), o.Size)
	}
	return b, o.Info, nil
}

// ListAll calls fn for every key under prefix after startAfter, page by page.
func ListAll(ctx context.Context, s Store, prefix, startAfter string, fn func(Info) error) error {
	for {
		p, err := s.List(ctx, prefix, startAfter, 0)
		if err != nil {
			return err
		}
		for _, o := range p.Objects {
			if err := fn(o); err != nil {
				return err
			}
			startAfter = o.Key
		}
		if !p.More {
			return nil
		}
	}
}
