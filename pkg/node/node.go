package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/kv/quota"
	"github.com/netsy-io/netsy/pkg/kv/watch"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/internal/health"
	"github.com/netsy-io/netsy/pkg/node/internal/peerapi"
	"github.com/netsy-io/netsy/pkg/node/internal/replication"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/node/resync"
	"github.com/netsy-io/netsy/pkg/node/traffic"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// Node is one data node. Create it with New, and call Run once.
type Node struct {
	o       Options
	log     hclog.Logger
	started time.Time

	mvcc         *mvcc.Store
	objectLog    *objectlog.Log
	snapshots    *snapshot.Store
	registry     *registry.Registry
	hub          *watch.Hub
	applier      *replication.Applier
	state        *state
	monitor      bucketMonitor
	healer       *resync.Healer
	health       *health.Monitor
	shutdown     shutdown
	witnessed    *registry.Registry // the Primary's registry, which rejects a cluster.json that contradicts the history
	api          *etcdapi.Server
	peers        pb.PeerServer
	usage        *traffic.Server
	activity     activity
	listeners    []Listener
	others       *registry.NodeList               // used only by stayRegistered
	leaving      chan struct{}                    // signals that an elector knows this node is stopping; capacity 1
	loading      atomic.Bool                      // the local copy is catching up
	preloaded    chan struct{}                    // closed once loadAhead has finished, and runRoles owns the local copy
	forwards     streamCounter                    // open forward streams from replicas
	primaryQuota atomic.Pointer[quota.Use]        // as last reported by the Primary, or nil
	startingFeed atomic.Pointer[replication.Feed] // see primary.Config.OfferFeed
	termsSeen    atomic.Int64                     // number of terms observed, on any node

	unregistered chan struct{} // signals that the registration may be gone; capacity 1
	diskFull     chan struct{} // wakes the healer; capacity 1
	adoptions    chan adoption // received by runRoles while the node has no role

	loadsAhead bool // see mayLoadAhead

	// belowFloor is set while no term can start on this node, because the newest chunks are lost. See CheckFloor.
	belowFloor atomic.Pointer[registry.MismatchError]

	members *members // nil if etcd's member calls are not served

	meters meters

	failed   sync.Once
	failure  error
	failedCh chan struct{}
}

// New opens a node. It verifies the object store's guarantees, opens the data directory, and registers the node.
// Nothing is served until Run.
func New(ctx context.Context, o Options) (*Node, error) {
	if err := o.complete(); err != nil {
		return nil, err
	}
	n := &Node{o: o, log: o.Logger.With("node_id", o.NodeID), started: time.Now(), state: newState(), failedCh: make(chan struct{}), leaving: make(chan struct{}, 1), preloaded: make(chan struct{})}
	n.registry = registry.ForServer(o.Store, o.ClusterID, encryption.Of(o.Store))
	n.unregistered = make(chan struct{}, 1)
	n.health = newHealth(n)
	n.diskFull, n.adoptions = make(chan struct{}, 1), make(chan adoption)
	n.witnessed = n.registry.WithWitness(&n.monitor)
	n.others = n.registry.NewNodeList()
	n.members = newMembers(n)
	n.meters = newMeters(o.Metrics)
	n.objectLog = objectlog.New(o.Store, objectlog.Options{Logger: n.log.Named("objectlog"), Metrics: n.meters.objectLog, Won: n.monitor.appended})
	n.snapshots = snapshot.New(o.Store, snapshot.Options{Logger: n.log.Named("snapshot"), Metrics: n.meters.snapshot})
	n.monitor = bucketMonitor{
		clusterID: o.ClusterID, nodeID: o.NodeID, bucket: o.Store, registry: n.registry, objectLog: n.objectLog,
		state: n.state, log: n.log, scrubMetrics: n.meters.scrub, checkSeed: o.CheckSeed, keyring: o.Keyring,
		recentContact: n.recentContact, fail: n.fail, unregistered: n.unregistered,
		unsaved: make(chan struct{}, 1), checkNow: make(chan struct{}, 1), suspected: make(chan struct{}, 1),
	}
	if !o.StoreProven {
		if err := retry.Prove(ctx, o.Store, n.log); err != nil {
			return nil, err
		}
	}
	if err := n.listen(); err != nil {
		return nil, err
	}
	if err := n.open(ctx); err != nil {
		return nil, errors.Join(err, n.closeListeners())
	}
	meter := &traffic.Meter{}
	n.usage = traffic.NewServer(meter, usageSource{n})
	n.api = etcdapi.New(etcdapi.Options{
		Metrics: n.o.Metrics, Meter: meter, Clients: &n.activity.clients,
		Backend: backend{n}, Profile: o.API.Profile, LikeEtcd: o.API.LikeEtcd, ClusterID: n.monitor.number.Load, Logger: n.log.Named("etcdapi"),
		Limits: o.API.Limits, AnswerBudget: o.API.AnswerBudget, Logins: o.API.Logins, Membership: n.memberChanges(),
		Slow: etcdapi.SlowRequests{Threshold: o.API.SlowRequest, Delays: n.o.delays},
	})
	peers := peerapi.New(peerNode{n}, n.o.Settings().HeartbeatInterval)
	peers.Details = n.addActivity
	n.peers = copyServer{peers, n}
	n.registerMetrics()
	n.registerEtcdMetrics()
	n.activity.clients.Register(n.o.Metrics)
	return n, nil
}

