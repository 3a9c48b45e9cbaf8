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
	"github.com/netsy-io/netsy/pkg/node/internal/membership"
	"github.com/netsy-io/netsy/pkg/node/internal/peerapi"
	"github.com/netsy-io/netsy/pkg/node/internal/replication"
	"github.com/netsy-io/netsy/pkg/node/internal/witness"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/node/resync"
	"github.com/netsy-io/netsy/pkg/node/traffic"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

var (
	// ErrRemoved is wrapped by the error of New for a node that was removed from its cluster. Run returns it when the node
	// has stopped because of its removal.
	ErrRemoved = registry.ErrMemberRemoved
	// ErrReload means that a node has given up its database. Its next start loads a new one from the bucket.
	ErrReload = resync.ErrReload
)

// Node is one data node. Create it with New, and call Run once.
//
// A node has one role at a time: Primary, replica, or none. It never chooses the role. Electors push the cluster's state
// to its peer port, and runRoles, a single goroutine, serves a term or follows the Primary as that state says. Only
// that goroutine's role appends to the database, once the loader has done its work at the start.
//
// Requests don't pass through runRoles. A client's call reaches the etcd API, which asks backend where the Primary is. A
// peer's call reaches peerNode. Both look the role up in state, the one place that all goroutines share and wait on.
//
// The other parts run beside the roles, and each answers one question:
//
//   - witness: does the bucket still hold this node's history?
//   - healer: does the database equal the other nodes', and may the disk be deleted?
//   - repairer: could a successor load the bucket?
//   - registrar: is this process the one that is registered under the node's id?
//   - health: should the node get clients, votes and terms?
//
// A part that finds a fatal error calls fail. Run then stops the node, as it does when its context ends: shutdown
// passes the term and the vote on, and finds out whether the cluster still needs the disk. DESIGN.md has the details.
type Node struct {
	o       Options
	log     hclog.Logger
	started time.Time
	meters  meters
	state   *state

	// The data, on the disk and in the bucket.
	mvcc      *mvcc.Store
	hub       *watch.Hub
	applier   *replication.Applier
	objectLog *objectlog.Log
	snapshots *snapshot.Store
	registry  *registry.Registry
	witnessed *registry.Registry // like registry, but rejects a cluster.json that contradicts the history

	// The parts.
	loader    loader
	witness   *witness.Witness
	healer    *resync.Healer
	repairer  *repairer
	registrar *membership.Registrar
	members   *membership.Members // nil if etcd's member calls are not served
	health    *health.Monitor
	shutdown  shutdown

	// What the node serves.
	sockets  sockets
	api      *etcdapi.Server
	peers    pb.PeerServer
	usage    *traffic.Server
	activity activity
	forwards streamCounter // open forward streams from replicas

	primaryQuota atomic.Pointer[quota.Use]        // as last reported by the Primary, or nil
	startingFeed atomic.Pointer[replication.Feed] // see primary.Config.OfferFeed
	termsSeen    atomic.Int64                     // number of terms observed, on any node
	// belowFloor is set while no term can start on this node, because the newest chunks are lost. See CheckFloor.
	belowFloor atomic.Pointer[registry.MismatchError]

	leaving   chan struct{} // signals that an elector knows this node is stopping; capacity 1
	diskFull  chan struct{} // wakes the healer; capacity 1
	adoptions chan adoption // received by runRoles while the node has no role

	failed   sync.Once
	failure  error
	failedCh chan struct{}
}

