package primary

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// Bounds of what is under way.
const (
	// maxInFlight bounds the batches that wait for acks at once. Each is at most
	// one fsync's worth of writes: beyond a few, more only wait longer.
	maxInFlight = 32
	// maxInFlightBytes bounds what they hold.
	maxInFlightBytes = 16 << 20
	// maxUnproven is how many batches without writes may wait for the next proof of term
	// before no more are taken.
	maxUnproven = 8
)

// committer makes batches durable, publishes what is committed, in order, and answers
// its proposals. One goroutine owns all of it. Work that takes time is done by jobs,
// at most one of each kind, whose results come back as functions for that goroutine.
type committer struct {
	r    *Term
	feed replicas
	log  *objectlog.Writer

	ledger    ledger
	inFlight  []*batch // taken and not released, in order
	bytes     int      // of inFlight
	unstored  []*batch // of inFlight, not durable here yet
	unlogged  []*batch // not in the object log yet; may be released already
	unloggedB int64    // bytes of unlogged
	chunk     objectlog.ChunkInfo
	loggedAt  time.Time // when the object log last took something
	toLog     []request // of kind logUpTo, not answered yet
	unproven  []*batch  // released but for proof that the term goes on; without writes

	uploadingTo record.Revision // the end of the newest upload, whose job reads the batches up to there
	reservation reservation

	durability
	own                       ownDisk
	storing, logging, proving bool
	results                   chan func() error // of jobs
	timer                     *time.Timer
}

func newCommitter(t *Term, log *objectlog.Writer, feed replicas, d registry.Durability) *committer {
	at := log.Next() - 1
	log.OutlastRefusal = true
	t.allLogged.Store(d.Mode == registry.ModeObjectStorage)
	return &committer{
		r: t, feed: feed, log: log,
		ledger: ledger{
			self: t.cfg.Self, assigned: at, stored: at, logged: at, acknowledged: at,
			acks: map[registry.NodeRef]record.Revision{},
		},
		durability:  newDurability(d),
		reservation: newReservation(),
		results:     make(chan func() error),
		timer:       time.NewTimer(time.Hour),
	}
}

// run is the committer's goroutine. It returns why the term must end. A batch that
// can't be committed is never undone and tried again in the same epoch: no (epoch,
// revision) is assigned twice.
func (c *committer) run(ctx context.Context) error {
	defer c.timer.Stop()
	c.collectAcks()
	err := c.loop(ctx)
	for _, b := range slices.Concat(c.unproven, c.inFlight) {
		b.fail(lostTo(b, err))
	}
	c.failRequests(err)
	return err
}

// lostTo is what the proposals of a batch hear whose term ended for err.
func lostTo(b *batch, err error) error {
	if len(b.records) == 0 {
		return fmt.Errorf("%w: %w", ErrNotPrimary, err)
	}
	return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
}

// job runs work in a goroutine of its own. What it returns is run by the committer's
// goroutine, unless the term has ended.
func (c *committer) job(work func(context.Context) (apply func() error)) {
	c.r.goFunc(func(ctx context.Context) {
		apply := work(ctx)
		select {
		case c.results <- apply:
		case <-ctx.Done():
		}
	})
}

func (c *committer) loop(ctx context.Context) error {
	rollCall := time.NewTicker(rollCallEvery)
	defer rollCall.Stop()
	for {
		if err := c.advance(); err != nil {
			return err
		}
		var ready chan struct{}
		if c.canTake() {
			ready = c.r.ready
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case ready <- struct{}{}:
			c.take(<-c.r.batches)
		case apply := <-c.results:
			if err := apply(); err != nil {
				return err
			}
		case q := <-c.r.requests:
			c.request(q)
		case <-c.feed.Changed():
			c.collectAcks()
		case <-c.timer.C:
		case <-rollCall.C:
			c.collectAcks() // silence is news too
		}
	}
}

// canTake says whether the sequencer may hand over its batch, if that is worth it. On the
// object-storage path one batch is under way at a time, and the next gathers meanwhile. With
// acks, batches follow one another as fast as the local disk takes them.
func (c *committer) canTake() bool {
	if len(c.unproven) >= maxUnproven || c.mode == falling && c.swapWindow.isOpen(time.Now()) {
		return false
	}
	if c.mode.flushesImmediately() {
		return len(c.inFlight) == 0
	}
	return !c.storing && len(c.unstored) == 0 && len(c.inFlight) < maxInFlight && c.bytes < maxInFlightBytes
}

// take begins the commit of b: to the followers at once, to the local disk and
// (if it is due) the object log as soon as they are free.
func (c *committer) take(b *batch) {
	b.taken = time.Now()
	c.inFlight = append(c.inFlight, b)
	c.bytes += b.bytes
	if len(b.records) == 0 {
		b.last = c.ledger.assigned
		return
	}
	b.last = b.records[len(b.records)-1].Revision
	c.ledger.assigned = b.last
	c.feed.Send(b.records)
	c.unstored = append(c.unstored, b)
	c.unlogged = append(c.unlogged, b)
	c.unloggedB += int64(b.bytes)
}

