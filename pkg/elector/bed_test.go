package elector

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	testCluster = "test-cluster"
	testLease   = defaultPrimaryPriorTimeout * 9 / 10
)

// bed is a test cluster of model nodes and real electors that share one store. It checks that no epoch ever has two
// Primaries, and that none becomes active while another may still serve reads under a lease.
type bed struct {
	t     *testing.T
	store objectstore.Store
	reg   *registry.Registry

	mu      sync.Mutex
	nodes   map[string]*modelNode // by address
	procs   map[string]*process   // electors, by address
	terms   map[int64]string      // the node that started each epoch
	actives int
	changed chan struct{} // closed and replaced when a node's state changes
}

// inBubble runs a test with fake time.
func inBubble(t *testing.T, fn func(t *testing.T, b *bed)) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New(time.Now)
		fn(t, &bed{
			t: t, store: store, reg: registry.New(store, testCluster),
			nodes: map[string]*modelNode{}, procs: map[string]*process{}, terms: map[int64]string{}, changed: make(chan struct{}),
		})
	})
}

// modelNode models the parts of a node that elections see: durable promises, an incarnation, a tail, and a Primary's
// states.
type modelNode struct {
	b    *bed
	id   string
	addr string

	// Guarded by bed.mu.
	incarnation      string
	starts           int64
	promised, served int64
	tail             record.Pos
	seq              int64 // seq of the last accepted cluster state
	primary          peerpb.PrimaryState
	health           peerpb.Health
	startTime        int64
	up               bool
	deaf             bool // doesn't accept pushed states
	leaseEnd         time.Time
	changed          chan struct{}
	promises         int                // number of PrepareEpoch calls answered
	forgets          bool               // answers PrepareEpoch without promising
	leaving          bool               // reports a graceful shutdown
	tooOld           bool               // runs a release before 0.11.0
	stuck            bool               // neither answers nor sends heartbeats, like a crashed host
	removed          []registry.NodeRef // voters that it was asked to remove, as Primary
	steppedDown      *peerpb.Resignation
	slowAsPrimary    bool           // its disk is slow while it is Primary
	probes           *peerpb.Vitals // if set, its readings in every role
}

// add registers a new node, healthy and up.
func (b *bed) add(id string) *modelNode {
	n := &modelNode{b: b, id: id, addr: id + ":2381", changed: make(chan struct{})}
	n.wipe()
	b.mu.Lock()
	b.nodes[n.addr] = n
	b.mu.Unlock()
	n.start()
	return n
}

// wipe replaces the node's disk with an empty one.
func (n *modelNode) wipe() {
	n.b.mu.Lock()
	defer n.b.mu.Unlock()
	n.incarnation += "i"
	n.starts, n.promised, n.served, n.tail, n.seq = 0, 0, 0, record.Pos{}, 0
}

func (n *modelNode) start() {
	err := n.register()
	if errors.Is(err, registry.ErrRolledBack) { // it keeps its promises and its history, but gets a new incarnation
		n.set(func() { n.incarnation, n.starts = n.incarnation+"i", 0 })
		err = n.register()
	}
	if err != nil {
		n.b.t.Fatal(err)
	}
	n.set(func() {
		n.up, n.primary, n.health = true, peerpb.PrimaryState_PRIMARY_STATE_REPLICA, peerpb.Health_HEALTH_HEALTHY
		n.startTime, n.leaseEnd, n.seq = time.Now().UnixNano(), time.Time{}, 0
	})
}

func (n *modelNode) register() error {
	n.b.mu.Lock()
	n.starts++
	doc := registry.Node{
		NodeID: n.id, Incarnation: n.incarnation, StartCount: n.starts, Version: "test", Protocol: protocol.Current,
		ClientURLs: []string{"https://" + n.id + ":2378"}, PeerURLs: []string{"https://" + n.addr},
	}
	if n.tooOld {
		doc.Protocol = protocol.Oldest - 1
	}
	n.b.mu.Unlock()
	// Each process has its own Registry.
	return registry.New(n.b.store, testCluster).RegisterNode(context.Background(), doc)
}

func (n *modelNode) stop() { n.set(func() { n.up = false }) }

// kill ends the process, including its term and lease. stop only disconnects it.
func (n *modelNode) kill() {
	n.set(func() {
		n.up, n.primary, n.leaseEnd = false, peerpb.PrimaryState_PRIMARY_STATE_REPLICA, time.Time{}
	})
}

// set modifies the node and wakes all waiters.
func (n *modelNode) set(fn func()) {
	n.b.mu.Lock()
	defer n.b.mu.Unlock()
	fn()
	n.wakeLocked()
}

