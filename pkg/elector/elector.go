// Package elector elects the Primary. Electors compete for a lock (package leaderlock), whose holder becomes leader
// with a compare-and-swap on cluster.json. The leader monitors the nodes, and begins a new term whenever there is no
// Primary. DESIGN.md explains why this is safe.
package elector

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/bootstrap"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

var errSuperseded = errors.New("elector: another elector became leader")

// Elector competes for leadership, and runs elections while it leads. It keeps no durable state outside object storage,
// so it can be killed at any point.
//
// Any number of electors run, and the one that holds the lock in the bucket leads. The lock relies on clocks, so it only
// keeps electors out of each other's way. Safety comes from cluster.json: a new leader first rewrites that document,
// which makes every later conditional write of its predecessor fail.
//
// Run repeats three steps. It waits until this elector is able to hold an election (lockRules), competes for the lock,
// and then leads until it loses the lock or gives way. Everything about nodes and Primaries belongs to one such term, in
// a value of type leader. Between terms the elector keeps only the newest version of cluster.json that it has seen, so that
// it notices a bucket that was emptied or rolled back.
//
// While it waits for the lock, an elector challenges a leader that is on the smaller side of a partition.
type Elector struct {
	opt         Options
	reg         *registry.Registry
	lastSeen    lastSeen // the registry.Witness that the field reg reports to
	lock        *leaderlock.Lock
	origin      *bootstrap.Bootstrapper // used only while holding the lock
	asker       *asker                  // nil if other electors can't be contacted
	leader      atomic.Pointer[leader]  // nil unless leading
	blocked     atomic.Pointer[error]   // see Blocked
	served      atomic.Bool             // this elector has led at least once
	failedPolls chan ability            // from leader.notePoll to watchAbility
}

// New returns an Elector. Call Run to start it.
func New(opt Options) (*Elector, error) {
	if err := opt.complete(); err != nil {
		return nil, err
	}
	e, keys := &Elector{opt: opt, failedPolls: make(chan ability)}, encryption.Of(opt.Store)
	e.reg = registry.ForServer(opt.Store, opt.ClusterID, keys).WithWitness(&e.lastSeen)
	var ask func(context.Context, leaderlock.Holder, leaderlock.Probe) (leaderlock.Answer, error)
	var roundTrip func() time.Duration
	if opt.ElectorCredentials != nil || opt.DialElector != nil {
		e.asker = &asker{creds: opt.ElectorCredentials, given: opt.DialElector, gone: e.holderGone}
		if d, ok := opt.Dialer.(interface{ Learn([]*peerpb.Member) }); ok {
			e.asker.learn = d.Learn
		}
		ask, roundTrip = e.asker.ask, e.asker.roundTrip
	}
	lock, err := leaderlock.New(leaderlock.Options{
		Store: opt.Store, Keys: keys, Key: LockKey, ClusterID: opt.ClusterID,
		LeaderID: opt.LeaderID, Address: opt.AdvertiseAddr, Sole: opt.SoleLeaderID,
		Ask: ask, RoundTrip: roundTrip, Alone: e.alone,
		Connectivity: e.connectivity, RenewEvery: opt.LockRenewEvery, Timeout: opt.LockTimeout, Logger: opt.Logger,
	})
	if err != nil {
		return nil, fmt.Errorf("elector: %w", err)
	}
	e.lock = lock
	e.origin = bootstrap.New(bootstrap.Options{
		Store: opt.Store, Registry: e.reg, Quorum: opt.Quorum, Trust: registry.TrustOf(opt.Dialer), Logger: opt.Logger,
		MayCreate: e.mayCreate, NeedsHistory: opt.NeedsHistory,
		Snapshots: snapshot.New(opt.Store, snapshot.Options{Logger: opt.Logger}),
	})
	return e, nil
}

// Register adds the Election service to a gRPC server.
func (e *Elector) Register(s grpc.ServiceRegistrar) {
	peerpb.RegisterElectionServer(s, &electionService{e: e})
}

// IsLeader reports whether this elector is the leader, as far as it knows.
func (e *Elector) IsLeader() bool { return e.leader.Load() != nil && e.lock.Leads() }

// Status returns a human-readable description of this elector's role.
func (e *Elector) Status() string {
	if e.IsLeader() {
		return "leading"
	}
	return "standing by"
}

