package node

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/record"
)

// learn records the contents of cluster.json, which come from the elector or from the node's own read. It ignores a
// state that is older than the one it has.
func (n *Node) learn(cs *pb.ClusterState) {
	if cs.ClusterId != n.o.ClusterID {
		n.log.Error("ignoring the state of another cluster", "event", logevent.ClusterStateRefused, "cluster_id", cs.ClusterId)
		return
	}
	n.state.update(func(s *state) {
		if supersedes(cs, s.cluster) {
			if isNewTerm(cs, s.cluster) {
				n.termsSeen.Add(1)
				n.recordElection(cs, s.cluster)
			}
			s.cluster = cs
		}
	})
}

// supersedes reports whether the cluster state cs replaces the previously known state. Seq is compared only within one
// epoch of one history, because the numbering may restart in a bucket that was rebuilt.
func supersedes(cs, last *pb.ClusterState) bool {
	otherHistory := cs.HistoryId != "" && last.HistoryId != "" && cs.HistoryId != last.HistoryId
	return otherHistory || cs.Epoch > last.Epoch || (cs.Epoch == last.Epoch && cs.Seq >= last.Seq)
}

// named returns the epoch for which cs names this incarnation of the node as Primary, or 0 if it doesn't. It also
// returns 0 while the bucket contradicts the node's history.
func (n *Node) named(cs *pb.ClusterState) record.Epoch {
	if n.monitor.kind().StopsNode() {
		return 0
	}
	if p := cs.Primary; p != nil && p.NodeId == n.o.NodeID && p.Incarnation == n.mvcc.Incarnation() {
		return record.Epoch(cs.Epoch)
	}
	return 0
}

// runRoles is the node's state machine. When the node is named Primary of an epoch that it has not served, runRoles serves
// that term until the epoch is over. When another node is named, runRoles follows that node. It runs in one goroutine, so
// the node never has two roles at once. The two contexts end the Primary's role and the replica's role respectively.
func (n *Node) runRoles(serving, following context.Context) error {
	for {
		changed := n.state.Changed()
		healthy, cs := n.health.Assess().Own.Healthy(), n.ClusterState()
		epoch := n.named(cs)
		es := n.mvcc.ElectionState()
		if n.fatal() != nil {
			return n.fatal()
		}
		// If a start failed before it marked the epoch as served, the node tries again once it is healthy. Becoming
		// healthy changes the state, and so wakes this loop.
		if serving.Err() == nil && epoch > es.Served && epoch >= es.Promised && healthy {
			if err := n.term(serving, epoch); err != nil {
				return err
			}
			continue
		}
		if l, address, ok := n.toFollow(); ok && n.isPreloaded() {
			if err := n.follow(following, l, address); err != nil {
				return err
			}
			if following.Err() == nil {
				continue
			}
		}
		select {
		case <-following.Done():
			return nil
		case <-changed:
		case q := <-n.adoptions:
			q.done <- n.adopt(following, q)
		}
	}
}

// term serves as Primary of one epoch, from the preflight to the end of the term. It returns an error only if the node
// can't continue.
func (n *Node) term(ctx context.Context, epoch record.Epoch) error {
	log := n.log.With("epoch", epoch)
	log.Info("named Primary", "event", logevent.PrimaryStarting)
	n.state.setRole(pb.PrimaryState_PRIMARY_STATE_STARTING, nil)
	defer n.state.setRole(pb.PrimaryState_PRIMARY_STATE_REPLICA, nil)

	defer n.startingFeed.Store(nil)
	r, err := n.startTerm(ctx, epoch)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		log.Error("could not become active", "event", logevent.PrimaryStartFailed, "error", err)
		return n.termFailed(err)
	}
	n.meters.primaryRole.Enter()
	defer n.meters.primaryRole.Leave()
	n.state.setRole(pb.PrimaryState_PRIMARY_STATE_ACTIVE, r)
	n.usage.Resume()
	log.Info("active Primary", "event", logevent.PrimaryActive, "revision", n.mvcc.Snapshot().Revision())
	poll, stop := context.WithCancel(ctx)
	var polling sync.WaitGroup
	polling.Go(func() { n.watchSnapshots(poll) })
	polling.Go(func() { n.pingMembers(poll, r) })
	n.await(ctx, r)
	stop()
	polling.Wait()
	if r.AllLogged() {
		n.shutdown.flushed = epoch
	}
	err = r.Err()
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
		Epoch: epoch, Self: n.ref(), OfferFeed: n.startingFeed.Store, Loaded: n.preloaded, LeasePartKeys: n.o.Testing.LeasePartKeys,
		Settings: n.o.Settings(), Live: n.o.Settings,
		Alone: n.alone, LogOnly: n.monitor.moving.Load, Unfit: n.health.LosesVote, Duty: n.o.WhilePrimary,
		Logger: n.log.Named("primary"), Metrics: n.meters.primary, FeedMetrics: n.meters.replication,
		LoadMetrics: n.meters.loading, NeedsSignedTokens: n.needsSignedTokens, RenewableLeases: n.o.API.Profile == etcdapi.ProfileEtcd,
	}
	r, err := primary.Start(ctx, cfg)
	n.healer.NoteLoad(err)
	if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", cause, err) // the errors of cancelled requests don't name the cause
	}
	return r, err
}

