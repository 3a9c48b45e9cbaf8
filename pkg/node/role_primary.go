package node

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/record"
)

// serveTerm serves as Primary of one epoch, from the preflight to the end of the term. It returns an error only if the node
// can't continue.
func (n *Node) serveTerm(ctx context.Context, epoch record.Epoch) error {
	log := n.log.With("epoch", epoch)
	log.Info("named Primary", "event", logevent.PrimaryStarting)
	n.state.setRole(pb.PrimaryState_PRIMARY_STATE_STARTING, nil)
	defer n.state.setRole(pb.PrimaryState_PRIMARY_STATE_REPLICA, nil)

	defer n.startingFeed.Store(nil)
	term, err := n.startTerm(ctx, epoch)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		log.Error("could not become active", "event", logevent.PrimaryStartFailed, "error", err)
		return n.termFailed(err)
	}
	n.meters.primaryRole.Enter()
	defer n.meters.primaryRole.Leave()
	n.state.setRole(pb.PrimaryState_PRIMARY_STATE_ACTIVE, term)
	n.usage.Resume()
	log.Info("active Primary", "event", logevent.PrimaryActive, "revision", n.mvcc.Snapshot().Revision())
	poll, stop := context.WithCancel(ctx)
	var polling sync.WaitGroup
	polling.Go(func() { n.meters.snapshots.watch(poll, n.snapshots, n.log) })
	polling.Go(func() { n.pingMembers(poll, term) })
	n.awaitTermEnd(ctx, term)
	stop()
	polling.Wait()
	if term.AllLogged() {
		n.shutdown.flushed = epoch
	}
	err = term.Err()
	reason, level := primary.ReasonOf(err), hclog.Warn
	if reason == primary.Stopped || reason == primary.HandedOver {
		level = hclog.Info
	}
	log.Log(level, "the Primary's term ended", "event", logevent.PrimaryEnded, "kind", reason, "reason", err)
	return n.termFailed(err)
}

// startTerm runs the preflight and returns the active term. It cancels the preflight if the epoch ends first.
func (n *Node) startTerm(ctx context.Context, epoch record.Epoch) (*primary.Term, error) {
	ctx, cancel := n.whilePrimary(ctx, epoch)
	defer cancel()
	cfg := primary.Config{
		Store: n.mvcc, Log: n.objectLog, Snapshots: n.snapshots, Hub: n.hub, ClusterRecord: clusterRecord{n, epoch},
		Epoch: epoch, Self: n.ref(), OfferFeed: n.startingFeed.Store, Loaded: n.loader.preloaded, LeasePartKeys: n.o.Testing.LeasePartKeys,
		Settings: n.o.Settings(), Live: n.o.Settings,
		Alone: n.alone, LogOnly: n.witness.Moving, Unfit: n.health.LosesVote, Duty: n.o.WhilePrimary,
		Logger: n.log.Named("primary"), Metrics: n.meters.primary, FeedMetrics: n.meters.replication,
		LoadMetrics: n.meters.loading, RenewableLeases: n.o.API.Profile == etcdapi.ProfileEtcd,
	}
	term, err := primary.Start(ctx, cfg)
	n.healer.NoteLoad(err)
	if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", cause, err) // the errors of cancelled requests don't name the cause
	}
	return term, err
}

// whilePrimary returns a context that ends with primary.ErrDeposed when the node is no longer named
// Primary of epoch, or has promised a later epoch.
func (n *Node) whilePrimary(ctx context.Context, epoch record.Epoch) (context.Context, func()) {
	return n.state.until(ctx, func(cs *pb.ClusterState) bool {
		return n.named(cs) != epoch || n.mvcc.ElectionState().Promised > epoch
	})
}

// awaitTermEnd blocks until the term is over. It drains the term when ctx ends, and stops it at once when
// the node is deposed.
func (n *Node) awaitTermEnd(ctx context.Context, term *primary.Term) {
	named, cancel := n.whilePrimary(context.WithoutCancel(ctx), term.Epoch())
	defer cancel()
	defer context.AfterFunc(named, func() { term.EndFor(primary.Superseded, primary.ErrDeposed) })()
	select {
	case <-term.Over():
	case <-ctx.Done():
		n.api.EndContenders() // do this first, because a lone node can't delete the contenders' keys after its term has ended
		n.state.setRole(pb.PrimaryState_PRIMARY_STATE_DRAINING, term)
		n.shutdown.drain(term)
	}
}

// endTermBelow ends the active term if that term is older than the given epoch, which the node is asked to promise. It
// leaves it to runRoles to wait for the term to finish.
func (n *Node) endTermBelow(epoch record.Epoch) {
	n.state.wake() // wakes whilePrimary, which checks the promise
	if term, _ := n.state.current(); term != nil && term.Epoch() < epoch {
		term.EndFor(primary.Superseded, primary.ErrDeposed)
	}
}

// ActiveEpoch returns the epoch of which the node is the active Primary, or 0.
func (n *Node) ActiveEpoch() record.Epoch {
	if term, _ := n.state.current(); term != nil {
		return term.Epoch()
	}
	return 0
}
