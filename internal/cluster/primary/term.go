// Package primary is the Primary's work during one term: taking over the object
// log (preflight and seal), sequencing writes, committing them, proving that
// reads are current, compacting. DESIGN.md explains why it is shaped like this.
package primary

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/cluster/catchup"
	"github.com/netsy-io/netsy/internal/cluster/coalesce"
	"github.com/netsy-io/netsy/internal/cluster/replication"
	"github.com/netsy-io/netsy/internal/kv/lease"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/internal/kv/quota"
	"github.com/netsy-io/netsy/internal/kv/watch"
	"github.com/netsy-io/netsy/internal/quorum"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// ClusterRecord is what a term asks of and writes to cluster.json.
type ClusterRecord interface {
	// StillPrimary reads cluster.json anew and returns nil if it names this node,
	// this incarnation and this epoch; an error wrapping ErrDeposed if it doesn't.
	StillPrimary(ctx context.Context) error
	// SetCompaction records rev as the compaction revision, on the same condition.
	SetCompaction(ctx context.Context, rev record.Revision) error
	// StartState reads the state with which the term begins, on the same condition.
	StartState(ctx context.Context) (StartState, error)
	// SetDurability records d, on the same condition. An error wrapping
	// registry.ErrUnknownOutcome says that it may be recorded, now or later.
	SetDurability(ctx context.Context, d registry.Durability) error
	// NoteLoss records what the object log lacks for good, on the same condition. Nobody waits for the lost disk any more.
	NoteLoss(ctx context.Context, l registry.Loss) error
	// Reserve raises the reserved revision as registry.NextReservation says, on the same condition, and returns it. It
	// returns an *OldNodesError if a registered node would ignore the reservation.
	Reserve(ctx context.Context, logged record.Revision) (record.Revision, error)
}

// StartState is what a term takes over from cluster.json.
type StartState struct {
	Durability registry.Durability
	Compaction record.Revision // the compaction revision
	Origin     record.Revision // of the snapshot that the cluster began with; 0: none
	Loss       registry.Loss   // the last that was accepted
	Reserved   record.Revision // see registry.Cluster
}

// Config is what a term needs. Fields with a default have it in complete.
type Config struct {
	Store         *mvcc.Store
	Log           *objectlog.Log
	Snapshots     *snapshot.Store
	Hub           *watch.Hub
	ClusterRecord ClusterRecord

	Epoch record.Epoch
	Self  registry.NodeRef

	// Loaded is closed once nobody else writes to Store any more. nil: nobody does. Only the epoch is marked
	// as served before: electors wait for who has done that.
	Loaded <-chan struct{}

	// Quorum is how many acks a commit needs beside the Primary's own copy; -1: a
	// majority of the voters; 0: none ever, all commits go through object storage.
	Quorum        int
	QuorumTimeout time.Duration // how long a batch waits for acks before it goes to the object log
	// CommitInterval is the least time between two batches with records, unless the second is full.
	CommitInterval time.Duration

	// Committed records go to the object log once they have FlushBytes, or are
	// FlushAge old.
	FlushBytes int
	FlushAge   time.Duration
	Window     Window
	Quota      int64 // bytes that the history may take here, beyond which puts are refused; 0: any number

	// KnowLeases returns an *OldNodesError if there are nodes that know no records of leases. nil: no client can
	// keep leases alive, and they need no records.
	KnowLeases func(context.Context) error
	// KnowUsers is the same for users and roles. nil: all nodes know them.
	KnowUsers func(context.Context) error

	// SlotTimeout is how long the object log may accept nothing before the start fails with ErrStorageUnavailable, or an
	// active term counts as stalled.
	SlotTimeout time.Duration
	// Alone reports whether the cluster has no other node. nil: never.
	Alone func() bool
	// Unfit reports whether a node should not vote, even if it sends acks. See internal/fitness. nil: never.
	Unfit func(nodeID string) bool
	// LogOnly reports whether every write is to be committed through the object log, as before a move. nil: never.
	LogOnly func() bool

	// Followers are expected to be heard every HeartbeatInterval, and count as
	// unhealthy when DegradationCount are missed.
	HeartbeatInterval time.Duration
	DegradationCount  int

	// CompactionInterval is how often, and CompactionWindow how far behind the
	// present, history is compacted by itself; an interval of 0 means never.
	CompactionInterval, CompactionWindow time.Duration
	// CompactionRevisions, if not 0, is how many revisions are kept, in the place of CompactionWindow.
	CompactionRevisions int64

	Logger      hclog.Logger
	Metrics     *Metrics
	FeedMetrics *replication.Metrics
	LoadMetrics *catchup.Metrics
}