// New opens a node. It verifies the object store's guarantees, opens the data directory, and registers the node.
// Nothing is served until Run.
func New(ctx context.Context, o Options) (_ *Node, err error) {
	if err := o.complete(); err != nil {
		return nil, err
	}
	n := &Node{
		o: o, log: o.Logger.With("node_id", o.NodeID), started: time.Now(), meters: newMeters(o.Metrics), state: newState(),
		leaving: make(chan struct{}, 1), diskFull: make(chan struct{}, 1), adoptions: make(chan adoption), failedCh: make(chan struct{}),
	}
	n.registry = registry.ForServer(o.Store, o.ClusterID, encryption.Of(o.Store))
	n.objectLog = objectlog.New(o.Store, objectlog.Options{
		Logger: n.log.Named("objectlog"), Metrics: n.meters.objectLog,
		Won: func(c objectlog.ChunkInfo) { n.witness.Appended(c) },
	})
	n.snapshots = snapshot.New(o.Store, snapshot.Options{Logger: n.log.Named("snapshot"), Metrics: n.meters.snapshot})
	n.health = newHealth(n)
	n.registrar = newRegistrar(n)
	n.members = n.registrar.Members()
	if !o.StoreProven {
		if err := retry.Prove(ctx, o.Store, n.log); err != nil {
			return nil, err
		}
	}
	if n.sockets, err = openSockets(&o.Network); err != nil {
		return nil, err
	}
	if err := n.open(ctx); err != nil {
		return nil, errors.Join(err, n.sockets.close())
	}
	var memberCalls etcdapi.Membership
	if n.members != nil {
		memberCalls = n.members
	}
	meter := &traffic.Meter{}
	n.usage = traffic.NewServer(meter, usageSource{n})
	n.api = etcdapi.New(etcdapi.Options{
		Metrics: n.o.Metrics, Meter: meter, Clients: &n.activity.clients,
		Backend: backend{n}, Profile: o.API.Profile, LikeEtcd: o.API.LikeEtcd, ClusterID: n.witness.ClusterNumber, Logger: n.log.Named("etcdapi"),
		Limits: o.API.Limits, AnswerBudget: o.API.AnswerBudget, Logins: o.API.Logins, Membership: memberCalls,
		Slow: etcdapi.SlowRequests{Threshold: o.API.SlowRequest, Delays: n.o.delays},
	})
	peers := peerapi.New(peerNode{n}, n.o.Settings().HeartbeatInterval)
	peers.Details = n.addActivity
	n.peers = healerServer{peers, n}
	n.registerMetrics()
	n.registerEtcdMetrics()
	n.activity.clients.Register(n.o.Metrics)
	return n, nil
}

// open opens the data directory, registers the node, builds the parts that need the database, and reads cluster.json.
func (n *Node) open(ctx context.Context) (err error) {
	if n.mvcc, err = n.openStore(ctx); err != nil {
		return err
	}
	n.mvcc.Preload()
	n.witness = newWitness(n)
	n.witnessed = n.registry.WithWitness(n.witness)
	n.healer = newHealer(n)
	n.repairer = newRepairer(n)
	n.hub = watch.NewHub(n.mvcc, n.mvcc.Snapshot().Revision(), n.watchOptions())
	n.applier = replication.NewApplier(n.mvcc, n.hub)
	n.loader = newLoader(n)
	if err := n.readCluster(ctx); err != nil {
		n.hub.Close(nil)
		return n.closeStore(err, nil)
	}
	return nil
}

func (n *Node) watchOptions() watch.Options {
	return watch.Options{
		ProgressInterval: n.o.API.ProgressInterval, Metrics: n.meters.watch, Logger: n.log,
		BudgetBytes: max(int(n.o.API.AnswerBudget/2), watch.DefaultBudget),
		Header: func(rev record.Revision) *etcdpb.ResponseHeader {
			return &etcdpb.ResponseHeader{
				ClusterId: n.witness.ClusterNumber(), MemberId: backend{n}.MemberID(),
				Revision: int64(rev), RaftTerm: uint64(n.mvcc.Tail().Epoch),
			}
		},
	}
}

// readCluster checks the bucket against the node's history at startup, and applies the compaction revision of
// cluster.json.
func (n *Node) readCluster(ctx context.Context) error {
	c, err := n.witness.Start(ctx)
	if err != nil {
		return fmt.Errorf("node: %w", err)
	}
	if c == nil {
		return nil
	}
	n.loader.loadsAhead = mayLoadAhead(n.mvcc.Tail(), *c)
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
