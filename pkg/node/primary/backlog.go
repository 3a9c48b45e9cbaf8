package primary

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// The backlog is the batches that the object log lacks. See "Outages of the bucket" in DESIGN.md.
const (
	// flushRevisions is the backlog length that triggers an upload, however small the records are.
	flushRevisions = registry.MostAheadByQuorum / 4
	// heldBytes and heldRevisions limit how much of the backlog stays in memory beyond the thresholds that trigger an
	// upload. The limits are enough for a slow upload, so records have to be read back from the disk only after an
	// outage.
	heldBytes     = 16 << 20
	heldRevisions = 25_000
	// spareRevisions are kept for deletes, and for the proposals that are already queued when puts are refused.
	spareRevisions = queueSize + maxBatchProposals
	// overdueAfter is how late an upload must be to count as a sign of an outage.
	overdueAfter = 10 * time.Second
	// recordOverhead is the approximate disk space per record, excluding its key and value.
	recordOverhead = 20
)

// errBacklog is returned to requests that would have to wait for an overdue backlog.
var errBacklog = fmt.Errorf("%w: earlier writes are still waiting for their upload; try again later", objectstore.ErrUnavailable)

// backlogLong reports whether the backlog is too long to be held in memory.
func (c *committer) backlogLong() bool {
	return c.unloggedB > c.term.cfg.FlushBytes()+heldBytes ||
		c.ledger.assigned-c.ledger.logged > flushRevisions+heldRevisions
}

// backlogTakesLong reports whether the backlog is too long for writes to wait for its upload: more
// than a chunk, or more than a second's worth on a slow link.
func (c *committer) backlogTakesLong() bool {
	limit := int64(objectlog.ChunkThreshold)
	if rate := int64(c.uploadRate.perSecond()); rate > 0 {
		limit = min(limit, max(rate, objectlog.ChunkThreshold/16)) // below that, latency dominates
	}
	return c.backlogCost() > limit
}

func (c *committer) backlogCost() int64 {
	return uploadCost(c.unloggedB, c.ledger.assigned-c.ledger.logged)
}

// revisionsLeft returns how many more revisions puts may take before the object log must advance.
func (l *ledger) revisionsLeft() record.Revision {
	return max(l.logged+registry.MostAheadByQuorum, l.reserved) - spareRevisions - l.assigned
}

// evict drops the records of the released batch b from memory if the backlog is long. It merges evicted neighbours
// that fit into one chunk, so the backlog takes memory for each chunk and not for each write.
func (c *committer) evict(b *batch) {
	if b.last <= c.uploadingTo || !c.backlogLong() {
		return
	}
	b.records = nil
	i, _ := slices.BinarySearchFunc(c.unlogged, b.last, func(b *batch, rev record.Revision) int { return cmp.Compare(b.last, rev) })
	if i == 0 {
		return
	}
	prev := c.unlogged[i-1]
	if n, _ := nextChunk(c.unlogged[i-1:i+1], b.last); n == 2 && prev.evicted() && prev.last > c.uploadingTo {
		prev.last, prev.bytes, prev.count, prev.encoded = b.last, prev.bytes+b.bytes, prev.count+b.count, prev.encoded+b.encoded
		c.unlogged = slices.Delete(c.unlogged, i, i+1)
	}
}

// evicted reports whether only the disk has the records of a batch in the backlog.
func (b *batch) evicted() bool { return b.records == nil }

// loadBatches returns the records of the consecutive batches bs, in the form in which a chunk stores them. The argument
// after is the revision that precedes the first batch.
func loadBatches(ctx context.Context, st *mvcc.Store, after record.Revision, bs []*batch) ([]record.Record, error) {
	if !slices.ContainsFunc(bs, (*batch).evicted) {
		return rangedel.Unpack(recordsOf(bs))
	}
	var recs []record.Record
	for _, b := range bs {
		recs = append(recs, b.records...)
		if b.evicted() {
			want := len(recs) + b.count
			recs = slices.Grow(recs, b.count)
			err := st.Records(ctx, after+1, b.last, func(r *record.Record) error {
				recs = append(recs, *r)
				return nil
			})
			if err == nil && len(recs) != want {
				err = fmt.Errorf("%w: %d records are missing", disklog.ErrCorrupt, want-len(recs))
			}
			if err != nil {
				return nil, fmt.Errorf("reading revisions %d to %d for their upload: %w", after+1, b.last, err)
			}
		}
		after = b.last
	}
	return rangedel.Unpack(recs)
}