// advance does whatever can be done now, and sets the timer for what is due later.
func (c *committer) advance() error {
	c.countOwnDisk()
	c.noteUnflushed()
	if err := c.release(); err != nil {
		return err
	}
	c.proveNext()
	c.storeNext()
	now := time.Now()
	c.decide(now)
	c.r.flushImmediately.Store(c.mode.flushesImmediately() || c.waitsForLog())
	c.noteRoundTrip()
	c.reserveNext(now)
	c.logNext(now)
	c.noteStall(now)
	if err := c.finishLeaving(); err != nil {
		return err
	}
	c.timer.Reset(time.Until(c.nextDue(now)))
	return nil
}

// release publishes and answers everything that is committed. Batches without writes are
// left to proveNext.
func (c *committer) release() error {
	committed := c.ledger.commit()
	n := 0
	for n < len(c.inFlight) && c.inFlight[n].last <= committed {
		n++
	}
	if err := c.publish(c.inFlight[:n]); err != nil {
		return err
	}
	for _, b := range c.inFlight[:n] {
		c.bytes -= b.bytes
		c.r.underWay.Add(-int64(len(b.proposals)))
		if len(b.records) == 0 {
			c.unproven = append(c.unproven, b)
			continue
		}
		b.release()
		c.r.cfg.Metrics.observeBatch(b, time.Since(b.opened), b.last <= c.ledger.logged)
		c.evict(b)
	}
	if n > 0 {
		c.inFlight = c.inFlight[n:]
		select {
		case c.r.released <- struct{}{}:
		default:
		}
	}
	return nil
}

// publish shows batches that are committed to readers, and then to watches.
func (c *committer) publish(bs []*batch) error {
	bs = slices.DeleteFunc(slices.Clone(bs), func(b *batch) bool { return len(b.records) == 0 })
	if len(bs) == 0 {
		return nil
	}
	last, hub := bs[len(bs)-1], c.r.cfg.Hub
	if err := c.r.cfg.Store.Publish(last.snapshot); err != nil {
		return err
	}
	var events []*mvccpb.Event
	for _, b := range bs {
		events = append(events, b.events...)
		if b.large {
			from := slices.IndexFunc(b.records, func(r record.Record) bool { return r.Revision == b.last })
			low, high, err := rangedel.Span(b.records[from:])
			if err != nil {
				return err
			}
			hub.Publish(b.last-1, events)
			hub.SkipBetween(b.last, low, high)
			events = nil
		}
	}
	hub.Publish(last.last, events)
	c.feed.Committed(last.last, c.r.cfg.Store.CompactRevision())
	return nil
}

// proveNext answers the batches that change nothing: failed compares, reads. All that they
// saw is committed by now, but like any read they need proof that the term goes on. One
// question serves all that wait; those that come later wait for the next one.
func (c *committer) proveNext() {
	waiting := c.unproven
	switch {
	case len(waiting) == 0:
	case c.r.lease.holds(c.r.cfg.Epoch, time.Now()):
		c.unproven = nil
		answerProven(waiting, nil)
	case !c.proving:
		c.unproven, c.proving = nil, true
		c.job(func(ctx context.Context) func() error {
			answerProven(waiting, c.r.Confirm(ctx))
			return func() error { c.proving = false; return nil }
		})
	}
}

// answerProven answers batches without writes, given what came of proving the term.
func answerProven(bs []*batch, err error) {
	for _, b := range bs {
		if err != nil {
			b.fail(fmt.Errorf("%w: %w", ErrNotPrimary, err))
		} else {
			b.release()
		}
	}
}

// storeNext puts the batches that the local disk hasn't got into SQLite, in one transaction.
func (c *committer) storeNext() {
	if c.storing || len(c.unstored) == 0 {
		return
	}
	recs, bytes := recordsOf(c.unstored), 0
	for _, b := range c.unstored {
		bytes += b.bytes
	}
	c.unstored, c.storing = nil, true
	c.job(func(ctx context.Context) func() error {
		err := c.r.cfg.Store.Append(ctx, recs)
		c.r.unstored.Add(-int64(bytes))
		return func() error { return c.stored(recs, err) }
	})
}

func (c *committer) stored(recs []record.Record, err error) error {
	c.storing = false
	last := recs[len(recs)-1].Revision
	if err != nil {
		return fmt.Errorf("primary: storing revisions %d to %d: %w", recs[0].Revision, last, err)
	}
	c.ledger.stored = last
	c.feed.Stored(last)
	c.noteLogged()
	return nil
}

// collectAcks takes in the followers' acks, and notes which of them answer.
func (c *committer) collectAcks() {
	c.followers = c.feed.Followers()
	c.attendance.observe(c.followers, c.recorded.Voters, c.ledger.assigned, time.Now())
	clear(c.ledger.acks)
	for _, f := range c.followers {
		c.ledger.acks[f.Ref] = f.Receipt
		switch {
		case !f.Connected || !f.Healthy || slices.Contains(c.attendance.silent, f.Ref):
			delete(c.caught, f.Ref)
		case f.Receipt >= max(c.ledger.logged, c.overdue):
			// For good, until it is late or gone: under load a follower is always a
			// batch behind at some moments.
			c.caught[f.Ref] = true
		}
	}
}

func recordsOf(bs []*batch) []record.Record {
	if len(bs) == 1 {
		return bs[0].records
	}
	n := 0
	for _, b := range bs {
		n += len(b.records)
	}
	recs := make([]record.Record, 0, n)
	for _, b := range bs {
		recs = append(recs, b.records...)
	}
	return recs
}
