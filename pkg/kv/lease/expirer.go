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

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/record"
)

var (
	// ErrTooManyLeases means that too many leases have no key.
	ErrTooManyLeases = errors.New("lease: too many leases without keys; wait until some have expired")
	// ErrLeaseExists means that the requested id is already in use.
	ErrLeaseExists = errors.New("lease: already exists")
)

const (
	// maxIdle limits the keyless leases of each user. It also limits keyless leases without a record, which no quota
	// counts. This many take about 20 MB, and are far more than Kubernetes needs.
	maxIdle = 100_000

	// maxInFlight limits how many leases are ended concurrently. It is high enough to fill one group commit, and low
	// enough to leave space in the write queue for clients.
	maxInFlight = 64

	// sweepSize limits the leases that one pass handles, and so how long it holds the lock.
	sweepSize = 1024

	// defaultPartKeys is the default for WithPartKeys.
	defaultPartKeys = 50_000

	// maxKeyBytes limits the total size of the keys that one revision deletes.
	maxKeyBytes = 8 << 20

	// retryDelay is the time between attempts on a lease that couldn't be ended.
	retryDelay = time.Second
)

// ExpireFunc deletes an expired lease and its keys with an ordinary committed write, by calling End. It returns nil if
// the lease is gone, or was renewed meanwhile.
type ExpireFunc func(ctx context.Context, lease int64) error

// Expirer tracks the leases of one term and ends those that expire. It exists only while its node is the active
// Primary. It follows the tentative state, because the sequencer reports each write as it is evaluated. If a write
// fails to commit, the term ends and the Expirer is discarded.
//
// All methods are safe for concurrent use, and only Run blocks.
type Expirer struct {
	expire   ExpireFunc
	prove    func(context.Context) error // see WithProof; may be nil
	logger   hclog.Logger
	metrics  *Metrics
	partKeys int           // see WithPartKeys
	wake     chan struct{} // signals that a lease may be due earlier than Run expects

	mu         sync.Mutex
	clock      clock
	table      *table
	recorded   bool                // see Record
	serial     int64               // serial number of the last id issued
	unreadable map[string]struct{} // keys whose lease id is unknown and not in Netsy's format

	overwritten map[string]struct{} // the keys observed while indexing

	inheritedAt record.Revision // of the checkpoint that the term has inherited
	listed      []*entry        // the leases in this term's last checkpoint, oldest first
	listRoom    int             // how many that checkpoint could have listed
}

// Option configures an Expirer.
type Option func(*Expirer)

// WithLogger sets the logger for failed expiries.
func WithLogger(l hclog.Logger) Option { return func(e *Expirer) { e.logger = l } }

// WithMetrics sets the Expirer's metrics.
func WithMetrics(m *Metrics) Option { return func(e *Expirer) { e.metrics = m } }

// WithPartKeys limits the number of keys that one revision deletes; 0 means 50,000. A lease with more keys ends over
// several revisions.
func WithPartKeys(n int) Option { return func(e *Expirer) { e.partKeys = n } }

// NewExpirer returns the Expirer of a term. start must come from time.Now in this process, and must not precede any
// grant or renewal by an earlier Primary; a later time is safe. Call Restore for the existing leases and Attach for
// their keys, and then Run.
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

// Grant creates a lease without a record, and returns its id and TTL. The TTL is ttl seconds but at least MinTTL, and
// is encoded in the id.
func (e *Expirer) Grant(ttl int64) (id, granted int64, err error) {
	if ttl > MaxTTL {
		return 0, 0, fmt.Errorf("%w: %d s, at most %d s are possible", ErrLeaseTTLTooLarge, ttl, MaxTTL)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.table.idle >= maxIdle && !e.table.indexing {
		return 0, 0, ErrTooManyLeases
	}
	ttl = max(ttl, MinTTL)
	id = e.nextID(ttl)
	e.table.add(id, seconds(ttl), 0, true, e.now())
	e.metrics.granted.Inc()
	e.changed()
	return id, ttl, nil
}

// Prepare validates the grant of a lease with a record, and returns its id and TTL. It chooses an id if id is 0. The
// lease counts against owner's share. owner is empty for a caller that may write all keys, whose leases are limited
// only by the quota.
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

// Granted adds a lease whose record was written at the given revision. See Prepare for the meaning of owner.
func (e *Expirer) Granted(id, ttl int64, at record.Revision, owner string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.table.setOwner(e.table.add(id, seconds(ttl), at, true, e.now()), owner)
	e.metrics.granted.Inc()
	e.changed()
}

// Disown frees the share of a deleted user. The user's leases keep their expiry times.
func (e *Expirer) Disown(owner string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.table.leases {
		if l.owner == owner {
			e.table.setOwner(l, "")
		}
	}
}

// Restore adds a recorded lease at the start of the term. A TTL of 0 means that an earlier Primary has begun
// to end it.
func (e *Expirer) Restore(l record.Lease) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if l.At > e.inheritedAt { // the checkpoint describes an earlier lease with this id
		delete(e.table.inherited, l.ID)
	}
	e.table.add(l.ID, seconds(l.TTL), l.At, false, 0).created = l.Created
	e.changed()
}

