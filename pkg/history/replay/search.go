package replay

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// attempts bounds how often a read starts over because slots were freed meanwhile.
	attempts = 4
	// headersAtOnce limits concurrent reads of snapshot headers. A day of history can have hundreds of snapshots.
	headersAtOnce = 16
)

// search is one attempt to read, based on one listing of the snapshots.
//
// It tries the points from which the target could be reached, in the order that DESIGN.md gives. From each, it passes
// the snapshot's records to the Visitor, and then those of the chunks that follow. A chunk in a slot that may have been
// freed could be a deposed Primary's, so a Run must prove that the chunks continue the history.
//
// The Visitor gets records before they are proven, because holding them back would take too much memory. If an object
// is damaged or the proof fails, the search resets the Visitor, and tries the next point.
//
// The compactor may free slots meanwhile. If it reaches one that the result relies on, readStable starts a new search.
type search struct {
	src       Source
	snapshots *snapshot.Store
	contents  bucket.Contents
	listed    record.Revision // the chunks after this revision have been listed into s.contents
	points    []point         // the snapshots whose headers are intact, ascending
	freed     record.Revision // slots at or below this revision may have been freed
	resumed   record.Revision // the newest snapshot that a follower took of etcd, after a gap

	inaccessible    record.Revision // the newest snapshot whose header is inaccessible; the history reaches at least that far
	whyInaccessible error

	times     *storeTimes
	misplaced []record.Pos // points whose headers have turned out to belong to other revisions
	faults    []error
	tailErr   error
	deadEnd   record.Revision // the chunks after this base end before the target, so older bases are of no use

	// unfreed is the lowest slot that the result trusts only because it could not have been freed. If the compactor
	// reaches it during the read, the read starts over.
	unfreed record.Revision
}

// A point is a base from which a replay can start. It is a snapshot, except that the zero point is the beginning of the
// history.
type point struct {
	pos    record.Pos
	purged record.Revision
	made   time.Time // upper bound on the snapshot's creation time
	pin    string    // object key if the snapshot is a pin; no chunks are read after a pin
}

func (p point) base() Base { return Base{Revision: p.pos.Revision, Purged: p.purged} }

func (p point) String() string {
	if p.pos.Revision == 0 {
		return "the first chunk on"
	}
	if p.pin != "" {
		return p.pin
	}
	return fmt.Sprintf("the snapshot at revision %d on", p.pos.Revision)
}

// readStable calls the given function with a new search. It retries if the compactor freed data during the read, or if
// reading the tail failed.
func readStable[T any](ctx context.Context, src Source, read func(*search) (T, error)) (none T, _ error) {
	if src.Progress == nil {
		src.Progress = func(Progress) {}
	}
	var tailErr error
	for range attempts {
		s, err := newSearch(ctx, src)
		if err != nil {
			return none, err
		}
		s.tailErr = tailErr
		result, err := read(s)
		if errors.Is(err, errTailBroke) {
			src.Tail, tailErr = nil, s.tailErr
			continue
		}
		var unreachable *UnreachableError
		if err != nil && !errors.As(err, &unreachable) {
			return none, err
		}
		freed, listErr := s.freedNow(ctx)
		switch {
		case listErr != nil:
			return none, listErr
		case freed != s.freed && (err != nil || freed >= s.unfreed):
			continue
		case err != nil:
			return none, errors.Join(err, s.nearest(ctx, unreachable))
		}
		return result, nil
	}
	return none, ErrMoving
}