// listen opens the ports that the caller has not opened already.
func (n *Node) listen() (err error) {
	if n.o.Network.Listen != nil {
		if n.o.Network.Client, n.o.Network.Peer, err = n.o.Network.Listen(); err != nil {
			return err
		}
	}
	if open := n.o.Network.Listeners.Open; open != nil {
		if n.listeners, err = open(); err != nil {
			return errors.Join(err, n.closeListeners())
		}
	}
	return nil
}

func (n *Node) closeListeners() (err error) {
	for _, l := range n.listeners {
		err = errors.Join(err, l.Close())
	}
	if n.o.Network.Listen == nil {
		return err
	}
	if n.o.Network.Client != nil {
		err = errors.Join(err, n.o.Network.Client.Close())
	}
	return errors.Join(err, n.o.Network.Peer.Close())
}

// open opens the data directory, registers the node, and reads cluster.json.
func (n *Node) open(ctx context.Context) (err error) {
	if n.mvcc, err = n.openStore(ctx); err != nil {
		return err
	}
	n.mvcc.Preload()
	n.healer = newHealer(n)
	n.monitor.mvcc, n.monitor.healer = n.mvcc, n.healer
	n.hub = watch.NewHub(n.mvcc, n.mvcc.Snapshot().Revision(), n.watchOptions())
	n.applier = replication.NewApplier(n.mvcc, n.hub)
	if err := n.readCluster(ctx); err != nil {
		n.hub.Close(nil)
		return n.closeStore(err, nil)
	}
	return nil
}

// openStore opens the data directory and registers the node. A damaged store is set aside and replaced. A store that
// may be an older copy of the node's disk keeps its data. In both cases the node becomes a new incarnation, so that it
// isn't trusted to remember its earlier promises and acks.
func (n *Node) openStore(ctx context.Context) (*mvcc.Store, error) {
	st, err := n.tryStore(ctx, n.o.NewIncarnation)
	switch {
	case errors.Is(err, registry.ErrRolledBack):
		n.log.Warn("the data directory may be older than this node's last promise: it becomes a new incarnation", "event", logevent.NewIncarnation, "reason", err)
		return n.tryStore(ctx, true)
	case errors.Is(err, mvcc.ErrCorrupt):
		aside, serr := mvcc.SetAside(n.o.DataDir)
		if serr != nil {
			return nil, errors.Join(err, serr)
		}
		n.log.Error("the local copy can't be trusted; it was set aside and a new one begins", "event", logevent.DataSetAside, "path", aside, "error", err)
		return n.tryStore(ctx, false)
	}
	return st, err
}

func (n *Node) tryStore(ctx context.Context, newIncarnation bool) (*mvcc.Store, error) {
	st, err := mvcc.Open(ctx, mvcc.Options{
		Dir: n.o.DataDir, ClusterID: n.o.ClusterID, NodeID: n.o.NodeID, NewIncarnation: newIncarnation, ValueCache: n.o.ValueCache,
		Logger: n.log.Named("mvcc"), Metrics: n.meters.mvcc,
		ReadFailed: func(err error) { n.storeFailed(err) }, BeforeWrite: n.o.Testing.BeforeDiskWrite, WriteError: n.o.Testing.DiskWriteError,
		LargeDeletion: n.o.Testing.LargeDeletion,
	})
	if err != nil {
		return nil, fmt.Errorf("node: opening the data directory %s: %w", n.o.DataDir, err)
	}
	if err := n.register(ctx, st); err != nil {
		return nil, errors.Join(fmt.Errorf("node: registering as %q: %w", n.o.NodeID, err), st.Close())
	}
	return st, nil
}