func (n *modelNode) wakeLocked() {
	close(n.changed)
	n.changed = make(chan struct{})
	n.b.wakeLocked()
}

func (b *bed) wakeLocked() {
	close(b.changed)
	b.changed = make(chan struct{})
}

func (n *modelNode) stateLocked() *peerpb.NodeState {
	return &peerpb.NodeState{
		NodeId: n.id, Incarnation: n.incarnation, Health: n.health, PrimaryState: n.primary,
		StartTimeUnixNano: n.startTime, Tail: &peerpb.Pos{Epoch: int64(n.tail.Epoch), Revision: int64(n.tail.Revision)},
		PromisedEpoch: n.promised, ServedEpoch: n.served, Leaving: n.leaving, Resigned: n.steppedDown,
		Vitals: n.vitals(), FollowingEpoch: n.following(),
	}
}

// following returns an epoch that is neither the cluster's nor 0, because the bed has no replication. So a model node
// neither vouches for a silent Primary nor hastens its replacement.
func (n *modelNode) following() *int64 { return new(int64(-1)) }

// activateLocked ends the preflight: the seal is the node's last record.
func (n *modelNode) activateLocked() {
	n.primary = peerpb.PrimaryState_PRIMARY_STATE_ACTIVE
	n.tail = record.Pos{Epoch: record.Epoch(n.served), Revision: n.tail.Revision + 1}
	n.b.actives++
	for _, other := range n.b.nodes {
		if other != n && other.primary == peerpb.PrimaryState_PRIMARY_STATE_ACTIVE && time.Now().Before(other.leaseEnd) {
			n.b.t.Errorf("%s is active in epoch %d while %s holds a lease for another %v", n.id, n.served, other.id, time.Until(other.leaseEnd))
		}
	}
}

// client connects an elector to a model node. fault, if set, may fail a call.
type client struct {
	peerpb.PeerClient // for the methods that electors don't call

	n       *modelNode
	blocked func(nodeID string) bool
	fault   func(call string) error
}

var errUnreachable = status.Error(codes.Unavailable, "model node: out of reach")