func newSearch(ctx context.Context, src Source) (*search, error) {
	s := &search{src: src, snapshots: snapshot.New(src.Store, snapshot.Options{}), listed: math.MaxInt64, unfreed: math.MaxInt64}
	files, err := bucket.Snapshots(ctx, src.Store)
	if err != nil {
		return nil, fmt.Errorf("listing snapshots: %w", err)
	}
	s.contents.Snapshots, s.freed = files, objectlog.OldestBase(files).Revision

	headers, errs := make([]datafile.Header, len(files)), make([]error, len(files))
	var g errgroup.Group
	g.SetLimit(headersAtOnce)
	for i, f := range files {
		g.Go(func() error {
			headers[i], errs[i] = s.snapshots.Header(ctx, f.Revision)
			if bucket.Unreadable(errs[i]) {
				return nil
			}
			return errs[i]
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	for i, f := range files {
		if objectlog.Inaccessible(errs[i]) {
			s.inaccessible, s.whyInaccessible = f.Revision, errs[i]
		}
		if errs[i] != nil {
			s.faults = append(s.faults, errs[i])
			continue
		}
		h, made := &headers[i], f.Modified
		if !h.CreatedAt.IsZero() && h.CreatedAt.Before(made) { // in a copy, the store's time is when the object was copied
			made = h.CreatedAt
		}
		if h.LeaderID == bucket.FollowerID {
			s.resumed = f.Revision
		}
		s.points = append(s.points, point{pos: record.Pos{Epoch: h.Epoch, Revision: f.Revision}, purged: h.Purged, made: made})
	}
	return s, nil
}

// chunksFrom returns the revision after which an intact bucket has every chunk. Earlier chunks may have been freed, or
// never existed because the cluster was restored from its first snapshot.
func (s *search) chunksFrom() record.Revision {
	return max(objectlog.FreedUpTo(s.contents.Snapshots, -1), s.resumed)
}

func (s *search) freedNow(ctx context.Context) (record.Revision, error) {
	files, err := bucket.Snapshots(ctx, s.src.Store)
	if err != nil {
		return 0, fmt.Errorf("listing snapshots: %w", err)
	}
	return objectlog.OldestBase(files).Revision, nil
}

// relyOn records that the result depends on w's records up to rev. Unless a snapshot has proven that revision, the
// proof holds only if w's last slot has still not been freed when the read ends.
func (s *search) relyOn(w *replay, rev record.Revision) {
	if min(rev, w.run.Last().Revision) > max(w.run.Witnessed(), w.base.pos.Revision) {
		s.unfreed = min(s.unfreed, w.lastSlot)
	}
}

// listChunks lists the chunks that a replay from p needs, unless they have been listed already. A day of history may be
// millions of chunks, so older ones are not listed.
// A search for a time also needs the upload times of the changes within p.
func (s *search) listChunks(ctx context.Context, p point, timed bool) error {
	if p.pin != "" {
		return nil
	}
	from := p.purged
	if !timed {
		// Usually this includes the snapshot's last chunk.
		from = max(from, p.pos.Revision-objectstore.MaxPage)
	}
	for _, rev := range []record.Revision{from, p.purged, 0} {
		if err := s.listAfter(ctx, rev); err != nil {
			return err
		}
		if chunks := s.contents.Chunks; len(chunks) > 0 && chunks[0].Revision <= p.pos.Revision+1 {
			break // otherwise the snapshot may end inside a chunk that begins earlier
		}
	}
	return nil
}

// countedListing reports the progress of a listing.
type countedListing struct {
	objectstore.Store
	report func(Progress)
	listed int64
}

func (c *countedListing) List(ctx context.Context, prefix, startAfter string, limit int) (objectstore.Page, error) {
	page, err := c.Store.List(ctx, prefix, startAfter, limit)
	c.listed += int64(len(page.Objects))
	if page.More {
		c.report(Progress{OfChunks: c.listed})
	}
	return page, err
}

func (s *search) listAfter(ctx context.Context, rev record.Revision) (err error) {
	if rev >= s.listed {
		return nil
	}
	counted := &countedListing{Store: s.src.Store, report: s.src.Progress}
	if s.contents.Chunks, err = bucket.ChunksAfter(ctx, counted, rev); err != nil {
		return fmt.Errorf("listing chunks: %w", err)
	}
	freed := s.freed
	if rev < freed { // the upload times of chunks retained for restores are as accurate as those of the newest chunks
		unbroken, _, err := bucket.UnbrokenSince(ctx, s.src.Store, s.contents.Snapshots, 0)
		if err != nil {
			return err
		}
		freed = min(freed, unbroken)
	}
	s.listed, s.times = rev, newStoreTimes(s.contents, max(freed, s.resumed))
	return nil
}

// pinned returns a replay base for each pin at the given revision.
func (s *search) pinned(ctx context.Context, rev record.Revision) (points []point, _ error) {
	pins, err := bucket.ListPins(ctx, s.src.Store)
	if err != nil {
		return nil, err
	}
	for _, p := range pins {
		if p.Revision != rev {
			continue
		}
		switch h, err := s.snapshots.At(p.Key).Header(ctx, rev); {
		case bucket.Unreadable(err):
			s.faults = append(s.faults, err)
		case err != nil:
			return nil, err
		default:
			points = append(points, point{pos: record.Pos{Epoch: h.Epoch, Revision: rev}, purged: h.Purged, pin: p.Key})
		}
	}
	return points, nil
}

// bases returns the points from which a replay may reach t and then go on up to the second target,
// cheapest first. A table in DESIGN.md explains the order.
func (s *search) bases(t, to Target) []point {
	var before, after []point // snapshots that end before t, and those that may contain it
	for _, p := range s.points {
		switch {
		case t.Revision > 0 && p.purged >= t.Revision:
		case t.Revision > 0 && p.pos.Revision >= t.Revision, !t.Time.IsZero() && p.made.After(t.Time):
			after = append(after, p)
		default:
			before = append(before, p)
		}
	}
	slices.Reverse(before)
	if t.Revision > 0 && to.IsZero() { // the newest one leaves the fewest chunks to read
		slices.Reverse(after)
	}
	if t.Revision == 0 && len(before) > 0 {
		// Whether a snapshot contains a time is known only after reading it, so first try the newest one that is
		// certain to begin before t.
		return slices.Concat(before[:1], after, before[1:], []point{{}})
	}
	return slices.Concat(after, before, []point{{}})
}
