package primary

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// Limits on work in flight.
const (
	// maxInFlight limits the batches that wait for acks. Each holds at most one fsync's worth of writes, so allowing
	// more would only add latency.
	maxInFlight = 32
	// maxInFlightBytes limits the total size of the batches that wait for acks.
	maxInFlightBytes = 16 << 20
	// maxUnproven limits the read-only batches that wait for the next proof of term.
	maxUnproven = 8
)

// committer makes batches durable, publishes them in order once they are committed, and answers their proposals. One
// goroutine owns all its fields. Slow work runs in jobs, which return their results as functions for that goroutine to
// run. At most one job of each kind runs, apart from probes that a swap has used (see swapWindow.use).
//
// A batch goes three ways at once: to the replicas (take), to the local disk (storeNext), and to the object log
// (logNext), which may wait for more batches while acks commit. The ledger notes how far each way has come, and
// ledger.commit alone says from that which revision is committed.
//
// The loop waits for one event: a batch, a job's result, a request, an ack or the timer. An event only updates fields.
// advance then looks at all of them again, releases what is committed, and starts whatever work has become possible. So
// no step depends on the order in which events arrive.
//
// Whether acks or the object log commit is the mode. decide changes it when voters come and go, in steps that keep the
// rule in cluster.json true: an election relies on that rule to find every acknowledged write.
type committer struct {
	term *Term
	feed replicaFeed
	log  *objectlog.Writer

	ledger    ledger
	inFlight  []*batch // batches that were taken from the sequencer and are not released yet, in order
	bytes     int      // total size of inFlight
	unstored  []*batch // the part of inFlight that is not on the local disk yet
	unlogged  []*batch // batches that are not in the object log yet; some may be released already
	unloggedB int64    // total size of the unlogged batches, in bytes
	chunk     objectlog.ChunkInfo
	loggedAt  time.Time // when the last upload succeeded
	toLog     []request // pending logUpTo requests
	unproven  []*batch  // read-only batches that wait for a proof of term

	uploadingTo record.Revision // the last revision of the newest upload; the upload job reads the batches up to this revision
	uploadRate  uploadRate
	reservation reservation

	durability
	own                       ownDisk
	storing, logging, proving bool
	results                   chan func() error // results of jobs
	timer                     *time.Timer
}

func newCommitter(t *Term, log *objectlog.Writer, feed replicaFeed, d registry.Durability) *committer {
	at := log.Next() - 1
	log.OutlastRefusal = true
	t.allLogged.Store(d.Mode == registry.ModeObjectStorage)
	return &committer{
		term: t, feed: feed, log: log,
		ledger: ledger{
			self: t.cfg.Self, assigned: at, stored: at, logged: at, acknowledged: at,
			acks: map[registry.NodeRef]record.Revision{},
		},
		durability:  newDurability(d, t.cfg.Unfit),
		reservation: newReservation(),
		results:     make(chan func() error),
		timer:       time.NewTimer(time.Hour),
	}
}

// run is the committer's goroutine. It returns the error with which the term must end. A batch that can't be committed is
// never rolled back and retried in the same epoch, so that no (epoch, revision) is assigned twice.
func (c *committer) run(ctx context.Context) error {
	defer c.timer.Stop()
	err := c.loop(ctx, func() bool { return false })
	for _, b := range slices.Concat(c.unproven, c.inFlight) {
		b.fail(batchError(b, err))
	}
	c.failRequests(err)
	return err
}

// batchError returns the error for b's proposals after the term has ended with err.
func batchError(b *batch, err error) error {
	if len(b.records) == 0 {
		return fmt.Errorf("%w: %w", ErrNotPrimary, err)
	}
	return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
}

// job runs the function work in a new goroutine. The function that work returns is then run on the committer's
// goroutine, unless the term has ended.
func (c *committer) job(work func(context.Context) (apply func() error)) {
	c.term.goFunc(func(ctx context.Context) { c.deliver(ctx, work(ctx)) })
}

// deliver passes a job's result to the committer's goroutine.
func (c *committer) deliver(ctx context.Context, apply func() error) {
	select {
	case c.results <- apply:
	case <-ctx.Done():
	}
}

// loop commits batches until done returns true, or the term must end.
func (c *committer) loop(ctx context.Context, done func() bool) error {
	c.collectAcks()
	livenessCheck := time.NewTimer(wait.UntilTick(livenessCheckInterval))
	defer livenessCheck.Stop()
	for {
		if err := c.advance(); err != nil || done() {
			return err
		}
		var ready chan struct{}
		if c.canTake() {
			ready = c.term.ready
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case ready <- struct{}{}:
			c.take(<-c.term.batches)
		case apply := <-c.results:
			if err := apply(); err != nil {
				return err
			}
		case q := <-c.term.requests:
			c.request(q)
		case <-c.feed.Changed():
			c.collectAcks()
		case <-c.timer.C:
		case <-livenessCheck.C:
			livenessCheck.Reset(wait.UntilTick(livenessCheckInterval))
			c.recent = [2]record.Revision{c.recent[1], c.ledger.acknowledged}
			c.collectAcks() // detects silent replicas
		}
	}
}