// Run competes for leadership and elects until ctx ends. It then releases the lock, and returns nil.
//
// At startup Run returns the errors that need an operator: a damaged document, another cluster's bucket, missing
// permissions. Later it logs them and retries, because exiting would also stop a node in the same process. A retired
// bucket or a missing master key ends it at any time.
func (e *Elector) Run(ctx context.Context) (err error) {
	if e.asker != nil {
		defer func() { err = errors.Join(err, e.asker.close()) }()
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wg.Go(func() { e.witnessWhileWaiting(ctx) })
	if e.asker != nil {
		wg.Go(func() { e.watchLeader(ctx) })
	}
	for last := lastFailure(""); ; {
		delay := e.opt.RetryEvery
		err := e.competeWhileAble(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, errStandsAside):
			e.opt.Logger.Warn("leaving the elections to the other electors", "event", logevent.ElectorStandsAside, "reason", err)
		case errors.Is(err, errSuperseded), contradicted(err): // becomeLeader waits until the bucket is repaired
			e.opt.Logger.Warn("lost leadership", "event", logevent.ElectorLeftOffice, "reason", err)
		case !e.established() && !(bucket.IsFault(err) && e.nodeHasData(ctx)), registry.Retired(err), errors.Is(err, encryption.ErrKeyNeeded):
			return fmt.Errorf("elector: %w", err)
		default:
			e.setBlocked(err)
			delay = refusedPause
			if last.isNew(err.Error()) {
				e.opt.Logger.Error(blockedSummary(err)+", retrying every "+refusedPause.String(), "event", logevent.ElectorHeldUp, "error", err)
			}
		}
		if wait.For(ctx, delay) != nil {
			return nil
		}
	}
}

// compete is one attempt to become leader, and the term that follows.
func (e *Elector) compete(ctx context.Context) error {
	if e.Blocked() != nil {
		forget := time.AfterFunc(blockedFor, func() { e.setBlocked(nil) })
		defer forget.Stop()
	}
	return e.lock.Run(ctx, e.lead)
}

// established reports whether this elector has led or has seen another lead, which shows that its settings are correct.
func (e *Elector) established() bool {
	id := e.lock.Holder().LeaderID
	return e.served.Load() || (id != "" && id != e.opt.LeaderID)
}

// nodeHasData reports whether a node with data runs in this process.
func (e *Elector) nodeHasData(ctx context.Context) bool {
	return e.ownState(ctx).GetPromisedEpoch() > 0
}

// lead is one term as the leading elector, begun while the lock is held.
func (e *Elector) lead(ctx context.Context) error {
	var known *roster
	var reading sync.WaitGroup
	reading.Go(func() { known = readRoster(ctx, e.reg, e.opt.RequestTimeout) })
	began := time.Now()
	c, err := e.becomeLeader(ctx)
	reading.Wait()
	if err != nil {
		return err
	}
	if time.Since(began) > e.opt.RequestTimeout {
		known = nil
	}
	// The result of e.lock.Vacant is valid only while this elector still holds the lock. Otherwise another elector may
	// have granted leases in the meantime.
	for !e.lock.MayAct() {
		if err := wait.For(ctx, changePause); err != nil {
			return err
		}
	}
	l := newLeader(e, c, e.lock.Vacant())
	e.served.Store(true)
	e.leader.Store(l)
	e.opt.Metrics.enter(&c)
	e.opt.Logger.Info("became leader", "event", logevent.ElectorTookOffice, "office", c.ElectorTerm, "epoch", c.Epoch, "primary", c.Primary)
	defer func() {
		e.leader.Store(nil)
		e.setBlocked(nil)
		e.opt.Metrics.leave()
		e.opt.Logger.Info("leadership ended", "event", logevent.ElectorOfficeEnded, "office", c.ElectorTerm)
	}()
	err = l.run(ctx, known)
	if l.view().drained(e.ownState(context.WithoutCancel(ctx))) {
		e.lock.MarkDrained()
	}
	return err
}

// alone reports whether this elector leads, and its own node is the whole cluster.
func (e *Elector) alone() bool {
	l := e.leader.Load()
	return l != nil && l.view().isOnlyNode(leaderlock.NodeOf(e.opt.LeaderID))
}

