package lease

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/logevent"
	"github.com/netsy-io/netsy/pkg/record"
)

var (
	// ErrTooManyLeases means that too many leases have no key.
	ErrTooManyLeases = errors.New("lease: too many leases without keys; wait until some have run out")
	// ErrLeaseExists means that the id asked for is another lease's.
	ErrLeaseExists = errors.New("lease: exists already")
)

const (
	// maxIdle bounds the leases that were granted and have no key: about 20 MB, a
	// hundred thousand times what Kubernetes has.
	maxIdle = 100_000

	// maxInFlight bounds the leases that are ended at once: enough to fill
	// one group commit, few enough to leave the queue to clients.
	maxInFlight = 64

	// sweepSize bounds the leases that one pass takes on, and so how long it holds
	// the lock.
	sweepSize = 1024

	// maxKeys and maxKeyBytes bound the keys that go at one revision. A lease of more ends in several.
	maxKeys     = 50_000
	maxKeyBytes = 8 << 20

	// retryDelay is the time between attempts on a lease that couldn't be ended.
	retryDelay = time.Second
)

// ExpireFunc ends a lease that has run out, with its keys, as an ordinary committed write, and calls Ending
// for it. nil means that it is gone, or was renewed meanwhile.
type ExpireFunc func(ctx context.Context, lease int64) error

// Expirer knows the leases of one term and ends those that have run out. It exists only while its node is the
// active Primary, and follows the tentative state: the sequencer tells it of each write as it is evaluated. What is never
// committed ends the term, and the Expirer with it. All methods may be called concurrently; none but Run waits for
// anything.
type Expirer struct {
	start   time.Time // of the term, with a monotonic reading
	expire  ExpireFunc
	logger  hclog.Logger
	metrics *Metrics
	wake    chan struct{} // something may be due earlier than Run expects

	mu         sync.Mutex
	table      *table
	recorded   bool                // each lease without a key has a record
	lastID     int64               // the second and sequence of the last id made here
	unreadable map[string]struct{} // keys with a lease that isn't known and can't be ours
}

// Option changes how an Expirer reports.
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
		start: start, expire: expire,
		logger: hclog.NewNullLogger(), metrics: NewMetrics(nil),
		wake: make(chan struct{}, 1), table: newTable(), unreadable: map[string]struct{}{},
	}
	for _, o := range opts {
		o(e)
	}
	return e
}

// now is the time since the start of the term.
func (e *Expirer) now() time.Duration { return time.Since(e.start) }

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

// Prepare returns the id and the TTL of a lease that is to be recorded at revision at. id 0: any.
func (e *Expirer) Prepare(id, ttl int64, at record.Revision) (newID, granted int64, err error) {
	if ttl > maxRecordedTTL {
		return 0, 0, fmt.Errorf("%w: %d s, at most %d s are possible", ErrLeaseTTLTooLarge, ttl, int64(maxRecordedTTL))
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.table.idle >= maxIdle:
		return 0, 0, ErrTooManyLeases
	case id == 0:
		id = e.recordedID(at)
	case e.table.leases[id] != nil:
		return 0, 0, ErrLeaseExists
	}
	return id, max(ttl, MinTTL), nil
}

// Granted takes in a lease whose record has revision at.
func (e *Expirer) Granted(id, ttl int64, at record.Revision) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.table.add(id, seconds(ttl), at, true, e.now())
	e.metrics.granted.Inc()
	e.changed()
}

// Restore takes in a lease that is recorded as the term begins: it has its whole TTL again.
func (e *Expirer) Restore(id, ttl int64, at record.Revision) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.table.add(id, seconds(ttl), at, false, 0)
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
// has run out is there until it is ended.
func (e *Expirer) Renew(id int64) (ttl int64, at record.Revision, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.table.leases[id]
	if l == nil {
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

// Terms is what a lease is at a moment.
type Terms struct {
	TTL, Remaining time.Duration
	Keys           []string // in order
}

// Terms describes a lease, with its keys if they are wanted.
func (e *Expirer) Terms(id int64, keys bool) (Terms, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.table.leases[id]
	if l == nil {
		return Terms{}, ErrLeaseNotFound
	}
	t := Terms{TTL: l.ttl, Remaining: max(0, l.end-e.now())}
	if keys {
		t.Keys, _ = l.held(len(l.keys), math.MaxInt)
	}
	return t, nil
}

// All lists the leases, the one that ends first before the others.
func (e *Expirer) All() []int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := slices.Collect(maps.Values(e.table.leases))
	slices.SortFunc(all, func(a, b *entry) int { return cmp.Or(cmp.Compare(a.end, b.end), cmp.Compare(a.id, b.id)) })
	ids := make([]int64, len(all))
	for i, l := range all {
		ids[i] = l.id
	}
	return ids
}

// Ending is a lease, or a part of one, that is about to go.
type Ending struct {
	Keys []string        // that go with it, in order
	At   record.Revision // of its record; 0: it has none, or has more keys than can go at once
	Last bool            // nothing of it is left afterwards
}

// Ending returns what goes with a lease. expired: only if it has run out. ErrLeaseNotFound: it isn't there, or
// was to have run out and hasn't.
func (e *Expirer) Ending(id int64, expired bool) (Ending, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.table.leases[id]
	if l == nil || expired && !over(l.end, e.now()) {
		return Ending{}, ErrLeaseNotFound
	}
	var out Ending
	if out.Keys, out.Last = l.held(maxKeys, maxKeyBytes); out.Last {
		out.At = l.at
	}
	return out, nil
}

// Ended forgets a lease of which nothing is left.
func (e *Expirer) Ended(id int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if l := e.table.leases[id]; l != nil {
		e.table.drop(l)
	}
	e.changed()
}

// recordedID makes the id of a lease whose record gets revision at. It doesn't say the lease's terms, and no other lease
// gets it, whatever the Primaries' clocks say.
func (e *Expirer) recordedID(at record.Revision) int64 {
	for n := int64(at); ; n++ {
		id := int64(makeID(1+(n>>sequenceBits)%maxSecond, 0, uint8(n)))
		if e.table.leases[id] == nil {
			return id
		}
	}
}

// nextID makes an id that says the lease's terms, and that this term neither made nor has seen. More than 256 in a second
// borrow from the next.
func (e *Expirer) nextID(ttl int64) int64 {
	next := max(secondAt(time.Now())<<sequenceBits, e.lastID+1)
	for {
		id := int64(makeID(next>>sequenceBits, ttl, uint8(next)))
		e.lastID = next
		if next++; next>>sequenceBits > maxSecond {
			next = 1 << sequenceBits
		}
		if e.table.leases[id] == nil {
			return id
		}
	}
}

// Valid returns nil if a key may be given lease id now, else ErrLeaseNotFound.
func (e *Expirer) Valid(id int64) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.table.leases[id] != nil:
		return nil // it may have run out; then the key goes with it
	case e.recorded:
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
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// Run ends leases as they run out, until ctx ends. It is called
// once, after what there is was restored and attached.
func (e *Expirer) Run(ctx context.Context) {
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
	if !ok {
		return time.Duration(1<<63 - 1), e.wake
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
