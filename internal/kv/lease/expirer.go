package lease

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/pkg/record"
)

var (
	// ErrTooManyLeases means that too many leases have no key.
	ErrTooManyLeases = errors.New("lease: too many leases without keys; wait until some have run out")
	// ErrLeaseExists means that the id asked for is another lease's.
	ErrLeaseExists = errors.New("lease: exists already")
)

const (
	// maxIdle bounds the leases without keys that one user has, and those that have no record either, which no
	// quota counts: about 20 MB, a hundred thousand times what Kubernetes has.
	maxIdle = 100_000

	// maxInFlight bounds the leases that are ended at once: enough to fill
	// one group commit, few enough to leave the queue to clients.
	maxInFlight = 64

	// sweepSize bounds the leases that one pass takes on, and so how long it holds
	// the lock.
	sweepSize = 1024

	// maxKeyBytes bounds the keys that go at one revision, as MaxKeys does.
	maxKeyBytes = 8 << 20

	// retryDelay is the time between attempts on a lease that couldn't be ended.
	retryDelay = time.Second
)

// MaxKeys bounds the keys that go at one revision. A lease with more ends in several. Only tests change it.
var MaxKeys = 50_000

// ExpireFunc ends a lease that has run out, with its keys, as an ordinary committed write, and calls End
// for it. nil means that it is gone, or was renewed meanwhile.
type ExpireFunc func(ctx context.Context, lease int64) error

// Expirer knows the leases of one term and ends those that have run out. It exists only while its node is the
// active Primary, and follows the tentative state: the sequencer tells it of each write as it is evaluated. What is never
// committed ends the term, and the Expirer with it. All methods may be called concurrently; none but Run waits for
// anything.
type Expirer struct {
	expire  ExpireFunc
	prove   func(context.Context) error // see WithProof; may be nil
	logger  hclog.Logger
	metrics *Metrics
	wake    chan struct{} // something may be due earlier than Run expects

	mu         sync.Mutex
	clock      clock
	table      *table
	recorded   bool                // each lease without a key has a record
	serial     int64               // of the last id made here
	unreadable map[string]struct{} // keys with a lease that isn't known and can't be ours
}

// Option configures an Expirer.
type Option func(*Expirer)

// WithLogger makes the Expirer log what it has to repeat.
func WithLogger(l hclog.Logger) Option { return func(e *Expirer) { e.logger = l } }

// WithMetrics makes the Expirer count in m.
func WithMetrics(m *Metrics) Option { return func(e *Expirer) { e.metrics = m } }

// NewExpirer makes the Expirer of a term that started at start: a value of
// time.Now in this process, not before anything that an earlier Primary granted or renewed.
// Later is safe. Restore the leases and Attach the keys there are, then Run it.
func NewExpirer(start time.Time, expire ExpireFunc, opts ...Option) *Expirer {
	e := &Expirer{
		expire: expire, clock: clock{lead: forever, proven: start}, serial: rand.Int64N(serials),
		logger: hclog.NewNullLogger(), metrics: NewMetrics(nil),
		wake: make(chan struct{}, 1), table: newTable(), unreadable: map[string]struct{}{},
	}
	for _, o := range opts {
		o(e)
	}
	return e
}

// now reads the clock. The caller holds mu.
func (e *Expirer) now() time.Duration { return e.clock.at(time.Now()) }

// Grant makes a lease of ttl seconds, at least MinTTL, whose id says its terms, and returns its id and TTL. It has no record.
func (e *Expirer) Grant(ttl int64) (id, granted int64, err error) {
	if ttl > MaxTTL {
		return 0, 0, fmt.Errorf("%w: %d s, at most %d s are possible", ErrLeaseTTLTooLarge, ttl, MaxTTL)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.table.idle >= maxIdle {
		return 0, 0, ErrTooManyLeases
	}
	ttl = max(ttl, MinTTL)
	id = e.nextID(ttl)
	e.table.add(id, seconds(ttl), 0, true, e.now())
	e.metrics.granted.Inc()
	e.changed()
	return id, ttl, nil
}

// Prepare returns the id and the TTL of a lease that is to be recorded. id 0: any. owner is the user against whose
// share the lease counts; empty: somebody who may write all keys, and whom only the quota bounds.
func (e *Expirer) Prepare(id, ttl int64, owner string) (newID, granted int64, err error) {
	if ttl > maxRecordedTTL {
		return 0, 0, fmt.Errorf("%w: %d s, at most %d s are possible", ErrLeaseTTLTooLarge, ttl, int64(maxRecordedTTL))
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case owner != "" && !e.table.shares.Fits(owner, 1):
		return 0, 0, ErrTooManyLeases
	case id == 0:
		id = e.nextID(0)
	case e.table.leases[id] != nil:
		return 0, 0, ErrLeaseExists
	}
	return id, max(ttl, MinTTL), nil
}

// Granted takes in a lease whose record has revision at. owner is as for Prepare.
func (e *Expirer) Granted(id, ttl int64, at record.Revision, owner string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.table.setOwner(e.table.add(id, seconds(ttl), at, true, e.now()), owner)
	e.metrics.granted.Inc()
	e.changed()
}

// Disown frees the share of a user who was deleted. The leases last as long as they would have.
func (e *Expirer) Disown(owner string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.table.leases {
		if l.owner == owner {
			e.table.setOwner(l, "")
		}
	}
}

// Restore takes in a lease that is recorded as the term begins: it has its whole TTL again. A TTL of 0 means that an
// earlier Primary has begun to end it.
func (e *Expirer) Restore(l record.Lease) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.table.add(l.ID, seconds(l.TTL), l.At, false, 0).created = l.Created
	e.changed()
}