// becomeLeader establishes the cluster's initial history if necessary, and then rewrites cluster.json, which fences any
// write that an earlier elector has in flight. It also records this elector's lease timeout before any lease is
// granted. A write with an unknown outcome is repeated.
func (e *Elector) becomeLeader(ctx context.Context) (registry.Cluster, error) {
	defer e.setBlocked(nil)
	for conflicts, last := 0, lastFailure(""); ; {
		c, err := e.origin.EnsureCluster(ctx)
		if err == nil { // an elector with the other kind of trust may have created the cluster since this elector started
			err = registry.CheckTrust(c.Trust, registry.TrustOf(e.opt.Dialer))
		}
		var id string
		if err == nil {
			id, err = e.historyID(ctx, &c)
		}
		if err == nil {
			c, err = e.reg.SwapCluster(ctx, c, func(c *registry.Cluster) error {
				c.HistoryID = id
				c.ElectorTerm++
				c.LeaseTimeout = leaseTimeout(c.LeaseTimeout, e.opt.PrimaryPriorTimeout, false)
				return nil
			})
		}
		retry := e.opt.RetryEvery
		switch {
		case err == nil:
			return c, nil
		case ctx.Err() != nil:
			return registry.Cluster{}, context.Cause(ctx)
		case contradicted(err):
			e.setBlocked(err)
			retry = refusedPause
			if last.isNew(err.Error()) {
				e.opt.Logger.Error("the bucket contradicts the cluster's history; to begin a new cluster instead, "+
					"stop all processes and move their data directories aside, which may hold the only copy", "event", logevent.HistoryMismatch, "error", err)
			}
		case errors.As(err, new(*bootstrap.Error)):
			e.setBlocked(err)
			retry = refusedPause
			if last.isNew(err.Error()) {
				e.opt.Logger.Error("the cluster can't begin, retrying until it can", "event", logevent.ElectorOriginRefused, "error", err)
			}
		case !transient(err):
			return registry.Cluster{}, err
		case errors.Is(err, registry.ErrConflict) && conflicts < maxConflicts:
			conflicts++
			continue
		default:
			e.opt.Logger.Warn("could not become leader, trying again", "event", logevent.ElectorOfficeFailed, "error", err)
		}
		if err := wait.For(ctx, retry); err != nil {
			return registry.Cluster{}, err
		}
	}
}

// reportLate logs, once, that a bootstrap.netsy arrived too late to be used.
func (e *Elector) reportLate(ctx context.Context, c *registry.Cluster) error {
	err := e.origin.Late(ctx, c)
	if errors.Is(err, bootstrap.ErrBootstrapLate) {
		e.opt.Logger.Error("ignoring a bootstrap file that arrived too late", "event", logevent.ElectorBootstrapLate, "error", err)
		return nil
	}
	return err
}

// Blocked returns the error that blocks this elector until an operator fixes it, such as a bucket in which no cluster
// can begin (*bootstrap.Error), a damaged document, or a missing permission. It returns nil if this elector knows of
// none.
func (e *Elector) Blocked() error {
	if p := e.blocked.Load(); p != nil {
		return *p
	}
	return nil
}

// setBlocked sets the result of Blocked.
func (e *Elector) setBlocked(err error) {
	if err == nil {
		e.blocked.Store(nil)
		e.opt.Metrics.refused.Set(0)
		return
	}
	e.blocked.Store(&err)
	if errors.As(err, new(*bootstrap.Error)) {
		e.opt.Metrics.refused.Set(1)
	}
}

// blockedSummary returns the log message for a blocking error.
func blockedSummary(err error) string {
	if errors.Is(err, objectstore.ErrPermanent) {
		return "object storage unavailable"
	}
	return "the elector can't work"
}

// refusedPause is the interval between checks of a bucket that an operator must fix. It is short enough to go
// unnoticed, and costs 72 small requests a minute.
const refusedPause = 5 * time.Second

// blockedFor is how long Blocked keeps its error during a retry. It needs a timer because an elector that recovers as a
// waiting elector gets no other sign of success.
const blockedFor = 2 * refusedPause

// ClusterState returns the state that this elector pushes to nodes, or nil unless it leads. The caller must not modify
// it.
func (e *Elector) ClusterState() *peerpb.ClusterState {
	l := e.leader.Load()
	if l == nil || !e.lock.Leads() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// deregistrationWait bounds AwaitDeregistration. It allows for an election, an upload of a few megabytes, and two
// polls.
const deregistrationWait = 3 * time.Second

// AwaitDeregistration waits briefly until a node that has shut down gracefully is deregistered. It returns immediately
// unless this elector leads and there are other nodes. Call it before stopping the elector in that node's process,
// because a successor wouldn't know that the node is not coming back.
func (e *Elector) AwaitDeregistration(ctx context.Context, nodeID string) {
	l := e.leader.Load()
	if l == nil || len(l.view().nodes) < 2 {
		return
	}
	n := l.node(nodeID)
	if n == nil {
		return
	}
	select {
	case <-n.ended: // the node has been deregistered
	case <-time.After(deregistrationWait):
	case <-ctx.Done():
	}
}

// transient reports whether err may go away if the elector reads the bucket again and retries.
func transient(err error) bool {
	return !registry.Permanent(err) &&
		(errors.Is(err, objectstore.ErrUnavailable) || errors.Is(err, registry.ErrConflict) || errors.Is(err, registry.ErrNotFound) ||
			errors.Is(err, registry.ErrUnknownOutcome) || errors.Is(err, registry.ErrBusy) || errors.Is(err, context.DeadlineExceeded) || errors.As(err, new(transientError)))
}
