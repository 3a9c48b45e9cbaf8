package membership

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/progress"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// releasePoll is the pause between two reads of the bucket while a removal waits for a hand-over.
const releasePoll = 200 * time.Millisecond

// Members serves the member calls of a node that has a Membership, and stops that node once it is removed itself.
type Members struct {
	cfg     *Config
	removed chan struct{}                       // signals that this node is marked as removed; capacity 1
	last    atomic.Pointer[registry.Membership] // result of the last successful read; never nil

	turn  chan struct{} // semaphore that serializes reads of the bucket, and guards the fields below
	nodes *registry.NodeList
	state *pb.ClusterState // the elector's cluster state at the last read
}

// listTimeout bounds a read of the member list. After that, the last known list is used.
const listTimeout = time.Second

func newMembers(cfg *Config) *Members {
	m := &Members{cfg: cfg, removed: make(chan struct{}, 1), turn: make(chan struct{}, 1), nodes: cfg.Registry.NewNodeList()}
	m.last.Store(&registry.Membership{})
	return m
}

// read reads the membership from the bucket. Clients list the members often, so it reuses the last result if neither
// members.json nor the elector's cluster state has changed. Setting the argument whole disables that reuse.
func (m *Members) read(ctx context.Context, whole bool) (registry.Membership, error) {
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
	case <-ctx.Done():
		return registry.Membership{}, ctx.Err()
	}
	state := m.cfg.Node.ClusterState()
	var v registry.Membership
	var err error
	if v.Members, err = m.cfg.Registry.Members(ctx); err != nil {
		return v, err
	}
	if last := m.last.Load(); !whole && state == m.state && v.Members.WriteID == last.Members.WriteID {
		return *last, nil
	}
	var g errgroup.Group
	g.Go(func() (err error) { v.Nodes, _, err = m.nodes.Refresh(ctx); return err })
	g.Go(func() (err error) { v.Cluster, err = m.cfg.Registry.Cluster(ctx); return err })
	if err := g.Wait(); err != nil {
		return v, err
	}
	m.last.Store(&v)
	m.state = state
	return v, nil
}

// List returns the member list, or nil if it is not known.
func (m *Members) List(ctx context.Context) []*etcdpb.Member {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	if _, err := m.read(ctx, false); err != nil {
		m.cfg.Logger.Debug("the bucket did not answer; using the last known members", "error", err)
	}
	return m.last.Load().List(func(r *registry.Node) []string {
		return m.cfg.ClientURLs(ctx, &pb.Member{NodeId: r.NodeID, ClientUrls: r.ClientURLs, ListenerUrls: r.ListenerURLs})
	})
}

// change loads the newest members.json into v, calls the given function to modify v, and stores the result.
func (m *Members) change(ctx context.Context, v *registry.Membership, rule func() error) error {
	var err error
	v.Members, err = m.cfg.Registry.UpdateMembers(ctx, func(now *registry.Members) error {
		v.Members = *now
		err := rule()
		*now = v.Members
		return err
	})
	return err
}

// Add implements etcdapi.Membership.
func (m *Members) Add(ctx context.Context, peerURLs []string, learner bool) (id uint64, err error) {
	if why := m.cfg.Membership.NoOthers; why != "" {
		return 0, status.Errorf(codes.FailedPrecondition, "netsy: no member can be added: %s", why)
	}
	v, err := m.read(ctx, true)
	if err != nil {
		return 0, err
	}
	if err := m.change(ctx, &v, func() (err error) { id, err = v.Add(peerURLs, learner); return err }); err != nil {
		return 0, err
	}
	m.log("add", id, "peer_urls", peerURLs, "learner", learner)
	return id, nil
}

// Update implements etcdapi.Membership.
func (m *Members) Update(ctx context.Context, id uint64, peerURLs []string) error {
	v, err := m.read(ctx, true)
	if err != nil {
		return err
	}
	if err := m.change(ctx, &v, func() error { return v.Update(id, peerURLs) }); err != nil {
		return err
	}
	m.log("update", id, "peer_urls", peerURLs)
	return nil
}