// Record says that from now on a lease has a record, or a key that holds it, or it isn't one.
func (e *Expirer) Record() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.recorded = true
}

// Recorded reports whether Record was called.
func (e *Expirer) Recorded() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.recorded
}

// Renew gives a lease its whole TTL again, in memory only, and returns that and the revision of its record. One that
// has run out can be renewed until End is called for it, and never afterwards.
func (e *Expirer) Renew(id int64) (ttl int64, at record.Revision, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.table.leases[id]
	if l == nil || l.ending() {
		return 0, 0, ErrLeaseNotFound
	}
	e.table.renew(l, e.now())
	return int64(l.ttl / time.Second), l.at, nil
}

// Held yields the keys of a lease, in no order. The loop must not call e.
func (e *Expirer) Held(id int64) iter.Seq[string] {
	return func(yield func(string) bool) {
		e.mu.Lock()
		defer e.mu.Unlock()
		if l := e.table.leases[id]; l != nil {
			maps.Keys(l.keys)(yield)
		}
	}
}

// Bounds returns two keys; no key of the lease is before the first or after the last.
func (e *Expirer) Bounds(id int64) (first, last string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if l := e.table.leases[id]; l != nil {
		return l.first, l.last
	}
	return "", ""
}

// Status is what a lease is at a moment.
type Status struct {
	TTL, Remaining time.Duration
	Keys           []string // in order
}

// Status describes a lease, with its keys if they are wanted.
func (e *Expirer) Status(id int64, keys bool) (Status, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.table.leases[id]
	if l == nil {
		return Status{}, ErrLeaseNotFound
	}
	t := Status{TTL: l.ttl, Remaining: max(0, l.end-e.now())}
	if keys {
		t.Keys, _ = l.held(len(l.keys), math.MaxInt)
	}
	return t, nil
}

// Len returns the number of leases.
func (e *Expirer) Len() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.table.leases)
}

// All lists the leases, the one that ends first before the others.
func (e *Expirer) All() []int64 {
	type row struct {
		id  int64
		end time.Duration
	}
	e.mu.Lock()
	rows := make([]row, len(e.table.due))
	for i, l := range e.table.due {
		rows[i] = row{l.id, l.end}
	}
	e.mu.Unlock() // writes and renewals don't wait for the sort
	slices.SortFunc(rows, func(a, b row) int { return cmp.Or(cmp.Compare(a.end, b.end), cmp.Compare(a.id, b.id)) })
	ids := make([]int64, len(rows))
	for i, r := range rows {
		ids[i] = r.id
	}
	return ids
}

// Part is what goes of a lease at one revision: all of it, unless it has very many keys.
type Part struct {
	Lease record.Lease
	Keys  []string // in order
	Last  bool     // nothing of the lease is left afterwards
}

// End ends a lease, or the next part of one, by calling write, which returns the revision that it made. write may make
// the part smaller, and must not call e. If expired is set, End does so only if the lease has run out. ErrLeaseNotFound
// means that the lease isn't there, or has been renewed.
//
// The decision and the write are one step, so a renewal either comes before it, and prevents an expiry, or comes after
// it, and fails. If write fails, nothing has changed.
func (e *Expirer) End(id int64, expired bool, write func(*Part) (record.Revision, error)) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.table.leases[id]
	if l == nil || expired && !over(l.end, e.now()) {
		return ErrLeaseNotFound
	}
	part := Part{Lease: record.Lease{ID: id, TTL: int64(l.ttl / time.Second), Created: l.created, At: l.at}}
	part.Keys, part.Last = l.held(MaxKeys, maxKeyBytes)
	rev, err := write(&part)
	switch {
	case err != nil:
		return err
	case part.Last:
		e.table.drop(l)
	case !l.ending():
		e.table.beginEnding(l, rev, e.now()+retryDelay) // Run takes over if the caller doesn't go on
	}
	e.changed()
	return nil
}

// nextID returns an id that no lease has, and that says ttl; a lease with a record says 0.
//
// Each term counts on from a random serial number. Nothing that the cluster stores could serve instead, since a restore
// takes all of it back, while the holders of later leases live on. Neither could the clock, which may be wrong.
func (e *Expirer) nextID(ttl int64) int64 {
	for {
		e.serial = (e.serial + 1) % serials
		if id := int64(makeID(1+e.serial>>sequenceBits, ttl, uint8(e.serial))); e.table.leases[id] == nil {
			return id
		}
	}
}