// Record switches to recorded leases. From then on, an id is valid only if it has a record or a key is attached to it.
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

// Renew resets a lease to its full TTL, in memory only, and returns the TTL and a revision. Unless that revision is
// committed, the caller must call Unlist, and wait for all writes so far, before it answers. An expired lease can still
// be renewed until End is called for it.
func (e *Expirer) Renew(id int64) (ttl int64, at record.Revision, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.table.leases[id]
	if l == nil || l.ending() {
		return 0, 0, ErrLeaseNotFound
	}
	e.table.renew(l, e.now())
	return int64(l.ttl / time.Second), max(l.at, l.unlisted), nil
}

// Held yields the keys of a lease, in unspecified order. The loop body must not call e's methods.
func (e *Expirer) Held(id int64) iter.Seq[string] {
	return func(yield func(string) bool) {
		e.mu.Lock()
		defer e.mu.Unlock()
		if l := e.table.leases[id]; l != nil {
			maps.Keys(l.keys)(yield)
		}
	}
}

// Bounds returns an inclusive range that contains all keys of the lease.
func (e *Expirer) Bounds(id int64) (first, last string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if l := e.table.leases[id]; l != nil {
		return l.first, l.last
	}
	return "", ""
}

// Status describes the current state of a lease.
type Status struct {
	TTL, Remaining time.Duration
	Keys           []string // sorted
}

// Status describes a lease, including its keys if requested.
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

// All returns the ids of all leases, ordered by expiry time.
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
	e.mu.Unlock() // unlock before sorting, so that writes and renewals don't wait
	slices.SortFunc(rows, func(a, b row) int { return cmp.Or(cmp.Compare(a.end, b.end), cmp.Compare(a.id, b.id)) })
	ids := make([]int64, len(rows))
	for i, r := range rows {
		ids[i] = r.id
	}
	return ids
}

// Part is the portion of a lease that one revision deletes. That is the whole lease unless it has very many keys.
type Part struct {
	Lease record.Lease
	Keys  []string // sorted
	Last  bool     // this part ends the lease
}

// End ends a lease, or its next part, by calling write, which returns the revision that it created. write may shrink
// the part, and must not call e's methods. If expired is set, End acts only if the lease has expired. It returns
// ErrLeaseNotFound if the lease doesn't exist or has been renewed.
//
// The check and the write are atomic, so a renewal either comes first and prevents the expiry, or comes second and
// fails. If write fails, nothing has changed.
func (e *Expirer) End(id int64, expired bool, write func(*Part) (record.Revision, error)) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.table.leases[id]
	if l == nil || (expired && !over(l.end, e.now())) {
		return ErrLeaseNotFound
	}
	part := Part{Lease: record.Lease{ID: id, TTL: int64(l.ttl / time.Second), Created: l.created, At: l.at}}
	part.Keys, part.Last = l.held(cmp.Or(e.partKeys, defaultPartKeys), maxKeyBytes)
	rev, err := write(&part)
	switch {
	case err != nil:
		return err
	case part.Last:
		e.table.drop(l)
	case !l.ending():
		e.table.beginEnding(l, rev, e.now()+retryDelay) // if the caller doesn't delete the remaining parts, Run will
	}
	e.changed()
	return nil
}