// Defaults of Config, those of the cluster file.
const (
	defaultQuorumTimeout     = time.Second
	defaultSlotTimeout       = 10 * time.Second // as long as clients wait
	defaultFlushBytes        = 4 << 20
	defaultFlushAge          = 5 * time.Second
	defaultHeartbeatInterval = time.Second
	defaultDegradationCount  = 2
)

func (c *Config) complete() {
	setDefault(&c.QuorumTimeout, defaultQuorumTimeout)
	setDefault(&c.SlotTimeout, defaultSlotTimeout)
	setDefault(&c.FlushBytes, defaultFlushBytes)
	setDefault(&c.FlushAge, defaultFlushAge)
	setDefault(&c.HeartbeatInterval, defaultHeartbeatInterval)
	setDefault(&c.DegradationCount, defaultDegradationCount)
}

func setDefault[T comparable](p *T, v T) {
	var zero T
	if *p == zero {
		*p = v
	}
}

// Term is one epoch of an active Primary. It is made by Start and ends once, by
// Stop or by itself, and never resumes. Its methods are safe for concurrent use.
type Term struct {
	cfg    Config
	leases *lease.Expirer
	lease  leaseSlot
	proof  *coalesce.Group[struct{}]

	feed *replication.Feed

	announcements announcements // the sequencer's
	regrouping    regrouping    // the sequencer's
	roundTrip     atomic.Int64  // of a distant bucket, as a time.Duration, while every batch waits for it; else 0

	queue            chan *proposal
	ready            chan struct{} // the committer is free: hand over a batch
	batches          chan *batch   // of capacity 1: handing over never waits
	underWay         atomic.Int64  // proposals that were handed over and not released
	released         chan struct{} // of capacity 1: there are fewer
	requests         chan request
	draining         atomic.Bool
	full             atomic.Bool  // too much is not in the object log yet: no puts are taken
	wanted           atomic.Int64 // see quota.Use
	unstored         atomic.Int64 // bytes of the records that have a revision and are not on the disk yet
	tenants          quota.Tenants
	flushImmediately atomic.Bool                         // everything goes to the object log at once
	stalled          atomic.Bool                         // see Stalled
	uploading        atomic.Pointer[time.Time]           // when the current upload began, or nil
	allLogged        atomic.Bool                         // see AllLogged
	rule             atomic.Pointer[registry.Durability] // under which acks prove the term; nil while they don't
	compacting       chan struct{}                       // of capacity 1: full while a compaction is at work
	handing          chan struct{}                       // of capacity 1: full while Drain or HandOver is at work
	backlog          atomic.Pointer[backlogState]
	nodesCurrent     atomic.Bool                    // the last check for a reservation found no node of an earlier version
	loggedKey        atomic.Pointer[datafile.KeyID] // of the last chunk that the term has appended

	ctx    context.Context
	cancel context.CancelCauseFunc
	wg     sync.WaitGroup
	over   chan struct{} // closed when every goroutine has ended
}

