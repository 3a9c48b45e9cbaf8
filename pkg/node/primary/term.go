// Package primary implements one term of the Primary: taking over the object log (preflight and seal), sequencing and
// committing writes, proving that reads are current, and compacting. See DESIGN.md.
package primary

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/kv/watch"
	"github.com/netsy-io/netsy/pkg/node/catchup"
	"github.com/netsy-io/netsy/pkg/node/internal/replication"
	"github.com/netsy-io/netsy/pkg/record"
)

// ClusterRecord is a term's access to cluster.json. Every method fails with an error wrapping ErrDeposed unless
// cluster.json still names this node, incarnation and epoch.
type ClusterRecord interface {
	// StillPrimary reads cluster.json again, and checks that it still names this node, incarnation and epoch.
	StillPrimary(ctx context.Context) error
	// SetCompaction records rev as the compaction revision.
	SetCompaction(ctx context.Context, rev record.Revision) error
	// StartState reads the term's initial state.
	StartState(ctx context.Context) (StartState, error)
	// SetDurability records d, and that this epoch is lease-free under a quorum. After an error wrapping registry.ErrUnknownOutcome, the write may have taken effect, or
	// may do so later.
	SetDurability(ctx context.Context, d registry.Durability) error
	// NoteLoss records which revisions are permanently lost. Elections then no longer wait for the lost disk.
	NoteLoss(ctx context.Context, l registry.Loss) error
	// Reserve raises the reserved revision according to registry.NextReservation, and returns it.
	Reserve(ctx context.Context, logged record.Revision) (record.Revision, error)
	// DeferSeal records that this epoch's seal is deferred, the epoch starts that the log lacks, and
	// that the epoch is lease-free.
	DeferSeal(ctx context.Context, starts []registry.EpochStart) error
}

// StartState is the state that a term inherits from cluster.json.
type StartState struct {
	Durability registry.Durability
	Compaction record.Revision // the compaction revision
	Origin     record.Revision // revision of the cluster's initial snapshot, or 0
	Loss       registry.Loss   // the last accepted loss
	Reserved   record.Revision // see registry.Cluster
	Deferred   quorum.DeferredSeal
	Logged     record.Pos // see registry.Cluster
}

// StartStateOf returns the state that a writer of the object log inherits from c.
func StartStateOf(c *registry.Cluster) StartState {
	return StartState{
		Durability: c.Durability,
		Compaction: c.CompactionRevision,
		Origin:     c.Origin,
		Loss:       c.Loss,
		Reserved:   c.Reserved,
		Deferred:   quorum.DeferredSealOf(c),
		Logged:     c.Logged,
	}
}

func (s StartState) floor() registry.Floor {
	return registry.Floor{Logged: s.Logged, Compaction: s.Compaction, Loss: s.Loss}
}

// Config configures a term. See Config.complete for the defaults.
type Config struct {
	Store         *mvcc.Store
	Log           *objectlog.Log
	Snapshots     *snapshot.Store
	Hub           *watch.Hub
	ClusterRecord ClusterRecord

	Epoch record.Epoch
	Self  registry.NodeRef

	// Loaded, if set, is closed once nothing else writes to Store. Until then Start only marks the epoch as served,
	// which makes electors wait for this node.
	Loaded <-chan struct{}
	// OfferFeed is called before Start returns if starting the term requires acks from replicas. After the call,
	// replicas must be able to connect to the feed.
	OfferFeed func(*replication.Feed)

	Settings // the zero value selects BareSettings
	// Live, if set, returns the current settings, some of which may change during the term.
	Live func() Settings

	LeasePartKeys int // see lease.WithPartKeys

	// RenewableLeases makes leases work as etcd's, for which they need records. Otherwise, a lease's id describes it.
	RenewableLeases bool

	// SlotTimeout is how long the object log may accept nothing before the start fails with ErrStorageUnavailable, or an
	// active term counts as stalled.
	SlotTimeout time.Duration
	// Alone, if set, reports whether the cluster has no other node.
	Alone func() bool
	// Unfit, if set, reports whether a node should not vote, even if it sends acks. See pkg/cluster/fitness.
	Unfit func(nodeID string) bool
	// LogOnly, if set, reports whether every write must be committed through the object log. That is required before
	// the cluster moves to another bucket.
	LogOnly func() bool
	// Duty, if set, runs in a goroutine of the active term. It must return when its context ends: the term waits for it.
	Duty func(context.Context, *Term)

	Logger      hclog.Logger
	Metrics     *Metrics
	FeedMetrics *replication.Metrics
	LoadMetrics *catchup.Metrics

	beforeStage func(context.Context) // lets tests hold back each of the leaseStages
}

const defaultSlotTimeout = 10 * time.Second // matches the timeout of clients