// readChunk reads the records of one chunk from the disk. The chunk begins at the first revision of the range [from,
// to], and ends within that range.
func readChunk(ctx context.Context, st *mvcc.Store, from, to record.Revision) (chunk []record.Record, err error) {
	errFull := errors.New("the chunk is full")
	cutter := objectlog.NewCutter(objectlog.ChunkThreshold, func(recs []record.Record) error {
		chunk = recs
		return errFull
	})
	if err = st.Records(ctx, from, to, func(r *record.Record) error { return cutter.Add(*r) }); err == nil {
		err = cutter.Close()
	}
	if !errors.Is(err, errFull) {
		return nil, fmt.Errorf("reading revisions %d to %d for their upload: %w", from, to, cmp.Or(err, disklog.ErrCorrupt))
	}
	return chunk, nil
}

// backlogState is the committer's description of the backlog for other goroutines.
type backlogState struct {
	revisions, bytes int64
	since            time.Time // when the oldest batch was taken
	loggedAt         time.Time // when the last upload succeeded
	pace             pace
	revisionsLeft    int64
	byQuorum         bool // a quorum commits writes, so the backlog may grow
}

// noteUnflushed publishes the state of the backlog.
func (c *committer) noteUnflushed() {
	c.term.space.full.Store(c.ledger.revisionsLeft() <= 0)
	if len(c.unlogged) == 0 {
		c.term.space.backlog.Store(nil)
		return
	}
	c.term.space.backlog.Store(&backlogState{
		revisions:     int64(c.ledger.assigned - c.ledger.logged),
		bytes:         c.unloggedB,
		since:         c.unlogged[0].taken,
		loggedAt:      c.loggedAt,
		pace:          c.pace(),
		revisionsLeft: int64(c.ledger.revisionsLeft()),
		byQuorum:      c.mode().counts() && c.ledger.lossWindow() == 0,
	})
}

// Unflushed describes the backlog.
type Unflushed struct {
	Revisions int64
	Bytes     int64
	Age       time.Duration // age of the oldest record; 0 if the backlog is empty
}

// Unflushed returns the current backlog.
func (t *throttle) Unflushed() Unflushed {
	b := t.backlog.Load()
	if b == nil {
		return Unflushed{}
	}
	return Unflushed{b.revisions, b.bytes, max(time.Since(b.since), 1)}
}

// overdueBacklog returns a quorum's backlog if it should have been uploaded by now, and otherwise nil.
func (t *throttle) overdueBacklog() *backlogState {
	if b := t.backlog.Load(); b != nil && b.byQuorum && time.Since(b.since) > t.cfg.FlushAge()+overdueAfter {
		return b
	}
	return nil
}

// TimeLeft estimates how long puts will be accepted if nothing is uploaded. ok is false unless uploads are overdue.
func (t *throttle) TimeLeft() (left time.Duration, ok bool) {
	b := t.overdueBacklog()
	if b == nil {
		return 0, false
	}
	room := t.cfg.Store.Room()
	if use := t.QuotaUse(); use.Limit > 0 {
		room = min(room, use.Limit-use.InUse)
	}
	return b.timeLeft(time.Now(), room), true
}

// timeLeft estimates how long the backlog can keep growing at its average rate before it runs out of revisions or disk
// space. The argument room is the available space in bytes.
func (b *backlogState) timeLeft(now time.Time, room int64) time.Duration {
	const longest = 365 * 24 * time.Hour
	growth := min(float64(b.revisionsLeft)/float64(b.revisions), float64(room)/float64(b.bytes+recordOverhead*b.revisions))
	return time.Duration(min(max(growth, 0)*float64(now.Sub(b.since)), float64(longest)))
}