// Start begins the term for cfg.Epoch: it durably notes the epoch as served, brings
// the local copy and the object log into agreement, seals the log against every
// older Primary, and only then returns an active term. ctx bounds the start
// only. A failed start leaves nothing running, and the epoch is used up.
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
		known      = make(chan struct{}) // closed once terms are read
	)
	g, gctx := errgroup.WithContext(ctx)
	p := preflight{cfg: cfg, log: cfg.Logger.Named("preflight"), startState: func() (StartState, error) {
		select {
		case <-known:
			return startState, nil
		case <-gctx.Done():
			return StartState{}, context.Cause(gctx)
		}
	}}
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
	if p.noted { // and Local went with it
		startState.Loss, startState.Durability.Local = p.loss, nil
	}
	if until := startState.Loss.Until; until > startState.Compaction { // what a client has seen of a lost history is no beginning of this one
		if err := cfg.ClusterRecord.SetCompaction(ctx, until); err != nil {
			return nil, fmt.Errorf("compacting lost revisions: %w", err)
		}
		startState.Compaction = until
	}
	working, err := cfg.Store.NewWorking(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the local copy: %w", err)
	}
	t := &Term{
		cfg:      cfg,
		queue:    make(chan *proposal, queueSize),
		ready:    make(chan struct{}),
		batches:  make(chan *batch, 1),
		released: make(chan struct{}, 1),
		requests: make(chan request),
		handing:  make(chan struct{}, 1),
		over:     make(chan struct{}),

		compacting: make(chan struct{}, 1),
	}
	t.proof = coalesce.New(func(ctx context.Context) (struct{}, error) { return struct{}{}, t.confirmTerm(ctx) })
	t.ctx, t.cancel = context.WithCancelCause(context.Background())
	t.leases = t.newExpirer()
	if t.feed, err = replication.NewFeed(ctx, replication.FeedConfig{
		Store: cfg.Store, Self: cfg.Self, Epoch: cfg.Epoch, End: cfg.Store.Tail(),
		HeartbeatInterval: cfg.HeartbeatInterval, DegradationCount: cfg.DegradationCount,
		HigherEpoch: func(e record.Epoch) {
			t.cancel(&HigherEpochError{Own: cfg.Epoch, Seen: e, Where: "a replica's word"})
		},
		QuotaUse: t.QuotaUse,
		Logger:   cfg.Logger.Named("feed"), Metrics: cfg.FeedMetrics,
	}); err != nil {
		return nil, err
	}
	if err := t.open(ctx, working, startState.Compaction); err != nil {
		t.feed.Close(err)
		return nil, err
	}
	cfg.Metrics.begin(cfg.Epoch, startState.Durability, cfg.Quota)
	if startState.Loss.Until > 0 && startState.Loss.Until == startState.Compaction {
		t.announceJump()
	}
	t.loggedKey.Store(new(writer.KeyID()))
	t.run(working, newCommitter(t, writer, t.feed, startState.Durability))
	return t, nil
}

// open publishes what the preflight found to be committed: everything, up to the
// seal. Watches, which may have seen less before, read the rest from history. What
// cluster.json says is compacted is so here too, before anybody reads.
func (t *Term) open(ctx context.Context, w *mvcc.Working, compacted record.Revision) error {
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
	leases, recorded, err := st.Leases(ctx)
	if err != nil {
		return err
	}
	if recorded && t.cfg.KnowLeases != nil {
		t.leases.Record()
	}
	for _, l := range leases {
		t.leases.Restore(l)
	}
	sn.EachLeased(t.leases.Attach)
	return nil
}

// run starts the term's goroutines and the one that waits for them all.
func (t *Term) run(working *mvcc.Working, c *committer) {
	t.countTenants(working)
	t.cfg.Metrics.term.Store(t)
	t.goFunc(func(ctx context.Context) { t.sequence(ctx, working) })
	t.goFunc(func(ctx context.Context) { t.cancel(c.run(ctx)) })
	t.goFunc(t.proof.Run)
	t.goFunc(func(ctx context.Context) { t.leases.Run(ctx) })
	if t.cfg.CompactionInterval > 0 {
		t.goFunc(t.autoCompact)
	}
	if encryption.Of(t.cfg.Log.Store()) != nil {
		t.goFunc(t.serveRekeying)
	}
	go func() { // ends when the others have: the last act of the term
		<-t.ctx.Done()
		t.feed.Close(ErrNotPrimary)
		t.wg.Wait()
		t.cfg.Metrics.term.CompareAndSwap(t, nil)
		close(t.over)
	}()
}

// goFunc runs f in a goroutine that the term waits for.
func (t *Term) goFunc(f func(context.Context)) {
	t.wg.Add(1)
	go func() {
		defer t.wg.Done()
		f(t.ctx)
	}()
}

// Epoch returns the term's epoch.
func (t *Term) Epoch() record.Epoch { return t.cfg.Epoch }

// Status says how commits are made durable, who the voters are while acks may
// acknowledge, and whether the read lease holds.
func (t *Term) Status() (mode registry.Mode, voters []registry.NodeRef, lease bool) {
	lease = t.lease.holds(t.cfg.Epoch, time.Now())
	if d := t.rule.Load(); d != nil {
		return d.Shown(), d.Voters, lease
	}
	return registry.ModeObjectStorage, nil, lease
}

// Full reports whether puts are refused because too much is not in the object log yet.
func (t *Term) Full() bool { return t.full.Load() }

// FlushesImmediately reports whether writes are acknowledged by the object log alone, or must be brought there
// because too few voters acknowledge, or because the loss window has passed.
func (t *Term) FlushesImmediately() bool { return t.flushImmediately.Load() }

// Busy reports whether records are waiting for the local disk.
func (t *Term) Busy() bool { return t.unstored.Load() > 0 }

// AllLogged reports whether cluster.json is known to say mode object-storage, so that neither a write nor an election
// depends on any disk. After the term it reports how the term ended.
func (t *Term) AllLogged() bool { return t.allLogged.Load() }

