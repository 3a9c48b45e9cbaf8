package disklog

import (
	"context"
	"io"
	"slices"
	"sync"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// Copy iterates over all data that clients can read up to a revision: the state before the compaction revision, then
// every later change. The result is the same on every node, however far each has purged. A Copy holds no connection
// between calls to Next, and protects its records from the purge until Close. It is not safe for concurrent use.
type Copy struct {
	Revision  record.Revision // the last revision in the copy
	Compacted record.Revision // the oldest readable revision, or 0 if nothing is compacted
	// Trimmed is set if the state at Base lacks the keys that revision Compacted overwrote or deleted. That state must
	// then not be read. See trim.go.
	Trimmed bool

	db     *database
	purger *purger
	purged record.Revision // the purged revision when the copy began
	gone   []kvbase.Pos    // sorted positions of superseded records that are not purged yet
	next   record.Revision
	piece  []*record.Record
}

// Copy begins a copy that ends at rev, or at the published revision if rev is 0. It returns ErrCompacted or
// ErrFutureRev if rev is not readable.
func (l *Log) Copy(ctx context.Context, rev record.Revision) (*Copy, error) {
	published := l.db.publishedRevision()
	if rev == 0 {
		rev = published
	}
	if rev > published {
		return nil, kvbase.ErrFutureRev
	}
	return l.copyUpTo(ctx, rev)
}

// CopyStored begins a copy that ends at the last stored record, published or not.
func (l *Log) CopyStored(ctx context.Context) (*Copy, error) {
	return l.copyUpTo(ctx, l.Tail().Revision)
}

func (l *Log) copyUpTo(ctx context.Context, rev record.Revision) (*Copy, error) {
	c := &Copy{Revision: rev, db: l.db, purger: l.purger, next: 1}
	l.purger.copies.begin(c)
	err := kvbase.ErrCompacted
	if rev >= c.Compacted {
		err = l.db.read(ctx, "begin a copy", func(tx sqlfile.Querier) (err error) {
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

// EachStored passes each record of CopyStored to fn, with the copy's Base. It stops at fn's first error.
func (l *Log) EachStored(ctx context.Context, fn func(r *record.Record, base record.Revision) error) error {
	c, err := l.CopyStored(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for {
		r, err := c.Next(ctx)
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = fn(r, c.Base())
		}
		if err != nil {
			return err
		}
	}
}

// Base returns the revision of the copy's initial state. It is one less than Compacted, so that the copy includes the
// events of the oldest readable revision.
func (c *Copy) Base() record.Revision { return max(0, c.Compacted-1) }

// SkipTo omits the records below rev. It must be called before Next.
func (c *Copy) SkipTo(rev record.Revision) { c.next = rev }

// Next returns the next record, including internal ones, or io.EOF after the last. It returns ErrOvertaken if a load
// has replaced the history with one that begins later.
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
		err := c.advance(ctx, func(tx sqlfile.Querier) (record.Revision, error) {
			p, err := block.ReadPiece(ctx, tx, c.next, c.Revision)
			c.piece = p.Records
			return p.Next, err
		})
		if err != nil {
			return nil, err
		}
	}
}

// Scan passes all records to fn, in place of calls to Next. It makes less garbage, because each record reuses the memory
// of the one before. fn must not keep a record, and must not wait, because Scan holds a connection meanwhile.
func (c *Copy) Scan(ctx context.Context, fn func(*record.Record)) error {
	for c.next <= c.Revision {
		err := c.advance(ctx, func(tx sqlfile.Querier) (record.Revision, error) {
			return block.ScanPiece(ctx, tx, c.next, c.Revision, func(r *record.Record) {
				if !c.leftOut(r) {
					fn(r)
				}
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// advance runs readPiece in a transaction that still sees the copy's history, and moves on to the revision that it returns.
func (c *Copy) advance(ctx context.Context, readPiece func(sqlfile.Querier) (record.Revision, error)) error {
	return c.db.read(ctx, "read a copy", func(tx sqlfile.Querier) (err error) {
		switch purged, err := purgedAt(ctx, tx); {
		case err != nil:
			return err
		case purged < c.purged || purged > c.Base():
			return kvbase.ErrOvertaken
		}
		c.next, err = readPiece(tx)
		if err == nil && c.next > c.Revision { // the gap check can't detect a lost block at or below c.Base()
			return checkTree(ctx, tx)
		}
		return err
	})
}

// leftOut reports whether r is a tombstone or a superseded record that the state at Base omits.
func (c *Copy) leftOut(r *record.Record) bool {
	if r.Deleted && r.Revision <= c.Base() {
		return true
	}
	pos := kvbase.FirstOf(r.Revision) | kvbase.Pos(r.Sub)
	for len(c.gone) > 0 && c.gone[0] < pos {
		c.gone = c.gone[1:]
	}
	return len(c.gone) > 0 && c.gone[0] == pos
}

// Close releases the copy, which lets the purge continue.
func (c *Copy) Close() {
	c.purger.copies.end(c)
	c.purger.wake()
}

func purgedAt(ctx context.Context, tx sqlfile.Querier) (purged record.Revision, err error) {
	stored, err := readDurable(ctx, tx)
	return stored.purged, err
}

// copies is the set of open copies.
type copies struct {
	mu   sync.Mutex
	open map[*Copy]struct{}
}

// begin registers c and sets its compaction revision. Any purge that is already planned stays below that revision.
func (cs *copies) begin(c *Copy) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c.Compacted = c.db.state.Load().compact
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