// enter begins a call: it fails if the node can't be reached.
func (c *client) enter(ctx context.Context, call string) error {
	if c.blocked != nil && c.blocked(c.n.id) {
		return dropped(ctx)
	}
	if c.fault != nil {
		if err := c.fault(call + " " + c.n.id); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil { // the fault may have added a delay
		return err
	}
	for {
		c.n.b.mu.Lock()
		switch {
		case !c.n.up:
			c.n.b.mu.Unlock()
			return errUnreachable
		case !c.n.stuck:
			return nil // with bed.mu held
		}
		changed := c.n.changed
		c.n.b.mu.Unlock()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
	}
}

func (c *client) GetNodeState(ctx context.Context, _ *peerpb.GetNodeStateRequest, _ ...grpc.CallOption) (*peerpb.NodeState, error) {
	if err := c.enter(ctx, "state"); err != nil {
		return nil, err
	}
	defer c.n.b.mu.Unlock()
	return c.n.stateLocked(), nil
}

func (c *client) PrepareEpoch(ctx context.Context, r *peerpb.PrepareEpochRequest, _ ...grpc.CallOption) (*peerpb.PrepareEpochResponse, error) {
	if err := c.enter(ctx, "promise"); err != nil {
		return nil, err
	}
	defer c.n.b.mu.Unlock()
	n := c.n
	if r.Epoch < n.promised {
		return nil, status.Errorf(codes.FailedPrecondition, "promised epoch %d", n.promised)
	}
	if n.forgets {
		return &peerpb.PrepareEpochResponse{State: n.stateLocked()}, nil
	}
	n.promised = r.Epoch
	n.promises++
	if n.served < r.Epoch && n.primary != peerpb.PrimaryState_PRIMARY_STATE_REPLICA {
		n.primary, n.leaseEnd = peerpb.PrimaryState_PRIMARY_STATE_REPLICA, time.Time{}
		n.wakeLocked()
	}
	return &peerpb.PrepareEpochResponse{State: n.stateLocked()}, nil
}

func (c *client) PushClusterState(ctx context.Context, s *peerpb.ClusterState, _ ...grpc.CallOption) (*peerpb.PushClusterStateResponse, error) {
	if err := c.enter(ctx, "push"); err != nil {
		return nil, err
	}
	defer c.n.b.mu.Unlock()
	n := c.n
	if n.deaf || s.Seq < n.seq {
		return &peerpb.PushClusterStateResponse{}, nil
	}
	n.seq = s.Seq
	me := s.GetPrimary().GetNodeId() == n.id && s.GetPrimary().GetIncarnation() == n.incarnation
	switch {
	case me && s.Epoch > n.served && s.Epoch >= n.promised:
		n.served, n.promised, n.primary, n.leaseEnd = s.Epoch, s.Epoch, peerpb.PrimaryState_PRIMARY_STATE_STARTING, time.Time{}
		if who, ok := n.b.terms[s.Epoch]; ok {
			n.b.t.Errorf("epoch %d has two Primaries: %s and %s", s.Epoch, who, n.id)
		}
		n.b.terms[s.Epoch] = n.id + "/" + n.incarnation
		n.wakeLocked()
	case s.Epoch > n.served && n.primary != peerpb.PrimaryState_PRIMARY_STATE_REPLICA:
		n.primary, n.leaseEnd = peerpb.PrimaryState_PRIMARY_STATE_REPLICA, time.Time{}
		n.wakeLocked()
	}
	return &peerpb.PushClusterStateResponse{}, nil
}

// RemoveVoter enters object-storage mode, and writes a rule without the voter.
func (c *client) RemoveVoter(ctx context.Context, r *peerpb.RemoveVoterRequest, _ ...grpc.CallOption) (*peerpb.RemoveVoterResponse, error) {
	if err := c.enter(ctx, "remove"); err != nil {
		return nil, err
	}
	n, ref := c.n, registry.NodeRef{NodeID: r.GetNode().GetNodeId(), Incarnation: r.GetNode().GetIncarnation()}
	me := registry.NodeRef{NodeID: n.id, Incarnation: n.incarnation}
	isActive, epoch := n.primary == peerpb.PrimaryState_PRIMARY_STATE_ACTIVE, record.Epoch(n.served)
	n.removed = append(n.removed, ref)
	n.b.mu.Unlock()
	if !isActive {
		return nil, status.Error(codes.FailedPrecondition, "model node: not the active Primary")
	}
	_, err := registry.New(n.b.store, testCluster).UpdateAsPrimary(ctx, epoch, me, func(c *registry.Cluster) error {
		c.Durability.Voters = slices.DeleteFunc(c.Durability.Voters, func(v registry.NodeRef) bool { return v == ref })
		if len(c.Durability.Voters) < 2 {
			c.Durability.Mode = registry.ModeObjectStorage
		}
		return nil
	})
	return &peerpb.RemoveVoterResponse{}, err
}

func (c *client) Heartbeats(ctx context.Context, _ ...grpc.CallOption) (grpc.BidiStreamingClient[peerpb.HeartbeatReply, peerpb.Heartbeat], error) {
	if err := c.enter(ctx, "heartbeats"); err != nil {
		return nil, err
	}
	defer c.n.b.mu.Unlock()
	return &beats{ctx: ctx, n: c.n, blocked: c.blocked, incarnation: c.n.incarnation, sent: map[uint64]time.Time{}}, nil
}

// beats is a heartbeat stream; Recv plays the node's part.
type beats struct {
	grpc.ClientStream
	ctx         context.Context
	n           *modelNode
	blocked     func(nodeID string) bool
	incarnation string
	seq         uint64
	sent        map[uint64]time.Time
	changed     chan struct{} // closed if the node changed since its last heartbeat
}

func (s *beats) Recv() (*peerpb.Heartbeat, error) {
	first := s.seq == 0
	if !first {
		t := time.NewTimer(defaultHeartbeatInterval)
		defer t.Stop()
		select {
		case <-s.ctx.Done():
			return nil, s.ctx.Err()
		case <-t.C:
		case <-s.changed:
		}
	}
	if err := (&client{n: s.n, blocked: s.blocked}).enter(s.ctx, "heartbeat"); err != nil {
		return nil, err
	}
	defer s.n.b.mu.Unlock()
	n := s.n
	if !n.up || n.incarnation != s.incarnation {
		return nil, errUnreachable
	}
	if n.primary == peerpb.PrimaryState_PRIMARY_STATE_STARTING && n.health == peerpb.Health_HEALTH_HEALTHY && !first {
		n.activateLocked()
		n.wakeLocked()
	}
	s.seq++
	s.sent[s.seq], s.changed = time.Now(), n.changed
	return &peerpb.Heartbeat{Seq: s.seq, State: n.stateLocked()}, nil
}

func (s *beats) Send(r *peerpb.HeartbeatReply) error {
	s.n.b.mu.Lock()
	defer s.n.b.mu.Unlock()
	n := s.n
	if !n.up || n.incarnation != s.incarnation {
		return errUnreachable
	}
	if l := r.GetLease(); l != nil && l.Epoch == n.served && n.primary == peerpb.PrimaryState_PRIMARY_STATE_ACTIVE {
		n.leaseEnd = s.sent[r.Seq].Add(time.Duration(l.DurationNanos))
		n.b.wakeLocked()
	}
	return nil
}

// dialer reaches the bed's nodes.
type dialer struct {
	b       *bed
	blocked func(nodeID string) bool // simulates a firewall, which also stops open streams
	fault   func(call string) error
}

func (d *dialer) Dial(_ context.Context, n registry.NodeRef, address string) (peerpb.PeerClient, io.Closer, error) {
	d.b.mu.Lock()
	defer d.b.mu.Unlock()
	m := d.b.nodes[address]
	if m == nil || m.id != n.NodeID {
		return nil, nil, fmt.Errorf("nobody at %s", address)
	}
	return &client{n: m, fault: d.fault, blocked: d.blocked}, io.NopCloser(nil), nil
}

// process is a running elector.
type process struct {
	*Elector
	cancel context.CancelFunc
	done   chan error
}

// elector starts an elector, after applying change to its options.
func (b *bed) elector(id string, change ...func(*Options)) *process {
	opt := Options{
		Store: b.store, ClusterID: testCluster, LeaderID: id, AdvertiseAddr: id + ":8443", Quorum: registry.QuorumMajority,
		LeaseDuration: testLease, Dialer: &dialer{b: b},
		DialElector: func(address string) peerpb.ElectionClient { return electionClient{b: b, address: address} },
	}
	for _, fn := range change {
		fn(&opt)
	}
	e, err := New(opt)
	if err != nil {
		b.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &process{Elector: e, cancel: cancel, done: make(chan error, 1)}
	b.mu.Lock()
	b.procs[opt.AdvertiseAddr] = p
	b.mu.Unlock()
	go func() { p.done <- e.Run(ctx) }()
	return p
}

// electionClient connects to the elector at an address.
type electionClient struct {
	b       *bed
	address string
	blocked bool
}

func (c electionClient) ListMembers(ctx context.Context, r *peerpb.ListMembersRequest, _ ...grpc.CallOption) (*peerpb.ListMembersResponse, error) {
	if c.blocked {
		return nil, dropped(ctx)
	}
	c.b.mu.Lock()
	p := c.b.procs[c.address]
	c.b.mu.Unlock()
	if p == nil {
		return nil, errUnreachable
	}
	return (&electionService{e: p.Elector}).ListMembers(ctx, r)
}

func (p *process) stop(t *testing.T) {
	t.Helper()
	p.cancel()
	if err := <-p.done; err != nil {
		t.Errorf("elector: %v", err)
	}
}

// await checks cond after each change of a node, for up to an hour of fake time. It then lets the electors run until
// they block, because a node learns of its election before the elector publishes and counts it.
func (b *bed) await(what string, cond func() bool) {
	b.t.Helper()
	deadline := time.NewTimer(time.Hour)
	defer deadline.Stop()
	for {
		b.mu.Lock()
		ok, changed := cond(), b.changed
		b.mu.Unlock()
		if ok {
			synctest.Wait()
			return
		}
		select {
		case <-changed:
		case <-deadline.C:
			b.t.Fatalf("never happened: %s", what)
		}
	}
}

// awaitPrimary waits until n is active, and returns its epoch.
func (b *bed) awaitPrimary(n *modelNode) (epoch int64) {
	b.t.Helper()
	b.await(n.id+" is active", func() bool {
		epoch = n.served
		return n.up && n.primary == peerpb.PrimaryState_PRIMARY_STATE_ACTIVE
	})
	return epoch
}

// awaitActiveAbove waits until some node is active in an epoch above e.
func (b *bed) awaitActiveAbove(e int64) (who *modelNode) {
	b.t.Helper()
	b.await(fmt.Sprintf("an active Primary above epoch %d", e), func() bool {
		for _, n := range b.nodes {
			if n.up && n.primary == peerpb.PrimaryState_PRIMARY_STATE_ACTIVE && n.served > e {
				who = n
				return true
			}
		}
		return false
	})
	return who
}

func (b *bed) cluster() registry.Cluster {
	b.t.Helper()
	c, err := b.reg.Cluster(context.Background())
	if err != nil && !errors.Is(err, registry.ErrNotFound) {
		b.t.Fatal(err)
	}
	return c
}
