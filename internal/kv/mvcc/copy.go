package mvcc

import (
	"context"
	"database/sql"
	"io"
	"slices"
	"sync"

	"github.com/netsy-io/netsy/pkg/record"
)

// Copy reads what clients can read up to a revision: the state before the compaction revision, then each change since.
// So it is the same on every node, however far each has purged. It holds no connection between two calls of Next,
// and until Close nothing of it is purged. One goroutine at a time may use it.
type Copy struct {
	Revision  record.Revision // the last one
	Compacted record.Revision // the oldest one that can be read; 0: all of the history is there
	// Trimmed: the state at Base lacks the keys that Compacted overwrote or deleted, so it must not be read. See trim.go.
	Trimmed bool

	s      *Store
	purged record.Revision // when the copy began
	gone   []rowPos        // not purged yet, and no part of the state before Compacted; ascending
	next   record.Revision
	piece  []*record.Record
}

// Copy begins one that ends at rev, or with 0 at the published revision. ErrCompacted, ErrFutureRev: rev can't be read.
func (s *Store) Copy(ctx context.Context, rev record.Revision) (*Copy, error) {
	published := s.Snapshot().rev
	if rev == 0 {
		rev = published
	}
	if rev > published {
		return nil, ErrFutureRev
	}
	return s.copyUpTo(ctx, rev)
}

// CopyStored begins a copy that ends at the last stored record, published or not.
func (s *Store) CopyStored(ctx context.Context) (*Copy, error) {
	return s.copyUpTo(ctx, s.Tail().Revision)
}

func (s *Store) copyUpTo(ctx context.Context, rev record.Revision) (*Copy, error) {
	c := &Copy{Revision: rev, s: s, next: 1}
	s.copies.begin(c)
	err := ErrCompacted
	if rev >= c.Compacted {
		err = s.read(ctx, "begin a copy", func(tx *sql.Tx) (err error) {
			if c.purged, err = purgedAt(ctx, tx); err != nil || c.Base() == 0 {
				return err
			}
			if c.gone, c.Trimmed, err = trimmable(ctx, tx, c.Compacted); err != nil || c.purged >= c.Base() {
				return err
			}
			superseded, err := supersededAt(ctx, tx, c.purged, c.Base())
			c.gone = append(c.gone, superseded...)
			return err
		})
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	slices.Sort(c.gone)
	return c, nil
}

// Base is the revision up to which the copy has only the state there. It is one less than Compacted, so that the first
// revision that can be read has its events.
func (c *Copy) Base() record.Revision { return max(0, c.Compacted-1) }

// Next returns the next record in order, Netsy's own too, and io.EOF after the last. ErrOvertaken: a load has replaced
// the history by one that begins later.
func (c *Copy) Next(ctx context.Context) (*record.Record, error) {
	for {
		for len(c.piece) > 0 {
			r := c.piece[0]
			c.piece = c.piece[1:]
			if !c.leftOut(r) {
				return r, nil
			}
		}
		if c.next > c.Revision {
			return nil, io.EOF
		}
		if err := c.s.read(ctx, "read a copy", c.read(ctx)); err != nil {
			return nil, err
		}
	}
}

func (c *Copy) read(ctx context.Context) func(*sql.Tx) error {
	return func(tx *sql.Tx) error {
		switch purged, err := purgedAt(ctx, tx); {
		case err != nil:
			return err
		case purged < c.purged || purged > c.Base():
			return ErrOvertaken
		}
		p, err := readPiece(ctx, tx, c.next, c.Revision, everything)
		c.piece, c.next = p.records, p.next
		if err == nil && c.next > c.Revision { // a hidden block of the state at Base leaves no gap
			return checkTree(ctx, tx)
		}
		return err
	}
}

// leftOut reports whether a later record has taken the place of r in the state at Base.
func (c *Copy) leftOut(r *record.Record) bool {
	if r.Deleted && r.Revision <= c.Base() {
		return true
	}
	pos := firstOf(r.Revision) | rowPos(r.Sub)
	for len(c.gone) > 0 && c.gone[0] < pos {
		c.gone = c.gone[1:]
	}
	return len(c.gone) > 0 && c.gone[0] == pos
}

// Close lets the purge go on.
func (c *Copy) Close() {
	c.s.copies.end(c)
	c.s.purger.wake()
}

func purgedAt(ctx context.Context, tx *sql.Tx) (purged record.Revision, err error) {
	stored, err := readDurable(ctx, tx)
	return stored.purged, err
}

// copies are those that are being read.
type copies struct {
	mu   sync.Mutex
	open map[*Copy]struct{}
}

// begin fixes where c begins. What the purger has planned before lies below that.
func (cs *copies) begin(c *Copy) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c.Compacted = c.s.state.Load().compact
	if cs.open == nil {
		cs.open = map[*Copy]struct{}{}
	}
	cs.open[c] = struct{}{}
}

func (cs *copies) end(c *Copy) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	delete(cs.open, c)
}

// purgeTarget is how far the store may purge now.
func (s *Store) purgeTarget() (st *durable, target record.Revision) {
	s.copies.mu.Lock()
	defer s.copies.mu.Unlock()
	st = s.state.Load()
	target = purgeTarget(st.compact, s.logged.Load().pos.Revision)
	for c := range s.copies.open {
		target = min(target, c.Base())
	}
	return st, target
}
