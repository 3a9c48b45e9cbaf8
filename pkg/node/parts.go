package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/base/progress"
	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/internal/membership"
	"github.com/netsy-io/netsy/pkg/node/internal/witness"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/node/resync"
)

// This file connects the node to those of its parts that have packages of their own.

// host is the node as its witness and its registrar see it.
type host struct{ n *Node }

func (h host) ClusterState() *pb.ClusterState { return h.n.ClusterState() }
func (h host) Changed() <-chan struct{}       { return h.n.state.Changed() }
func (h host) Started() bool                  { return h.n.state.started() }
func (h host) HasLeader() bool                { return h.n.state.HasLeader() }
func (h host) Ready() bool                    { return h.n.Readiness().OK() }
func (h host) Contact() (time.Duration, bool) { return h.n.health.Contact() }
func (h host) InContact() bool                { return h.n.recentContact() }
func (h host) Mismatched() bool               { return h.n.witness.Kind() != "" }
func (h host) Fail(err error)                 { h.n.fail(err) }

func (h host) Term() *primary.Term {
	term, _ := h.n.state.current()
	return term
}

func (h host) ReachesPrimary() bool {
	leader, _ := h.n.state.leader()
	return leader != nil
}

// MismatchChanged wakes runRoles, which ends any role that a mismatch forbids.
func (h host) MismatchChanged(found bool) {
	if found {
		h.n.registrar.Doubt() // the node's registration may be lost too, and a rescue needs the registration to find the node
	}
	h.n.state.wake()
}

func newWitness(n *Node) *witness.Witness {
	return witness.New(witness.Config{
		Node: host{n}, ClusterID: n.o.ClusterID, Store: n.mvcc, Bucket: n.o.Store, Registry: n.registry, Log: n.objectLog,
		CheckSeed: n.o.CheckSeed, Timeout: storageTimeout, Logger: n.log,
	})
}

func newRegistrar(n *Node) *membership.Registrar {
	o := &n.o
	return membership.NewRegistrar(membership.Config{
		Node: host{n},
		Self: registry.Node{
			ClusterID:    o.ClusterID,
			NodeID:       o.NodeID,
			Version:      o.Version,
			Protocol:     protocol.Current,
			ClientURLs:   o.Network.AdvertiseClient,
			PeerURLs:     o.Network.AdvertisePeer,
			ListenerURLs: o.Network.Listeners.Advertise,
			PlainText:    o.Network.Listeners.PlainText,
			Sleeps:       o.Network.Sleeps,
		},
		Started:    n.started,
		Membership: o.Membership,
		Registry:   n.registry,
		Peers:      o.Network.Peers,
		Quorum:     func() int { return o.Settings().Replication.Quorum },
		ClientURLs: o.clientURLs,
		Displaced:  n.meters.displaced,
		Logger:     n.log,
	})
}

func newHealer(n *Node) *resync.Healer {
	return resync.New(resync.Config{
		ClusterID: n.o.ClusterID, Self: n.ref(), Store: n.mvcc, Bucket: n.o.Store, Snapshots: n.snapshots, Logger: n.log.Named("heal"),
		DiskFull: n.diskFull, GiveUp: n.fail, Advise: n.health.SetDiskAdvice,
		Large: n.o.Testing.LargeCopy, Mismatch: n.witness.Err, Cluster: n.ownCluster, HoldsOnlyCache: n.witness.HoldsOnlyCache,
		SuspectBucket: func() { signal(n.repairer.suspected) },
		Members:       func() int { return len(n.ClusterState().Members) },
		Ask: func(ctx context.Context, request *pb.GetNodeStateRequest, timeout time.Duration) []*pb.NodeState {
			ctx, cancel := progress.WithTimeout(ctx, timeout, nil)
			defer cancel()
			return askOthers(ctx, n.ClusterState().Members, n.o.NodeID, func(ctx context.Context, r registry.Node) *pb.NodeState {
				return peer.State(ctx, n.o.Network.Peers, r, request)
			})
		},
		Leads: func() bool {
			term, _ := n.state.current()
			return term != nil
		},
	})
}

// ownCluster reads cluster.json, unless the bucket contradicts the node's history.
func (n *Node) ownCluster(ctx context.Context) (registry.Cluster, error) {
	if err := n.witness.Err(); err != nil {
		return registry.Cluster{}, err
	}
	return n.witnessed.Cluster(ctx)
}

// askOthers requests the states of all members except this node, and returns the answers that it gets.
func askOthers(ctx context.Context, members []*pb.Member, self string, ask func(context.Context, registry.Node) *pb.NodeState) []*pb.NodeState {
	states := make([]*pb.NodeState, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		if m.NodeId != self && len(m.PeerUrls) > 0 {
			wg.Go(func() { states[i] = ask(ctx, registry.Node{NodeID: m.NodeId, PeerURLs: m.PeerUrls}) })
		}
	}
	wg.Wait()
	return slices.DeleteFunc(states, func(s *pb.NodeState) bool { return s == nil })
}