func (c *Config) logOnly() bool { return c.LogOnly != nil && c.LogOnly() }

func (c *Config) complete() {
	if c.Settings == (Settings{}) {
		c.Settings = BareSettings()
	}
	if c.beforeStage == nil {
		c.beforeStage = func(context.Context) {}
	}
	if c.SlotTimeout == 0 {
		c.SlotTimeout = defaultSlotTimeout
	}
}

// Term is one epoch of an active Primary. It begins with Start, ends with Stop or a failure, and never resumes. Its
// methods are safe for concurrent use.
//
// The term itself orders and commits writes, in two goroutines. A caller queues its write as a proposal, and waits. The
// sequencer evaluates the proposals one by one against a tentative state, which runs ahead of what readers see, and
// gathers their records in a batch. When the committer is ready it takes that batch, and the sequencer begins the next.
// The committer makes the batch durable, publishes it, and only then answers its proposals.
//
// Nothing is ever rolled back. If a batch can't be committed, the tentative state is worthless and the term ends. Its
// clients learn that the outcome is unknown, and the next term's preflight decides which records count.
//
// Reads pass through neither goroutine. They take the published snapshot, and prove that no later term has begun.
//
// Everything else is in the term's parts, which see the term only through small interfaces: readProof has that proof,
// throttle refuses or slows writes, and leases, users and compaction serve their requests.
type Term struct {
	cfg  Config
	feed *replication.Feed

	proof      *readProof
	space      *throttle
	leases     *leases
	users      *users
	compaction *compaction

	batchDelay batchDelay   // owned by the sequencer
	roundTrip  atomic.Int64 // a distant bucket's latency, as a time.Duration, while every batch waits for it; otherwise 0

	queue            chan *proposal
	ready            chan struct{} // signals that the committer can take a batch
	batches          chan *batch   // has capacity 1, so that submitting never blocks
	underWay         atomic.Int64  // number of proposals submitted and not yet released
	released         chan struct{} // signals that underWay has decreased; capacity 1
	requests         chan request
	draining         atomic.Bool
	heartbeatUploads minuteRate
	flushImmediately atomic.Bool                    // everything goes to the object log at once
	stalled          atomic.Bool                    // see Stalled
	uploading        atomic.Pointer[time.Time]      // when the current upload began, or nil
	allLogged        atomic.Bool                    // see AllLogged
	handing          chan struct{}                  // semaphore that serializes Drain and HandOver
	loggedKey        atomic.Pointer[datafile.KeyID] // data key of the last chunk that the term has appended

	ctx    context.Context
	cancel context.CancelCauseFunc
	wg     sync.WaitGroup
	over   chan struct{} // closed when every goroutine has exited
}

// Start begins the term for cfg.Epoch. It durably marks the epoch as served, reconciles the local copy with the object
// log, and seals the log against older Primaries. ctx applies only to the start. A failed start leaves nothing running,
// and the epoch can't be used again.
func Start(ctx context.Context, cfg Config) (*Term, error) {
	cfg.complete()
	begun := time.Now()
	t, err := start(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("primary: starting epoch %d: %w", cfg.Epoch, err)
	}
	cfg.Metrics.startSeconds.Set(time.Since(begun).Seconds())
	return t, nil
}

