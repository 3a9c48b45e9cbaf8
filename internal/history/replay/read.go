// Package replay is the one reader of a cluster's history. It reads the snapshots and chunks of a bucket, or of a copy
// of one, and then the last writes from a node if one answers. It changes nothing, and keeps no values in memory.
// DESIGN.md explains which chunks it trusts.
//
// Three pure rules decide whether records, chunks and snapshots form one history: Checker, Run and Comparer.
package replay

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Source is where a history is read from. Only Store is required.
type Source struct {
	Store objectstore.Store
	// Tail supplies the records that are not in the bucket yet. Without it, the history ends where the object log does.
	Tail Tail
	// Check makes the reader compare each record with the previous record of its key, which takes memory for each key.
	Check    bool
	Progress func(Progress)
}

// A Tail calls fn with every committed record after a position, in order.
type Tail func(ctx context.Context, after record.Pos, fn func(*record.Record) error) error

// Progress says how far the reader is.
type Progress struct {
	From    string // what is being read
	Records int64  // that were read from there
}

// A Visitor receives a history: first the state at some revision, as one record for each key, and then every record
// after that revision. Netsy's own records are among them.
type Visitor struct {
	// Reset is called before the first record, and again whenever the reader has to start over. The visitor must then
	// forget all records that it has received.
	Reset func(Base) error
	// Record receives the next record. The record, its key and its value are valid only during the call.
	Record func(*record.Record) error
	// Since is called by ReadSpan after the last record of the span's first moment. It may be nil.
	Since func()
	// Gap is called by Walk where the bucket no longer has the changes after one revision, up to and including another.
	// The whole state at that second revision follows. It may be nil.
	Gap func(after, until record.Revision)
}

// Base is the snapshot with which a read begins. It is zero if the read begins with the first chunk.
type Base struct {
	Revision record.Revision // the snapshot's last revision
	Purged   record.Revision // up to this revision, the snapshot has only the state
}

// Result describes a read that has reached its target.
type Result struct {
	Base   Base
	Chunks int    // that were read after the base, for their records or for the proof
	First  Point  // the first revision whose changes were read
	Since  Point  // of ReadSpan: the last revision of the span's first moment
	At     Point  // the last revision that was passed on
	Next   *Point // the first revision after the target; nil if the history ends before it

	// FromNode reports that a node has supplied everything after the end of the object log.
	FromNode bool
	// TailErr says why the Tail could not be read, if it was needed.
	TailErr error
	// Warnings say where a wrong clock may have moved a target that is a time.
	Warnings []string
}

// Read passes the history up to a target to v. The zero Target is the end of the history. What v has received counts
// only if Read returns no error. Errors: *UnreachableError, ErrMoving, the object store's, and v's.
func Read(ctx context.Context, src Source, to Target, v Visitor) (Result, error) {
	return ReadSpan(ctx, src, Target{}, to, v)
}

// ReadSpan is Read from a base that is old enough to show the state at since, and every change after it. If since is
// zero, any base will do. It also returns ErrGap.
func ReadSpan(ctx context.Context, src Source, since, to Target, v Visitor) (Result, error) {
	if err := errors.Join(since.validate(), to.validate()); err != nil {
		return Result{}, err
	}
	return settled(ctx, src, func(s *search) (Result, error) { return s.read(ctx, since, to, v) })
}

// read tries each base until one leads to the target.
func (s *search) read(ctx context.Context, since, to Target, v Visitor) (Result, error) {
	oldest := to
	if !since.IsZero() {
		oldest = since
	}
	var (
		tooNew *point
		gap    error
		bases  = s.bases(oldest)
	)
	if oldest.Revision > 0 {
		pins, err := s.pinned(ctx, oldest.Revision)
		switch {
		case err != nil:
			return Result{}, err
		case since.IsZero():
			bases = append(pins, bases...)
		case len(pins) > 0:
			gap = errors.New("only its pin has that revision") // unless one of the bases has it, too
		}
	}
	for _, p := range bases {
		if tooNew != nil && p.pos.Revision > 0 && p.purged >= tooNew.purged || p.pos.Revision < s.deadEnd {
			continue
		}
		res, err := s.try(ctx, p, since, to, v)
		var failed *replayError
		if !errors.As(err, &failed) {
			return res, err
		}
		if failed.tooNew {
			tooNew = &p
		}
		if failed.deadEnd && p.pin == "" {
			s.deadEnd = p.pos.Revision
		}
		if failed.afterSince {
			gap = err
		}
		if !failed.expected {
			s.faults = append(s.faults, fmt.Sprintf("reading from %v: %v", p, err))
		}
	}
	if gap != nil {
		return Result{}, fmt.Errorf("%w between %v and %v, so choose a later moment: %w", ErrGap, since, to, gap)
	}
	if s.tailErr != nil {
		s.faults = slices.Insert(s.faults, 0, fmt.Sprintf("asking the nodes for the writes that are not in the bucket yet: %v", s.tailErr))
	}
	return Result{}, &UnreachableError{Target: oldest, Faults: s.faults}
}

// try reads from one base on. A *replayError means that another base may do better.
func (s *search) try(ctx context.Context, p point, since, to Target, v Visitor) (Result, error) {
	if err := s.listChunks(ctx, p); err != nil {
		return Result{}, err
	}
	if err := v.Reset(p.base()); err != nil {
		return Result{}, err
	}
	w := &replay{s: s, base: p}
	start, end := newCut(w, since), newCut(w, to)
	take := func(r *record.Record) error {
		if !since.IsZero() {
			before := start.ended()
			if err := start.take(r); err != nil {
				return err
			}
			if !before && start.ended() && v.Since != nil {
				v.Since()
			}
		}
		if err := end.take(r); err != nil || end.ended() {
			return err
		}
		return v.Record(r)
	}
	done := func(proven record.Revision) bool { return end.done(proven) && (since.IsZero() || start.done(proven)) }
	if err := w.follow(ctx, take, done); err != nil {
		return Result{}, err
	}
	if !since.IsZero() {
		if err := start.check(); err != nil {
			err.deadEnd = true
			return Result{}, err
		}
	}
	if err := end.check(); err != nil {
		err.deadEnd, err.afterSince = true, !since.IsZero()
		return Result{}, err
	}
	if start.last.Revision > end.last.Revision {
		return Result{}, fmt.Errorf("%v is later than %v: give the earlier moment first", since, to)
	}
	s.relyOn(w, end.needed())
	return Result{
		Base: p.base(), Chunks: w.chunks, First: w.first, Since: start.last, At: end.last, Next: end.next,
		FromNode: w.fromNode, TailErr: s.tailErr, Warnings: append(start.clocks.warnings(), end.clocks.warnings()...),
	}, nil
}
