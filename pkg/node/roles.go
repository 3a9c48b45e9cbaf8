package node

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/replica/primary"
	"github.com/netsy-io/netsy/pkg/etcdapi"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// learn takes what cluster.json says, from the elector or from a read of our own.
// Older words than the last are ignored.
func (n *Node) learn(cs *pb.ClusterState) {
	if cs.ClusterId != n.o.ClusterID {
		n.log.Error("ignoring the state of another cluster", "event", logevent.ClusterStateRefused, "cluster_id", cs.ClusterId)
		return
	}
	n.state.update(func(s *state) {
		if supersedes(cs, s.cluster) {
			s.cluster = cs
		}
	})
}

// supersedes reports whether an elector's word replaces the last one. Seq alone decides only within one epoch of one
// history: in a bucket that was rebuilt it may begin anew.
func supersedes(cs, last *pb.ClusterState) bool {
	otherHistory := cs.HistoryId != "" && last.HistoryId != "" && cs.HistoryId != last.HistoryId
	return otherHistory || cs.Epoch > last.Epoch || cs.Epoch == last.Epoch && cs.Seq >= last.Seq
}

// named returns the epoch for which this node, in this incarnation, is Primary; 0 if none. A node whose history the
// bucket contradicts is Primary of none.
func (n *Node) named(cs *pb.ClusterState) record.Epoch {
	if n.history.kind().StopsNode() {
		return 0
	}
	if p := cs.Primary; p != nil && p.NodeId == n.o.NodeID && p.Incarnation == n.mvcc.Incarnation() {
		return record.Epoch(cs.Epoch)
	}
	return 0
}

// runRoles is the state machine: it begins a term when this node is named Primary
// of an epoch that it hasn't served, and ends one when its epoch is over; it follows
// another's term when that one is named. One goroutine runs it, so at most one of
// these goes on. It acts as Primary until ctx ends, and follows until late does.
func (n *Node) runRoles(ctx, late context.Context) error {
	for {
		changed := n.state.Changed()
		health, _, _, cs := n.state.view()
		epoch := n.named(cs)
		es := n.mvcc.ElectionState()
		if n.fatal() != nil {
			return n.fatal()
		}
		// A start that failed before it used its epoch up is tried again once the node is
		// healthy, which is a change of the state too.
		if ctx.Err() == nil && epoch > es.Served && epoch >= es.Promised && health == pb.Health_HEALTH_HEALTHY {
			if err := n.term(ctx, epoch); err != nil {
				return err
			}
			continue
		}
		if l, address, ok := n.toFollow(); ok && n.isAhead() {
			if err := n.follow(late, l, address); err != nil {
				return err
			}
			if late.Err() == nil {
				continue
			}
		}
		select {
		case <-late.Done():
			return nil
		case <-changed:
		}
	}
}

// term serves one epoch from start to end. It returns an error only if the node
// can't go on.
func (n *Node) term(ctx context.Context, epoch record.Epoch) error {
	log := n.log.With("epoch", epoch)
	log.Info("named Primary", "event", logevent.PrimaryStarting)
	n.state.setRole(pb.PrimaryState_PRIMARY_STATE_STARTING, nil)
	defer n.state.setRole(pb.PrimaryState_PRIMARY_STATE_REPLICA, nil)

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
	log.Info("active Primary", "event", logevent.PrimaryActive, "revision", n.mvcc.Snapshot().Revision())
	poll, stop := context.WithCancel(ctx)
	var polling sync.WaitGroup
	polling.Go(func() { n.watchSnapshots(poll) })
	n.await(ctx, r)
	stop()
	polling.Wait()
	err = r.Err()
	if errors.Is(err, primary.ErrStopped) {
		log.Info("the Primary's term ended", "event", logevent.PrimaryEnded, "reason", err)
		return nil
	}
	log.Warn("the Primary's term ended", "event", logevent.PrimaryEnded, "reason", err)
	return n.termFailed(err)
}