// until returns a context that ends as soon as over returns true. It checks over at each change of
// the node's state. The returned function cancels the context, and waits for the checks to end.
func (n *Node) until(ctx context.Context, over func(*pb.ClusterState) bool) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			changed := n.state.Changed()
			if over(n.ClusterState()) {
				cancel(primary.ErrDeposed)
			}
			select {
			case <-ctx.Done():
			case <-changed:
			}
		}
	})
	return ctx, func() { cancel(nil); watching.Wait() }
}

// whilePrimary returns a context that ends with primary.ErrDeposed when the node is no longer named
// Primary of epoch, or has promised a later epoch.
func (n *Node) whilePrimary(ctx context.Context, epoch record.Epoch) (context.Context, func()) {
	return n.until(ctx, func(cs *pb.ClusterState) bool {
		return n.named(cs) != epoch || n.mvcc.ElectionState().Promised > epoch
	})
}

// await blocks until the term is over. It drains the term when ctx ends, and stops it at once when
// the node is deposed.
func (n *Node) await(ctx context.Context, r *primary.Term) {
	named, cancel := n.whilePrimary(context.WithoutCancel(ctx), r.Epoch())
	defer cancel()
	defer context.AfterFunc(named, func() { r.EndFor(primary.Superseded, primary.ErrDeposed) })()
	select {
	case <-r.Over():
	case <-ctx.Done():
		n.api.EndContenders() // do this first, because a lone node can't delete the contenders' keys after its term has ended
		n.state.setRole(pb.PrimaryState_PRIMARY_STATE_DRAINING, r)
		n.shutdown.drain(r)
	}
}

// endTermBelow ends the active term if that term is older than the given epoch, which the node is asked to promise. It
// leaves it to runRoles to wait for the term to finish.
func (n *Node) endTermBelow(epoch record.Epoch) {
	n.state.update(func(*state) {}) // wakes whilePrimary, which checks the promise
	if r, _ := n.state.current(); r != nil && r.Epoch() < epoch {
		r.EndFor(primary.Superseded, primary.ErrDeposed)
	}
}

// clusterRecord gives a term its access to cluster.json. Its methods return primary.ErrDeposed once that document no
// longer names this node as Primary of the epoch.
type clusterRecord struct {
	n     *Node
	epoch record.Epoch
}

// StillPrimary reads cluster.json, and returns nil if it still names this node as Primary of the epoch.
func (o clusterRecord) StillPrimary(ctx context.Context) error {
	c, err := o.n.witnessed.Cluster(ctx)
	if err != nil {
		return asDeposed(err)
	}
	return asDeposed(c.CheckPrimary(o.epoch, o.n.ref()))
}

// SetCompaction records the compaction revision in cluster.json.
func (o clusterRecord) SetCompaction(ctx context.Context, rev record.Revision) error {
	return asDeposed(o.n.setCompaction(ctx, o.epoch, rev))
}

// StartState returns the state that a new term takes over from cluster.json.
func (o clusterRecord) StartState(ctx context.Context) (primary.StartState, error) {
	c, err := o.n.witnessed.Cluster(ctx)
	o.n.monitor.noteMove(&c, err)
	if err != nil {
		return primary.StartState{}, asDeposed(err)
	}
	return primary.StartStateOf(&c), asDeposed(c.CheckPrimary(o.epoch, o.n.ref()))
}

// SetDurability records the durability rule in cluster.json, and the end of the object log. A Primary that leaves a
// quorum thus needs no second write, which on some stores would delay its successor's election by a second.
func (o clusterRecord) SetDurability(ctx context.Context, d registry.Durability) error {
	_, err := o.n.witnessed.UpdateAsPrimary(ctx, o.epoch, o.n.ref(), func(c *registry.Cluster) error {
		c.Durability, c.LeaseFreeEpoch = d.Clone(), o.epoch
		c.NoteLogged(o.n.monitor.logEnd().Pos)
		return nil
	})
	return asDeposed(err)
}

// NoteLoss records an accepted loss in cluster.json, and removes the entry of the lone node's disk.
func (o clusterRecord) NoteLoss(ctx context.Context, l registry.Loss) error {
	_, err := o.n.witnessed.UpdateAsPrimary(ctx, o.epoch, o.n.ref(), func(c *registry.Cluster) error {
		c.Loss, c.Durability.Local = l, nil
		return nil
	})
	return asDeposed(err)
}