// canTake reports whether the committer can accept another batch. When the object log commits, one batch is in flight
// at a time while the next fills. When acks commit, batches are pipelined as fast as the local disk accepts them.
func (c *committer) canTake() bool {
	if len(c.unproven) >= maxUnproven || c.awaitsLog() {
		return false
	}
	if c.mode().flushesImmediately() {
		return len(c.inFlight) == 0
	}
	return !c.storing && len(c.unstored) == 0 && len(c.inFlight) < maxInFlight && c.bytes < maxInFlightBytes
}

// take starts committing b. It sends b to the replicas immediately, and queues it for the local disk and the object
// log.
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

// advance starts all work that is possible now, and sets the timer for the next deadline.
func (c *committer) advance() error {
	c.countOwnDisk()
	c.noteUnflushed()
	if err := c.release(); err != nil {
		return err
	}
	c.proveNext()
	c.storeNext()
	now, joint := time.Now(), c.ledger.next != nil
	c.decide(now)
	if joint && c.ledger.next == nil { // writes may have waited only for that rule
		if err := c.release(); err != nil {
			return err
		}
	}
	c.term.flushImmediately.Store(c.mode().flushesImmediately() || c.waitsForLog())
	c.noteRoundTrip()
	c.reserveNext(now)
	c.logNext(now)
	c.noteStall(now)
	if c.mayLeave(now) {
		return c.leaving.ending()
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
		c.term.underWay.Add(-int64(len(b.proposals)))
		if len(b.records) == 0 {
			c.unproven = append(c.unproven, b)
			continue
		}
		b.release()
		c.term.cfg.Metrics.observeBatch(b, time.Since(b.opened), b.last <= c.ledger.logged)
		c.evict(b)
	}
	if n > 0 {
		c.inFlight = c.inFlight[n:]
		select {
		case c.term.released <- struct{}{}:
		default:
		}
	}
	return nil
}

// publish makes committed batches visible to readers, and then to watches.
func (c *committer) publish(bs []*batch) error {
	bs = slices.DeleteFunc(slices.Clone(bs), func(b *batch) bool { return len(b.records) == 0 })
	if len(bs) == 0 {
		return nil
	}
	last, hub := bs[len(bs)-1], c.term.cfg.Hub
	if err := c.term.cfg.Store.Publish(last.snapshot); err != nil {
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
	c.feed.Committed(last.last, c.term.cfg.Store.CompactRevision())
	return nil
}

// proveNext answers the batches that change nothing, such as reads and failed compares. Everything they observed is
// committed by now, but like any read they need proof that the term is still current. One proof covers all waiting
// batches; later ones wait for the next proof.
func (c *committer) proveNext() {
	waiting := c.unproven
	switch {
	case len(waiting) == 0:
	case c.term.proof.lease.holds(c.term.cfg.Epoch, time.Now()):
		c.unproven = nil
		answerProven(waiting, nil)
	case !c.proving:
		c.unproven, c.proving = nil, true
		c.job(func(ctx context.Context) func() error {
			answerProven(waiting, c.term.Confirm(ctx))
			return func() error { c.proving = false; return nil }
		})
	}
}

// answerProven answers read-only batches. err is the result of the proof of term.
func answerProven(bs []*batch, err error) {
	for _, b := range bs {
		if err != nil {
			b.fail(fmt.Errorf("%w: %w", ErrNotPrimary, err))
		} else {
			b.release()
		}
	}
}

// storeNext writes all unstored batches to the disk, with one sync.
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
		err := c.term.cfg.Store.Append(ctx, recs)
		c.term.space.unstored.Add(-int64(bytes))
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

// collectAcks reads the replicas' acks and updates their liveness.
func (c *committer) collectAcks() {
	c.replicas = c.feed.Replicas()
	c.liveness.observe(c.replicas, c.recorded.Voters, c.ledger.assigned, time.Now())
	clear(c.ledger.acks)
	for _, f := range c.replicas {
		c.ledger.acks[f.Ref] = f.Receipt
		switch {
		case !f.Connected || !f.Healthy || slices.Contains(c.liveness.silent, f.Ref):
			delete(c.caught, f.Ref)
		case f.Receipt >= max(c.ledger.logged, c.overdue, c.recent[0]):
			// The flag stays set until the replica is late or disconnects, because under load every replica is
			// sometimes a batch behind.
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