// nextID returns an unused id that encodes ttl, which is 0 for a lease with a record.
//
// Each term counts up from a random serial number. A stored counter would not work, because a restore rolls it back
// while clients still hold later ids. Neither would the clock, which may be wrong.
func (e *Expirer) nextID(ttl int64) int64 {
	for {
		e.serial = (e.serial + 1) % serials
		if id := int64(makeID(1+e.serial>>sequenceBits, ttl, uint8(e.serial))); e.table.leases[id] == nil {
			return id
		}
	}
}

// Valid returns ErrLeaseNotFound unless a key may be attached to the lease now.
func (e *Expirer) Valid(id int64) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch l := e.table.leases[id]; {
	case l != nil && !l.ending():
		return nil // if the lease has already expired, the key is deleted with it
	case l != nil, e.recorded:
		return fmt.Errorf("%w: %016x", ErrLeaseNotFound, id)
	}
	old, err := Parse(id)
	if err != nil {
		return err
	}
	// The lease is either from an earlier term, or from this term but already expired and forgotten. This expiry check
	// handles both cases.
	if end := endsAt(false, 0, e.table.inherited[id], old.TTL()); over(end, e.now()) {
		return fmt.Errorf("%w: %s ran out", ErrLeaseNotFound, old)
	}
	return nil
}

// BeginIndexing allows writes before Attach has been called for every key. Until EndIndexing, a
// lease may lack some of its keys, and the caller must not end it.
func (e *Expirer) BeginIndexing() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.table.indexing, e.overwritten = true, map[string]struct{}{}
}

// Attach registers a key and its lease as of the start of the term, unless a write has changed them since.
func (e *Expirer) Attach(key []byte, lease int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if _, stale := e.overwritten[string(key)]; !stale {
		e.setLease(key, lease)
		e.changed()
	}
}

// EndIndexing follows the last call of Attach.
func (e *Expirer) EndIndexing() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.table.indexing, e.overwritten = false, nil
}

// Observe updates the leases' keys from the events of an evaluated write.
func (e *Expirer) Observe(events []*mvccpb.Event) {
	if !slices.ContainsFunc(events, affectsLease) {
		return // the common case takes no lock
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, ev := range events {
		lease := ev.Kv.Lease
		if ev.Type == mvccpb.Event_DELETE {
			lease = 0
		}
		e.setLease(ev.Kv.Key, lease)
		if e.table.indexing {
			e.overwritten[string(ev.Kv.Key)] = struct{}{}
		}
	}
	e.changed()
}

// affectsLease reports whether an event's key has or had a lease. A deleted key without PrevKv may have had one.
func affectsLease(ev *mvccpb.Event) bool {
	return ev.Kv.Lease != 0 || (ev.PrevKv != nil && ev.PrevKv.Lease != 0) || (ev.PrevKv == nil && ev.Type == mvccpb.Event_DELETE)
}

// setLease records the lease of key, or 0 for none. An imported key may have a lease id that is unknown and not in
// Netsy's format. Such a key is only counted, because its TTL is unknown.
func (e *Expirer) setLease(key []byte, lease int64) {
	if record.IsReserved(key) {
		return
	}
	k := string(key)
	delete(e.unreadable, k)
	if e.table.leases[lease] != nil || ID(lease).hasTTL() {
		e.table.attach(k, lease, e.now())
		return
	}
	e.table.detach(k, e.now())
	if lease != 0 {
		e.unreadable[k] = struct{}{}
	}
}

// changed updates the metrics and wakes Run.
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

// Run ends leases as they expire, until ctx is done. Call it once, after all calls to Restore and Attach.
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

// untilNext returns how long Run may sleep, and a channel that wakes it early. After a failure the channel is nil,
// because an immediate retry would fail too.
func (e *Expirer) untilNext(failed bool) (time.Duration, <-chan struct{}) {
	if failed {
		return retryDelay, nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	at, ok := e.table.next()
	if !ok || at > e.clock.limit() { // nothing is due before the clock stops, and the next proof will wake Run
		return forever, e.wake
	}
	return at - e.now(), e.wake
}

// sweep ends up to sweepSize expired leases, and reports whether any of them failed.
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
		e.logger.Warn("could not delete expired leases; will retry", "event", logevent.LeaseExpiryFailed, "leases", failures.Load(), "in", retryDelay, "error", err)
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

// Expired counts keys that were deleted because their lease expired.
func (e *Expirer) Expired(keys int) { e.metrics.expired.Add(float64(keys)) }