func start(ctx context.Context, cfg Config) (*Term, error) {
	var (
		writer     *objectlog.Writer
		startState StartState
		known      = make(chan struct{}) // closed once startState is set
	)
	g, gctx := errgroup.WithContext(ctx)
	p := preflight{cfg: cfg, log: cfg.Logger.Named("preflight"), checkEpoch: cfg.ClusterRecord.StillPrimary, elected: true}
	p.startState = func() (StartState, error) {
		select {
		case <-known:
			return startState, nil
		case <-gctx.Done():
			return StartState{}, context.Cause(gctx)
		}
	}
	g.Go(func() (err error) {
		writer, err = p.run(gctx)
		return err
	})
	g.Go(func() (err error) {
		if startState, err = readStartState(gctx, cfg); err == nil {
			close(known)
		}
		return err
	})
	if err := g.Wait(); err != nil {
		return nil, err
	}
	if p.noted { // NoteLoss has also cleared Local
		startState.Loss, startState.Durability.Local = p.loss, nil
	}
	if until := startState.Loss.Until; until > startState.Compaction { // clients must not resume from lost revisions
		if err := cfg.ClusterRecord.SetCompaction(ctx, until); err != nil {
			return nil, fmt.Errorf("compacting lost revisions: %w", err)
		}
		startState.Compaction = until
	}
	working, err := cfg.Store.NewWorking(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the local copy: %w", err)
	}
	t := newTerm(cfg)
	if t.feed, err = replication.NewFeed(ctx, replication.FeedConfig{
		Store: cfg.Store, Self: cfg.Self, Epoch: cfg.Epoch, End: cfg.Store.Tail(),
		HeartbeatInterval: cfg.HeartbeatInterval, DegradationCount: cfg.Replication.DegradationCount,
		HigherEpoch: func(e record.Epoch) {
			t.EndFor(Superseded, &HigherEpochError{Own: cfg.Epoch, Seen: e, Where: "a replica"})
		},
		QuotaUse: t.QuotaUse,
		Logger:   cfg.Logger.Named("feed"), Metrics: cfg.FeedMetrics,
	}); err != nil {
		return nil, err
	}
	t.proof.feed, t.compaction = t.feed, newCompaction(t.ctx, &t.cfg, t, t.feed)
	cfg.Metrics.begin(cfg.Epoch, startState.Durability, cfg.QuotaBytes())
	t.loggedKey.Store(new(writer.KeyID()))
	c := newCommitter(t, writer, t.feed, startState.Durability)
	if p.inherited != nil {
		cfg.OfferFeed(t.feed)
		stop := context.AfterFunc(ctx, func() { t.End(context.Cause(ctx)) })
		err = c.commitSeal(t.ctx, p.inherited, startState)
		stop()
	}
	if err == nil {
		err = t.leases.inheritLeaseAges(ctx, working, startState)
	}
	if err == nil {
		err = t.open(ctx, working, startState.Compaction)
	}
	if err != nil {
		t.End(err)
		t.feed.Close(err)
		t.wg.Wait()
		return nil, err
	}
	if startState.Loss.Until > 0 && startState.Loss.Until == startState.Compaction {
		t.announceJump()
	}
	t.run(working, c)
	return t, nil
}

// newTerm returns a term with the parts that need no feed.
func newTerm(cfg Config) *Term {
	t := &Term{
		cfg:      cfg,
		queue:    make(chan *proposal, queueSize),
		ready:    make(chan struct{}),
		batches:  make(chan *batch, 1),
		released: make(chan struct{}, 1),
		requests: make(chan request),
		handing:  make(chan struct{}, 1),
		over:     make(chan struct{}),
	}
	t.ctx, t.cancel = context.WithCancelCause(context.Background())
	t.proof, t.space = newReadProof(t.ctx, &t.cfg, t), &throttle{cfg: &t.cfg}
	t.leases = newLeases(t.ctx, &t.cfg, t, t.space)
	t.users = newUsers(&t.cfg, t, t.leases, t.space)
	return t
}

// open publishes everything up to the seal, all of which is now committed. Watches read the events that they missed
// from the history. It also applies the compaction revision of cluster.json before the term serves reads.
func (t *Term) open(ctx context.Context, w *keyspace.Working, compacted record.Revision) error {
	sn, st := w.Snapshot(), t.cfg.Store
	t.cfg.Hub.CompactedAhead(min(compacted, sn.Revision()))
	if err := st.Publish(sn); err != nil {
		return err
	}
	t.cfg.Hub.SkipTo(sn.Revision())
	if compacted = min(compacted, sn.Revision()); compacted > st.CompactRevision() {
		if err := st.Compact(ctx, compacted); err != nil {
			return err
		}
	}
	t.cfg.Hub.Compacted(st.CompactRevision())
	t.feed.Committed(sn.Revision(), t.cfg.Store.CompactRevision())
	if first, pos, ok := t.cfg.Store.Logged(); ok {
		t.feed.Logged(first, pos)
	}
	return nil
}

// run starts the term's goroutines and the one that waits for them all.
func (t *Term) run(working *keyspace.Working, c *committer) {
	start := working.Snapshot()
	t.leases.table.BeginIndexing()
	t.users.countTenants(working)
	t.cfg.Metrics.term.Store(t)
	t.goFunc(func(ctx context.Context) { t.sequence(ctx, working) })
	t.goFunc(func(ctx context.Context) { t.End(c.run(ctx)) })
	t.goFunc(t.proof.rounds.Run)
	t.goFunc(func(ctx context.Context) { t.leases.runLeases(ctx, start) })
	t.goFunc(t.compaction.autoCompact)
	t.goFunc(t.users.dropSigningSecret)
	if t.cfg.Duty != nil {
		t.goFunc(func(ctx context.Context) { t.cfg.Duty(ctx, t) })
	}
	go func() {
		<-t.ctx.Done()
		t.feed.Close(ErrNotPrimary)
		t.wg.Wait()
		t.cfg.Metrics.term.CompareAndSwap(t, nil)
		close(t.over)
	}()
}

// goFunc runs f in a goroutine that the term waits for.
func (t *Term) goFunc(f func(context.Context)) {
	t.wg.Go(func() {
		f(t.ctx)
	})
}