// Over is closed when the term has ended and nothing of it runs any more.
func (t *Term) Over() <-chan struct{} { return t.over }

// Err says why the term ended; nil while it goes on.
func (t *Term) Err() error { return context.Cause(t.ctx) }

// Stop ends the term at once and waits for its goroutines. Proposals that are
// being committed get ErrUnknownOutcome. cause is what Err will say.
func (t *Term) Stop(cause error) {
	t.End(cause)
	<-t.over
}

// End is Stop without waiting.
func (t *Term) End(cause error) {
	t.lease.drop()
	t.cancel(cause)
}

// Drain hands over: it takes no more proposals, waits until all that were taken are
// answered, brings everything into the object log, records that it is all there, so that
// any node may be the next Primary, and stops. If ctx ends first it stops at once.
func (t *Term) Drain(ctx context.Context) error {
	select {
	case t.handing <- struct{}{}: // what hands over ends that first, one way or the other
		defer func() { <-t.handing }()
	case <-t.over:
		return nil
	case <-ctx.Done(): // then it can't be answered either
	}
	t.draining.Store(true)
	err := t.answerAll(ctx)
	if err == nil {
		_, err = t.request(ctx, request{kind: leave})
	}
	t.Stop(ErrStopped)
	return err
}

// RemoveVoter sees to it that ref is no voter, and returns once cluster.json says so.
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

// request hands the committer a request and waits for its answer. over: the term ended first.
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

// Feed is where replicas follow the term.
func (t *Term) Feed() *replication.Feed { return t.feed }

// answerAll waits until every proposal that was taken is answered.
func (t *Term) answerAll(ctx context.Context) error {
	// An empty proposal is answered after everything before it.
	p := &proposal{ctx: ctx, done: make(chan outcome, 1), eval: func(*mvcc.Working, mvcc.Stamp) (any, *mvcc.Change, error) { return nil, nil, nil }}
	select {
	case t.queue <- p:
		select {
		case <-p.done: // with whatever result: nothing was asked
			return ctx.Err() // it isn't kept waiting when ctx has ended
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

// RenewLease takes a read lease from the elector.
func (t *Term) RenewLease(l ReadLease) {
	if l.Epoch == t.cfg.Epoch && t.ctx.Err() == nil {
		t.lease.renew(l)
	}
}

// Confirm proves that the term goes on, as of some moment after the call: by the
// lease, or by a fresh read of cluster.json. Everything published before that
// moment is current. A denial ends the term.
func (t *Term) Confirm(ctx context.Context) error {
	if t.ctx.Err() == nil && t.lease.holds(t.cfg.Epoch, time.Now()) {
		return nil
	}
	if t.ctx.Err() != nil {
		return ErrNotPrimary
	}
	_, err := t.proof.Answer(ctx, t.over, ErrNotPrimary)
	return err
}

// confirmTerm proves the term by a round of the voters while acks may commit,
// else by reading cluster.json anew. A denial ends the term; not reaching object
// storage doesn't: it proves nothing either way.
func (t *Term) confirmTerm(ctx context.Context) error {
	if t.provenByVoters(ctx) {
		return nil
	}
	err := t.cfg.ClusterRecord.StillPrimary(ctx)
	if errors.Is(err, ErrDeposed) {
		t.cancel(err)
	}
	return err
}

// provenByVoters asks the voters, who must not have promised a later epoch. The rule
// must have been in force before the question and after the answers.
func (t *Term) provenByVoters(ctx context.Context) bool {
	d := t.rule.Load()
	if d == nil || len(d.Voters) < 2 || t.cfg.Store.ElectionState().Promised != t.cfg.Epoch {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.QuorumTimeout)
	defer cancel()
	err := t.feed.Round(ctx, func(answered []registry.NodeRef) bool { return quorum.Proven(*d, t.cfg.Self, answered) })
	return err == nil && t.rule.Load() == d
}

// Snapshot returns a committed state that is current as of some moment after the call.
func (t *Term) Snapshot(ctx context.Context) (*mvcc.Snapshot, error) {
	// Loaded before the lease is looked at: a lease that still holds afterwards
	// means that nobody else had acknowledged anything until then.
	sn := t.cfg.Store.Snapshot()
	if t.ctx.Err() == nil && t.lease.holds(t.cfg.Epoch, time.Now()) {
		return sn, nil
	}
	if err := t.Confirm(ctx); err != nil {
		return nil, err
	}
	return t.cfg.Store.Snapshot(), nil
}
