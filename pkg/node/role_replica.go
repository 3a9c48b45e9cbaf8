package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/quota"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/internal/forward"
	"github.com/netsy-io/netsy/pkg/node/internal/replication"
	"github.com/netsy-io/netsy/pkg/node/resync"
	"github.com/netsy-io/netsy/pkg/record"
)

// leadership identifies a term and its Primary.
type leadership struct {
	epoch   record.Epoch
	primary registry.NodeRef
}

func leadershipOf(cs *pb.ClusterState) leadership {
	return leadership{record.Epoch(cs.Epoch), registry.NodeRef{NodeID: cs.Primary.GetNodeId(), Incarnation: cs.Primary.GetIncarnation()}}
}

// primaryToFollow returns the term that this node should follow. ok is false if it knows of none that it may follow.
func (n *Node) primaryToFollow() (l leadership, address string, ok bool) {
	if n.witness.Kind() != "" { // following could remove the only copy of records that the bucket has lost
		return l, "", false
	}
	cs := n.ClusterState()
	l = leadershipOf(cs)
	if l.primary.IsZero() || l.primary.NodeID == n.o.NodeID || l.epoch < n.mvcc.ElectionState().Promised {
		return l, "", false
	}
	address, ok = peerAddress(cs, l.primary.NodeID)
	return l, address, ok
}

// peerAddress returns the host and port of a member's peer port.
func peerAddress(cs *pb.ClusterState, nodeID string) (address string, ok bool) {
	for _, m := range cs.Members {
		if m.NodeId == nodeID && len(m.PeerUrls) > 0 {
			address = registry.Address(m.PeerUrls[0])
		}
	}
	return address, address != ""
}

// followRetry is the pause before reconnecting to the Primary.
const followRetry = 50 * time.Millisecond

// diskRetry replaces followRetry while the local disk is failing, because each attempt makes the Primary read and send
// records in vain.
const diskRetry = time.Second

// serveAsReplica replicates l's term until the node learns that it is over, or ctx ends. It returns an error only if the node
// must stop.
func (n *Node) serveAsReplica(ctx context.Context, l leadership, address string) error {
	n.meters.replicaRole.Enter()
	defer n.meters.replicaRole.Leave()
	ctx, cancel := n.state.until(ctx, func(cs *pb.ClusterState) bool {
		return leadershipOf(cs) != l || n.mvcc.ElectionState().Promised > l.epoch || n.witness.Kind() != ""
	})
	defer cancel()

	client, closer, err := n.o.Network.Peers.Dial(ctx, l.primary, address)
	if err != nil {
		n.log.Warn("can't connect to the Primary", "event", logevent.FollowFailed, "primary", l.primary, "address", address, "error", err)
		_ = wait.For(ctx, followRetry) // the caller checks ctx
		return nil
	}
	defer closer.Close()
	log := n.log.With("epoch", l.epoch, "primary", l.primary)
	unloaded := wait.Backoff{First: followRetry, Longest: maxLoadRetry}
	if n.mvcc.Tail().Revision == 0 { // load an empty copy from the bucket first, to reduce the load on the Primary
		if fatal := n.replicationFailed(n.loader.catchUp(ctx)); fatal != nil {
			return fatal
		}
	}
	for last := ""; ctx.Err() == nil; {
		err := n.replicateOrLoad(ctx, l, client)
		if ctx.Err() != nil {
			return nil
		}
		if fatal := n.replicationFailed(err); fatal != nil {
			return fatal
		}
		if err != nil && err.Error() != last { // a lasting failure is logged once
			last = err.Error()
			level := hclog.Warn
			if saysNotPrimary(err) {
				level = hclog.Debug // the Primary is still starting, or the elector will announce its successor
			}
			log.Log(level, "not following the Primary, trying again", "event", logevent.FollowFailed, "error", err)
		}
		pause := followRetry
		switch {
		case errors.Is(err, disklog.ErrDisk):
			pause = diskRetry
		case errors.Is(err, errNotLoaded):
			pause = unloaded.Next()
		default:
			unloaded.Reset()
		}
		if wait.For(ctx, pause) != nil {
			return nil
		}
	}
	return nil
}

// maxLoadRetry limits the backoff between attempts to load the bucket, each of which may read a whole snapshot.
const maxLoadRetry = 15 * time.Second

// replicateOrLoad replicates from the Primary until one stream ends, and loads the object log if the local copy is too far
// behind.
func (n *Node) replicateOrLoad(ctx context.Context, l leadership, client pb.PeerClient) error {
	// Wait until the bucket is repaired, because data copied from the Primary would later be mistaken for independent
	// confirmation.
	if n.healer.LoadFailed() {
		if err := n.loader.catchUp(ctx); resync.MetDamage(err) {
			return err
		}
	}
	err := n.replicateOnce(ctx, l, client)
	if errors.Is(err, replication.ErrBehind) || errors.Is(err, replication.ErrPurged) {
		return n.loader.catchUp(ctx)
	}
	return err
}

// replicateOnce opens one stream to the Primary, and replicates until that stream ends.
func (n *Node) replicateOnce(ctx context.Context, l leadership, client pb.PeerClient) error {
	following, over := context.WithCancel(ctx)
	asker := func() forward.Asker { return forward.Asker{Node: n.ref(), Promised: n.mvcc.ElectionState().Promised} }
	fwd := forward.NewClient(client, asker, n.log.Named("forward"), n.meters.forward)
	defer fwd.Close()
	defer n.state.setRemote(nil)
	defer n.primaryQuota.Store(nil)
	defer n.loader.loading.Store(false)
	defer over()
	err := replication.Follow(ctx, replication.FollowConfig{
		Store: n.mvcc, Self: n.ref(), Epoch: l.epoch, Primary: client, Applier: n.applier,
		HeartbeatInterval: n.o.Settings().HeartbeatInterval, DegradationCount: n.o.Settings().Replication.DegradationCount,
		Agreed: func() { n.loader.loading.Store(true) },
		Following: func() {
			n.loader.loading.Store(false)
			n.state.setRemote(&remote{Client: fwd, epoch: l.epoch, store: n.mvcc, following: following})
			n.usage.Resume()
		},
		WritesWait: n.state.setWritesWait,
		QuotaUse:   func(u quota.Use) { n.primaryQuota.Store(&u) },
		Logger:     n.log.Named("follow"), Metrics: n.meters.replication,
	})
	if saysNotPrimary(err) {
		fwd.TermOver()
	}
	return err
}

// saysNotPrimary reports whether replication.Follow ended because the other node is not the Primary.
func saysNotPrimary(err error) bool {
	return status.Code(errors.Unwrap(err)) == codes.FailedPrecondition
}

// replicationFailed handles an error from following. It returns an error only if the node must stop.
func (n *Node) replicationFailed(err error) error {
	if _, ok := errors.AsType[*disklog.TruncateError](err); ok {
		// The Primary lacks records that this node knows to be committed. Continuing would hide the loss.
		n.fail(fmt.Errorf("node: this copy and the Primary's contradict each other: %w", err))
		return n.fatal()
	}
	if err == nil {
		return nil
	}
	return n.storeFailed(err)
}
