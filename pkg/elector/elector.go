// Package elector picks the Primary (tier two of Netsy's elections). Electors
// compete for a lock (package leaderlock); the one that has it becomes leader with a
// compare-and-swap on cluster.json, then watches the nodes and begins a new term
// whenever there is no Primary. DESIGN.md tells why it is safe.
package elector

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/bootstrap"
	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/leaderlock"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// errSuperseded: another elector became leader.
var errSuperseded = errors.New("elector: another elector became leader")

// Elector competes for leadership and, as leader, elects. All it knows is in object
// storage or asked of the nodes again: it can be killed at any point.
type Elector struct {
	opt     Options
	reg     *registry.Registry
	witness witness // of reg
	lock    *leaderlock.Lock
	origin  *bootstrap.Settler     // of whoever leads
	asker   *asker                 // nil: no elector is asked
	leader  atomic.Pointer[leader] // nil: not leading
	blocked atomic.Pointer[error]  // see Held; nil: nothing
	served  atomic.Bool            // has led
}

// New makes an Elector; Run does the work.
func New(opt Options) (*Elector, error) {
	if err := opt.complete(); err != nil {
		return nil, err
	}
	e, keys := &Elector{opt: opt}, encryption.Of(opt.Store)
	e.reg = registry.ForServer(opt.Store, opt.ClusterID, keys).WithWitness(&e.witness)
	var ask func(context.Context, leaderlock.Holder, leaderlock.Probe) (leaderlock.Answer, error)
	if opt.ElectorCredentials != nil || opt.DialElector != nil {
		e.asker = &asker{creds: opt.ElectorCredentials, given: opt.DialElector}
		ask = e.asker.ask
	}
	lock, err := leaderlock.New(leaderlock.Options{
		Store: opt.Store, Keys: keys, Key: LockKey, ClusterID: opt.ClusterID,
		LeaderID: opt.LeaderID, Address: opt.AdvertiseAddr, Sole: opt.SoleLeaderID,
		Ask: ask, Connectivity: e.reach, RenewEvery: opt.LockRenewEvery, Timeout: opt.LockTimeout, Logger: opt.Logger,
	})
	if err != nil {
		return nil, fmt.Errorf("elector: %w", err)
	}
	e.lock = lock
	e.origin = bootstrap.New(bootstrap.Options{
		Store: opt.Store, Registry: e.reg, Quorum: opt.Quorum, Trust: registry.TrustOf(opt.Dialer), MayCreate: e.mayCreate, Logger: opt.Logger,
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

// Status is how this elector stands, for people.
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
	wg.Go(func() { e.witnessOnStandby(ctx) })
	if e.asker != nil {
		wg.Go(func() { e.watchLeader(ctx) })
	}
	for lastLoggedErr := ""; ; {
		delay := e.opt.RetryEvery
		err := e.whileFit(ctx, e.compete)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, errUnfitMachine):
			e.opt.Logger.Warn("leaving the elections to the other electors", "event", logevent.ElectorStandsAside, "reason", err)
		case errors.Is(err, errSuperseded), contradicted(err): // becomeLeader waits until the bucket is mended
			e.opt.Logger.Warn("lost leadership", "event", logevent.ElectorLeftOffice, "reason", err)
		case !e.established() && !(bucket.IsFault(err) && e.nodeHasData(ctx)), registry.Retired(err), errors.Is(err, encryption.ErrKeyNeeded):
			return fmt.Errorf("elector: %w", err)
		default:
			e.hold(err)
			delay = refusedPause
			if s := err.Error(); s != lastLoggedErr {
				lastLoggedErr = s
				e.opt.Logger.Error(heldUp(err)+", retrying every "+refusedPause.String(), "event", logevent.ElectorHeldUp, "error", err)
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
		forget := time.AfterFunc(heldFor, func() { e.hold(nil) })
		defer forget.Stop()
	}
	return e.lock.Run(ctx, e.lead)
}

// established: this elector has led, or knew one who had, so its settings are right.
func (e *Elector) established() bool {
	id := e.lock.Holder().LeaderID
	return e.served.Load() || id != "" && id != e.opt.LeaderID
}

// nodeHasData reports whether a node with data runs in this process.
func (e *Elector) nodeHasData(ctx context.Context) bool {
	return e.ownState(ctx).GetPromisedEpoch() > 0
}

// lead is one term as the leading elector, begun while the lock is held.
func (e *Elector) lead(ctx context.Context) error {
	c, err := e.becomeLeader(ctx)
	if err != nil {
		return err
	}
	// Only if the lock is still this one's alone, nobody else has granted a lease since it was vacant.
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
		e.hold(nil)
		e.opt.Metrics.leave()
		e.opt.Logger.Info("leadership ended", "event", logevent.ElectorOfficeEnded, "office", c.ElectorTerm)
	}()
	return l.run(ctx)
}

// becomeLeader settles what history the cluster begins with, unless an earlier elector has, and
// then writes to cluster.json: after that nothing that an earlier elector still has under way
// can land there. The write also says how long leases may last from here on, before this one
// grants any. An unknown outcome is settled by doing it again.
func (e *Elector) becomeLeader(ctx context.Context) (registry.Cluster, error) {
	defer e.hold(nil)
	for conflicts, lastLoggedErr := 0, ""; ; {
		c, err := e.origin.Settle(ctx)
		if err == nil { // an elector of the other kind may have begun the cluster since this one started
			err = registry.CheckTrust(c.Trust, registry.TrustOf(e.opt.Dialer))
		}
		if err == nil {
			err = e.reportLate(ctx, &c)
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
		refused := errors.As(err, new(*bootstrap.Error))
		switch {
		case err == nil:
			return c, nil
		case ctx.Err() != nil:
			return registry.Cluster{}, context.Cause(ctx)
		case contradicted(err):
			e.hold(err)
			retry = refusedPause
			if s := err.Error(); s != lastLoggedErr {
				lastLoggedErr = s
				e.opt.Logger.Error("the bucket contradicts the cluster's history; to begin a new cluster instead, "+
					"stop all processes and start them with empty data directories", "event", logevent.HistoryMismatch, "error", err)
			}
		case refused:
			e.hold(err)
			retry = refusedPause
			if s := err.Error(); s != lastLoggedErr {
				lastLoggedErr = s
				e.opt.Logger.Error("the cluster can't begin, looking again until it can", "event", logevent.ElectorOriginRefused, "error", err)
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

// reportLate reports a bootstrap.netsy that is not used, once.
func (e *Elector) reportLate(ctx context.Context, c *registry.Cluster) error {
	err := e.origin.Late(ctx, c)
	if errors.Is(err, bootstrap.ErrBootstrapLate) {
		e.opt.Logger.Error("the cluster goes on without it", "event", logevent.ElectorBootstrapLate, "error", err)
		return nil
	}
	return err
}

// Blocked says what this elector can't do anything about until somebody does: the cluster can't
// begin with what is in the bucket (*bootstrap.Error), a document is damaged, a permission is
// missing. nil: nothing is, or it isn't this elector's to find out.
func (e *Elector) Blocked() error {
	if p := e.blocked.Load(); p != nil {
		return *p
	}
	return nil
}

// hold notes what that is; nil: nothing.
func (e *Elector) hold(err error) {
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

// heldUp is that in words.
func heldUp(err error) string {
	if errors.Is(err, objectstore.ErrPermanent) {
		return "object storage unavailable"
	}
	return "the elector can't work"
}

// refusedPause is between two looks at a bucket that somebody has to change: a person
// doesn't notice it, and with six requests a look it costs 72 a minute, none of them large.
const refusedPause = 5 * time.Second

// heldFor is how long what held this elector up still shows while it tries again: if
// nothing is wrong any more, it stands by without another word.
const heldFor = 2 * refusedPause

// ClusterState is what this elector tells the nodes while it leads; nil: it doesn't.
// Nobody may change it.
func (e *Elector) ClusterState() *peerpb.ClusterState {
	l := e.leader.Load()
	if l == nil || !e.lock.Leads() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// seeOutTimeout bounds the wait of SeeOut: for a Primary to be elected, to flush some
// megabytes, and for two looks.
const seeOutTimeout = 3 * time.Second

// SeeOut waits until the node with the given id, which has stopped on purpose, is
// deregistered, if this elector leads and there are others, but not for long.
// An elector that ends with the node would leave it to a successor that doesn't know that
// the node won't come back.
func (e *Elector) SeeOut(ctx context.Context, nodeID string) {
	l := e.leader.Load()
	if l == nil || len(l.all()) < 2 {
		return
	}
	n := l.node(nodeID)
	if n == nil {
		return
	}
	t := time.NewTimer(seeOutTimeout)
	defer t.Stop()
	select {
	case <-n.ended: // its registration is gone
	case <-t.C:
	case <-ctx.Done():
	}
}

// transient: reading again and starting over can help.
func transient(err error) bool {
	return !registry.Permanent(err) &&
		(errors.Is(err, objectstore.ErrUnavailable) || errors.Is(err, registry.ErrConflict) || errors.Is(err, registry.ErrNotFound) ||
			errors.Is(err, registry.ErrUnknownOutcome) || errors.Is(err, registry.ErrBusy) || errors.Is(err, context.DeadlineExceeded) || errors.As(err, new(transientError)))
}