// Epoch returns the term's epoch.
func (t *Term) Epoch() record.Epoch { return t.cfg.Epoch }

// Status returns the durability mode, the voters if acks commit writes, and whether the read lease is valid.
func (t *Term) Status() (mode registry.Mode, voters []registry.NodeRef, lease bool) {
	lease = t.proof.lease.valid(t.cfg.Epoch, time.Now())
	if rules := t.proof.rules.Load(); rules != nil && len(*rules) > 0 {
		return (*rules)[0].Shown(), (*rules)[0].Voters, lease
	}
	return registry.ModeObjectStorage, nil, lease
}

// Full reports whether puts are rejected because the backlog is full.
func (t *Term) Full() bool { return t.space.full.Load() }

// FlushesImmediately reports whether writes wait for the object log: in mode object-storage, when too few voters
// acknowledge, or when the loss window has been exceeded.
func (t *Term) FlushesImmediately() bool { return t.flushImmediately.Load() }

// Busy reports whether records are waiting for the local disk.
func (t *Term) Busy() bool { return t.space.unstored.Load() > 0 }

// AllLogged reports whether cluster.json is known to say mode object-storage, so that neither a write nor an election
// depends on any disk. After the term it reports how the term ended.
func (t *Term) AllLogged() bool { return t.allLogged.Load() }

// Over returns a channel that is closed when the term has ended and all its goroutines have exited.
func (t *Term) Over() <-chan struct{} { return t.over }

// Err returns the error with which the term ended, or nil while it is active. See ReasonOf.
func (t *Term) Err() error { return context.Cause(t.ctx) }

// Stop ends the term immediately and waits for its goroutines. Proposals that are being committed get
// ErrUnknownOutcome. Err will return cause.
func (t *Term) Stop(cause error) {
	t.End(cause)
	<-t.over
}

// End is Stop without waiting.
func (t *Term) End(cause error) { t.EndFor(ReasonOf(cause), cause) }

// EndFor ends the term for the given reason, unless it has ended already. Every term ends here.
func (t *Term) EndFor(reason Reason, cause error) {
	t.proof.lease.drop()
	t.cancel(&endError{reason, cmp.Or(cause, context.Canceled)})
}

// Drain ends the term gracefully. It rejects new proposals, and answers the accepted ones. It then
// uploads the backlog and records mode object-storage, so that any node may be the next Primary,
// unless a successor can take a long backlog over. If ctx ends first, it stops the term at once.
func (t *Term) Drain(ctx context.Context) error {
	select {
	case t.handing <- struct{}{}: // wait for any hand-over in progress
		defer func() { <-t.handing }()
	case <-t.over:
		return nil
	case <-ctx.Done(): // the steps below then fail, and stop the term
	}
	t.draining.Store(true)
	err := t.answerAll(ctx)
	if err == nil {
		_, err = t.request(ctx, request{kind: leave})
	}
	t.Stop(ErrStopped)
	return err
}

// RemoveVoter removes ref from the voters, and returns once cluster.json no longer lists it.
func (t *Term) RemoveVoter(ctx context.Context, ref registry.NodeRef) error {
	if ref.IsZero() || ref == t.cfg.Self {
		return fmt.Errorf("primary: %v can't be removed from the voters here", ref)
	}
	over, err := t.request(ctx, request{kind: removeVoter, remove: ref})
	if over {
		return ErrNotPrimary
	}
	return err
}

// request sends q to the committer and waits for the answer. The result over is true if the term ended before the
// committer answered.
func (t *Term) request(ctx context.Context, q request) (over bool, err error) {
	q.done = make(chan error, 1)
	select {
	case t.requests <- q:
	case <-t.over:
		return true, nil
	case <-ctx.Done():
		return false, ctx.Err()
	}
	select {
	case err := <-q.done:
		return false, err
	case <-t.over:
		return true, nil
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

// Feed returns the term's replication feed.
func (t *Term) Feed() *replication.Feed { return t.feed }

// answerAll waits until every accepted proposal has been answered.
func (t *Term) answerAll(ctx context.Context) error {
	// An empty proposal is answered after everything before it.
	p := &proposal{ctx: ctx, done: make(chan outcome, 1), eval: func(*keyspace.Working, keyspace.Stamp) (any, *keyspace.Change, error) { return nil, nil, nil }}
	select {
	case t.queue <- p:
		select {
		case <-p.done: // the result is irrelevant
			return ctx.Err() // a cancelled proposal is answered out of order
		case <-ctx.Done():
			return ctx.Err()
		case <-t.over:
			return nil
		}
	case <-ctx.Done():
		return ctx.Err()
	case <-t.over:
		return nil
	}
}