// Valid returns nil if a key may be given lease id now, else ErrLeaseNotFound.
func (e *Expirer) Valid(id int64) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch l := e.table.leases[id]; {
	case l != nil && !l.ending():
		return nil // it may have run out; then the key goes with it
	case l != nil, e.recorded:
		return fmt.Errorf("%w: %016x", ErrLeaseNotFound, id)
	}
	old, err := Parse(id)
	if err != nil {
		return err
	}
	// It was granted in an earlier term, or here and has run out: then it has by this rule, too.
	if end := endsAt(false, 0, old.TTL()); over(end, e.now()) {
		return fmt.Errorf("%w: %s ran out", ErrLeaseNotFound, old)
	}
	return nil
}

// Attach takes on a key as it is at the start of the term.
func (e *Expirer) Attach(key []byte, lease int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.holds(key, lease)
	e.changed()
}

// Observe takes note of changes as they are evaluated.
func (e *Expirer) Observe(events []*mvccpb.Event) {
	if !slices.ContainsFunc(events, concerns) {
		return // nearly all writes of some, and no lock for them
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, ev := range events {
		lease := ev.Kv.Lease
		if ev.Type == mvccpb.DELETE {
			lease = 0
		}
		e.holds(ev.Kv.Key, lease)
	}
	e.changed()
}

// concerns reports whether a key has or had a lease; one whose previous state isn't known may have had one.
func concerns(ev *mvccpb.Event) bool {
	return ev.Kv.Lease != 0 || ev.PrevKv != nil && ev.PrevKv.Lease != 0 || ev.PrevKv == nil && ev.Type == mvccpb.DELETE
}

// holds notes which lease key holds, 0 for none. A key whose lease isn't known, and can't be one of
// ours (it was imported), is only counted: nobody knows when it should end.
func (e *Expirer) holds(key []byte, lease int64) {
	if record.IsReserved(key) {
		return
	}
	k := string(key)
	delete(e.unreadable, k)
	_, err := Parse(lease)
	if err == nil || e.table.leases[lease] != nil {
		e.table.attach(k, lease, e.now())
		return
	}
	e.table.detach(k, e.now())
	if lease != 0 {
		e.unreadable[k] = struct{}{}
	}
}

// changed publishes the counts and lets Run look again.
func (e *Expirer) changed() {
	e.metrics.leases.Set(float64(len(e.table.leases)))
	e.metrics.keys.Set(float64(len(e.table.keys)))
	e.metrics.unreadable.Set(float64(len(e.unreadable)))
	e.wakeRun()
}

func (e *Expirer) wakeRun() {
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// Run ends leases as they run out, until ctx ends. It is called
// once, after what there is was restored and attached.
func (e *Expirer) Run(ctx context.Context) {
	if e.prove != nil {
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { e.keepTime(ctx) })
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		failed := e.sweep(ctx)
		wait, wake := e.untilNext(failed)
		timer.Reset(wait)
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-wake:
		}
	}
}

// untilNext returns how long Run may rest, and what may end the rest early. After
// a failure nothing may: the next attempt would fail as well.
func (e *Expirer) untilNext(failed bool) (time.Duration, <-chan struct{}) {
	if failed {
		return retryDelay, nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	at, ok := e.table.next()
	if !ok || at > e.clock.limit() { // then the next proof wakes Run
		return forever, e.wake
	}
	return at - e.now(), e.wake
}

// sweep ends what is due, as much as one pass takes on. failed says that some
// of it is still there because of an error.
func (e *Expirer) sweep(ctx context.Context) (failed bool) {
	e.mu.Lock()
	due := e.table.expired(e.now(), retryDelay, sweepSize)
	e.metrics.leases.Set(float64(len(e.table.leases)))
	e.mu.Unlock()

	var g errgroup.Group
	g.SetLimit(maxInFlight)
	var failures atomic.Int64
	for _, id := range due {
		g.Go(func() error {
			if err := e.expireOne(ctx, id); err != nil {
				failures.Add(1)
				return err
			}
			return nil
		})
	}
	err := g.Wait()
	if err != nil && ctx.Err() == nil {
		e.logger.Warn("leases that have run out could not be ended, will try again", "event", logevent.LeaseExpiryFailed, "leases", failures.Load(), "in", retryDelay, "error", err)
	}
	return err != nil
}

func (e *Expirer) expireOne(ctx context.Context, id int64) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := e.expire(ctx, id); err != nil {
		e.metrics.failures.Inc()
		return fmt.Errorf("lease: ending %016x: %w", id, err)
	}
	return nil
}

// Expired counts keys that went with their lease.
func (e *Expirer) Expired(keys int) { e.metrics.expired.Add(float64(keys)) }