func (n *Node) watchOptions() watch.Options {
	return watch.Options{
		ProgressInterval: n.o.API.ProgressInterval, Metrics: n.meters.watch, Logger: n.log,
		BudgetBytes: max(int(n.o.API.AnswerBudget/2), watch.DefaultBudget),
		Header: func(rev record.Revision) *etcdpb.ResponseHeader {
			return &etcdpb.ResponseHeader{
				ClusterId: n.monitor.number.Load(), MemberId: backend{n}.MemberID(),
				Revision: int64(rev), RaftTerm: uint64(n.mvcc.Tail().Epoch),
			}
		},
	}
}

// readCluster checks the bucket against the node's history at startup, and applies the compaction revision of
// cluster.json.
func (n *Node) readCluster(ctx context.Context) error {
	if err := n.monitor.load(ctx); err != nil {
		return fmt.Errorf("node: %w", err)
	}
	var c *registry.Cluster
	waiting := func(_ int, err error) {
		n.log.Warn("waiting for object storage", "event", logevent.StorageAwaited, "store", n.o.Store.String(), "error", err)
	}
	err := retry.Do(ctx, 0, waiting, func() (err error) {
		c, err = n.monitor.check(ctx, true)
		return err
	})
	if err != nil {
		return fmt.Errorf("node: %w", err)
	}
	if c == nil {
		return nil
	}
	n.loadsAhead = mayLoadAhead(n.mvcc.Tail(), *c)
	if c.CompactionRevision > n.mvcc.CompactRevision() && c.CompactionRevision <= n.mvcc.Snapshot().Revision() {
		if err := n.mvcc.Compact(ctx, c.CompactionRevision); err != nil {
			return fmt.Errorf("node: compacting to %d as %s says: %w", c.CompactionRevision, registry.ClusterKey, err)
		}
	}
	return nil
}

func (n *Node) ref() registry.NodeRef {
	return registry.NodeRef{NodeID: n.o.NodeID, Incarnation: n.mvcc.Incarnation()}
}

func (n *Node) setCompaction(ctx context.Context, epoch record.Epoch, rev record.Revision) error {
	_, err := n.witnessed.UpdateAsPrimary(ctx, epoch, n.ref(), func(c *registry.Cluster) error {
		c.CompactionRevision = max(c.CompactionRevision, rev)
		return nil
	})
	return err
}

// asDeposed wraps the registry errors that end a term in primary.ErrDeposed.
func asDeposed(err error) error {
	if errors.Is(err, registry.ErrDeposed) || registry.Retired(err) || errors.As(err, new(*registry.MismatchError)) {
		return fmt.Errorf("%w: %w", primary.ErrDeposed, err)
	}
	return err
}

// fail stops the node with a fatal error. Only the first error is kept.
func (n *Node) fail(err error) {
	n.failed.Do(func() {
		n.failure = err
		close(n.failedCh)
	})
}

func (n *Node) fatal() error {
	select {
	case <-n.failedCh:
		return n.failure
	default:
		return nil
	}
}

// errStopping is returned to callers that wait for a Primary while the node stops.
var errStopping = errors.New("node: stopping")

// Active waits until this node is the active Primary, or ctx ends. It returns at
// once when the node is stopping and has no term.
func (n *Node) Active(ctx context.Context) (*primary.Term, error) {
	return n.awaitState(ctx, n.state.current)
}

// AwaitLeader waits until requests can be answered: until this node is the active
// Primary or follows it.
func (n *Node) AwaitLeader(ctx context.Context) error {
	_, err := n.awaitState(ctx, n.state.leader)
	return err
}

// awaitState waits until the given function returns a non-zero value, ctx ends, or the node stops.
func (n *Node) awaitState[T comparable](ctx context.Context, get func() (T, <-chan struct{})) (found T, err error) {
	var none T
	for {
		v, changed := get()
		if v != none {
			return v, nil
		}
		select {
		case <-ctx.Done():
			return none, ctx.Err()
		case <-changed:
		case <-n.state.waitersFailed:
			return none, errStopping
		case <-n.failedCh:
			return none, n.failure
		}
	}
}