// Promote implements etcdapi.Membership.
func (m *Members) Promote(ctx context.Context, id uint64) error {
	v, err := m.read(ctx, true)
	if err != nil {
		return err
	}
	inSync := func(r *registry.Node) bool {
		// With a quorum other than a majority, there may be no voters at all, or none until more nodes have joined.
		votes := slices.Contains(v.Cluster.Durability.Voters, r.Ref()) || m.cfg.Quorum() != registry.QuorumMajority
		return votes && serves(m.cfg.peerState(ctx, *r))
	}
	if err := m.change(ctx, &v, func() error { return v.Promote(id, inSync) }); err != nil {
		return err
	}
	m.log("promote", id)
	return nil
}

// Remove implements etcdapi.Membership.
func (m *Members) Remove(ctx context.Context, id uint64) error {
	v, err := m.read(ctx, true)
	if err != nil {
		return err
	}
	nodeID, target := v.NodeID(id), v.Node(id)
	if target != nil && target.Member == nil && m.cfg.peerState(ctx, *target) != nil {
		return status.Errorf(codes.FailedPrecondition, "netsy: %s runs neither as etcd nor with --bucket: stop it to remove it", nodeID)
	}
	ready := m.ready(ctx, &v, nodeID)
	if err := m.change(ctx, &v, func() error { return v.Remove(id, ready) }); err != nil {
		return err
	}
	m.log("remove", id, "node", nodeID)
	if nodeID == "" {
		return nil
	}
	told := make(chan error, 1) // notify the removed node concurrently, so that a dead machine doesn't delay the release
	go func() {
		ctx, cancel := progress.WithTimeout(ctx, answerTimeout, nil)
		defer cancel()
		if target == nil {
			told <- nil
			return
		}
		told <- removeVoter(ctx, m.cfg.Peers, target.Ref(), target.PeerAddress(), target.Ref())
	}()
	err = m.release(ctx, nodeID)
	if <-told == nil || err != nil {
		return err
	}
	if err := m.cfg.Registry.Deregister(ctx, *target); err != nil { // after a failure, the elector deregisters the node later
		m.cfg.Logger.Debug("the removed node stays registered for now", "node", nodeID, "error", err)
	}
	return nil
}

// ready returns the ids of nodes that serve requests, excluding the node with the given id. It queries other nodes only
// if the local node doesn't qualify, because querying a dead node is slow.
func (m *Members) ready(ctx context.Context, v *registry.Membership, except string) []string {
	if self := m.cfg.Self.NodeID; self != except && !v.Removed(self) && m.cfg.Node.Ready() {
		return []string{self}
	}
	ids := make([]string, len(v.Nodes))
	var wg sync.WaitGroup
	for i, r := range v.Nodes {
		wg.Go(func() {
			if r.NodeID != except && serves(m.cfg.peerState(ctx, r)) {
				ids[i] = r.NodeID
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(ids, func(id string) bool { return id == "" })
}

// serves reports whether s, which may be nil, is the state of a ready node.
func serves(s *pb.NodeState) bool {
	return findings.Code(s.GetReadiness().GetCode()) == findings.CodeOK
}

// release returns once the cluster no longer needs the disk of a removed node.
func (m *Members) release(ctx context.Context, nodeID string) error {
	for {
		v, err := m.read(ctx, true)
		if err == nil {
			voter, votes := v.Voter(nodeID)
			if primary := v.Registration(v.Cluster.Primary.NodeID); votes && primary != nil && primary.NodeID != nodeID {
				if err = removeVoter(ctx, m.cfg.Peers, primary.Ref(), primary.PeerAddress(), voter); err == nil {
					_, err = m.read(ctx, true) // refresh the member list for the response
					return err
				}
			}
			if v.Released(nodeID) || !v.Removed(nodeID) { // the node may already have been added again
				return nil
			}
		}
		m.cfg.Logger.Debug("the removed node is still a voter", "node", nodeID, "error", err)
		if err := wait.For(ctx, releasePoll); err != nil {
			return err
		}
	}
}

func (m *Members) log(change string, id uint64, args ...any) {
	m.cfg.Logger.With(args...).Info("the members were changed", "event", logevent.MembersChanged, "change", change, "member_id", fmt.Sprintf("%x", id))
}

// removeVoter calls RemoveVoter on the node at address.
func removeVoter(ctx context.Context, peers peer.NodeDialer, at registry.NodeRef, address string, voter registry.NodeRef) error {
	client, conn, err := peers.Dial(ctx, at, address)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = client.RemoveVoter(ctx, &pb.RemoveVoterRequest{Node: &pb.NodeRef{NodeId: voter.NodeID, Incarnation: voter.Incarnation}})
	return err
}