// startTerm runs the preflight; it is cut short when the epoch is over before it began.
func (n *Node) startTerm(ctx context.Context, epoch record.Epoch) (*primary.Term, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watched := make(chan struct{})
	go func() { // ends with startTerm
		defer close(watched)
		n.untilOver(ctx, epoch)
		cancel(fmt.Errorf("%w before it was active", primary.ErrDeposed))
	}()
	cfg := primary.Config{
		Store: n.mvcc, Log: n.objectLog, Snapshots: n.snapshots, Hub: n.hub, ClusterRecord: clusterRecord{n, epoch},
		Epoch: epoch, Self: n.ref(), Loaded: n.ahead,
		Quorum: n.o.Quorum, QuorumTimeout: n.o.QuorumTimeout, FlushBytes: n.o.FlushBytes, FlushAge: n.o.FlushAge, Quota: n.o.Quota, Window: n.o.Window, CommitInterval: n.o.CommitInterval,
		Alone:             n.alone,
		HeartbeatInterval: n.o.HeartbeatInterval, DegradationCount: n.o.DegradationCount,
		CompactionInterval: n.o.CompactionInterval, CompactionWindow: n.o.CompactionWindow,
		Logger: n.log.Named("primary"), Metrics: n.meters.primary, FeedMetrics: n.meters.replication,
		LoadMetrics: n.meters.loading,
	}
	if n.o.Profile == etcdapi.ProfileEtcd {
		cfg.KnowLeases, cfg.KnowUsers = n.knowLeases, n.knowUsers
	}
	r, err := primary.Start(ctx, cfg)
	if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", cause, err) // requests that were cut off don't say why
	}
	cancel(nil)
	<-watched
	return r, err
}

// untilOver returns when a later epoch than this is known or promised, or another
// node is named, or ctx ends.
func (n *Node) untilOver(ctx context.Context, epoch record.Epoch) {
	for {
		changed := n.state.Changed()
		_, _, _, cs := n.state.view()
		if n.named(cs) != epoch || n.mvcc.ElectionState().Promised > epoch {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// await returns when the term is over; it drains it when the node is to stop and
// ends it when its epoch is over.
func (n *Node) await(ctx context.Context, r *primary.Term) {
	watch, stop := context.WithCancel(ctx)
	defer stop()
	deposed, watched := make(chan struct{}), make(chan struct{})
	go func() { // ends with await
		defer close(watched)
		n.untilOver(watch, r.Epoch())
		if watch.Err() == nil {
			close(deposed)
		}
	}()
	select {
	case <-r.Over():
	case <-deposed:
		r.Stop(primary.ErrDeposed)
	case <-ctx.Done():
		n.api.EndContenders() // a lone node can't delete their keys any later
		n.state.setRole(pb.PrimaryState_PRIMARY_STATE_DRAINING, r)
		dctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
		if err := r.Drain(dctx); err != nil {
			n.log.Warn("draining was cut short", "event", logevent.PrimaryDrainFailed, "error", err)
		}
		cancel()
	}
	stop()
	<-watched
}

// endTermBelow stops an active term whose epoch the promise has ended. It does
// not wait: runRoles does.
func (n *Node) endTermBelow(epoch record.Epoch) {
	n.state.update(func(*state) {}) // untilOver looks at the promise
	if r, _ := n.state.current(); r != nil && r.Epoch() < epoch {
		r.End(primary.ErrDeposed)
	}
}

// clusterRecord is the term's hold on cluster.json.
type clusterRecord struct {
	n     *Node
	epoch record.Epoch
}

// StillPrimary reads cluster.json anew.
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

// StartState reads what a term takes over.
func (o clusterRecord) StartState(ctx context.Context) (primary.StartState, error) {
	c, err := o.n.witnessed.Cluster(ctx)
	if err != nil {
		return primary.StartState{}, asDeposed(err)
	}
	return primary.StartState{Durability: c.Durability, Compaction: c.CompactionRevision, Origin: c.Origin, Loss: c.Loss}, asDeposed(c.CheckPrimary(o.epoch, o.n.ref()))
}

// SetDurability records the durability rule.
func (o clusterRecord) SetDurability(ctx context.Context, d registry.Durability) error {
	_, err := o.n.witnessed.UpdateAsPrimary(ctx, o.epoch, o.n.ref(), func(c *registry.Cluster) error {
		c.Durability = d.Clone()
		return nil
	})
	return asDeposed(err)
}

// NoteLoss records what is lost with the disk that nobody waits for any more.
func (o clusterRecord) NoteLoss(ctx context.Context, l registry.Loss) error {
	_, err := o.n.witnessed.UpdateAsPrimary(ctx, o.epoch, o.n.ref(), func(c *registry.Cluster) error {
		c.Loss, c.Durability.Local = l, nil
		return nil
	})
	return asDeposed(err)
}