// Incarnation is the random id made with the node's SQLite file.
func (n *Node) Incarnation() string { return n.mvcc.Incarnation() }

// Revision returns the newest revision that this node knows to be committed.
func (n *Node) Revision() record.Revision { return n.mvcc.Snapshot().Revision() }

// backend implements etcdapi.Backend.
type backend struct{ n *Node }

// A route is the destination of the requests that need the Primary. With the zero value, they wait.
type route struct {
	primary  etcdapi.Primary
	redirect bool // fail the request, so that the client retries it on another node
}

// route returns the current route, or the zero value and a channel that is closed at the next change.
func (b backend) route() (route, <-chan struct{}) {
	p, changed := b.n.state.leader()
	return route{p, b.n.health.Redirects()}, changed
}

func (b backend) Primary(ctx context.Context) (etcdapi.Primary, error) {
	r, err := b.n.awaitState(ctx, b.route)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", primary.ErrNotPrimary, err)
	}
	if r.redirect {
		return nil, etcdapi.ErrUseOtherNode
	}
	return r.primary, nil
}

func (b backend) Leader() etcdapi.LeaderView { return b.n.state }
func (b backend) Store() *mvcc.Store         { return b.n.mvcc }

// Hub returns nil until a revision is published, because a watch from "now" would have no start revision.
func (b backend) Hub() *watch.Hub {
	if b.n.mvcc.Snapshot().Revision() == 0 {
		return nil
	}
	return b.n.hub
}

func (b backend) MemberID() uint64 {
	cs := b.n.ClusterState()
	return memberID(cs, b.n.o.NodeID)
}

// Status translates the node's readiness into etcd's terms, for Maintenance.Status, Alarm and /health.
func (b backend) Status() etcdapi.Status {
	cs := b.n.ClusterState()
	assessed, use := b.n.health.Assess(), b.n.quotaUse()
	ready := assessed.Ready
	st := etcdapi.Status{
		MemberID: memberID(cs, b.n.o.NodeID), Epoch: record.Epoch(cs.Epoch), Corrupt: !assessed.Serves,
		NoSpace: ready.Code == CodeStorage || ready.Warning.Code == CodeDisk || use.Reached(), DBSizeQuota: use.Limit,
	}
	if cs.Primary != nil {
		st.LeaderID = memberID(cs, cs.Primary.NodeId)
	}
	st.DBSize, st.DBSizeInUse = b.n.mvcc.Size()
	for _, why := range []string{ready.Reason, ready.Warning.Reason} {
		if why != "" {
			st.Errors = append(st.Errors, validText(why))
		}
	}
	if st.LeaderID == 0 || !b.n.state.HasLeader() {
		st.Errors = append(st.Errors, "etcdserver: no leader")
	}
	return st
}

func memberID(cs *pb.ClusterState, nodeID string) uint64 {
	for _, m := range cs.Members {
		if m.NodeId == nodeID {
			return m.MemberId
		}
	}
	return 0
}

// MembersFunc asks the elector for the members.
type MembersFunc func(context.Context) ([]*pb.Member, error)

// membersTimeout bounds a request for the member list. After that, the last known list is used.
const membersTimeout = time.Second

func (b backend) Members(ctx context.Context) ([]*etcdpb.Member, error) {
	if b.n.members != nil {
		if list := b.n.members.list(ctx); len(list) > 0 {
			return list, nil
		}
	}
	members := b.n.askForMembers(ctx)
	if len(members) == 0 {
		cs, err := b.n.awaitState(ctx, b.n.state.withMembers)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", primary.ErrNotPrimary, err)
		}
		members = cs.Members
	}
	out := make([]*etcdpb.Member, 0, len(members))
	for _, m := range members {
		out = append(out, &etcdpb.Member{ID: m.MemberId, Name: m.NodeId, ClientURLs: b.n.clientURLs(ctx, m), PeerURLs: m.PeerUrls})
	}
	return out, nil
}

// askForMembers returns the elector's list of members, or nil if the elector doesn't answer.
func (n *Node) askForMembers(ctx context.Context) []*pb.Member {
	if n.o.Network.Members == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, membersTimeout)
	defer cancel()
	members, err := n.o.Network.Members(ctx)
	if err != nil {
		n.log.Debug("the elector did not answer; using the last pushed members", "error", err)
		return nil
	}
	return members
}
