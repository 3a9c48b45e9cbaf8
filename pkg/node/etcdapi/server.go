// Package etcdapi serves the part of etcd's gRPC API that docs/reference/compatibility.md
// lists. It validates, maps errors to etcd's own, and leaves the work to the
// Primary (writes, proof for linearizable reads) and the local store (reads).
package etcdapi

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/kv/watch"
	"github.com/netsy-io/netsy/pkg/node/traffic"
	"github.com/netsy-io/netsy/pkg/record"
)

// Primary handles writes and linearizable reads. It is either this node's term, or a client that forwards to another
// node.
type Primary interface {
	Txn(context.Context, *pb.TxnRequest) (*pb.TxnResponse, error)
	Put(context.Context, *pb.PutRequest) (*pb.PutResponse, error)
	DeleteRange(context.Context, *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error)
	Leases
	// Administer changes users and roles, or disarms the quota's alarm, and returns the revision after the change.
	Administer(context.Context, *pb.InternalRaftRequest) (record.Revision, error)
	Compact(context.Context, record.Revision) error
	// Snapshot returns a committed state that is current as of some moment after the call.
	Snapshot(context.Context) (*keyspace.Snapshot, error)
}

// Leases is the Primary's lease API.
type Leases interface {
	// GrantUnstoredLease creates a lease that is not stored, and so can't be renewed.
	GrantUnstoredLease(ctx context.Context, ttl int64) (id, granted int64, err error)
	GrantLease(context.Context, *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error)
	RevokeLease(context.Context, *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error)
	KeepLease(context.Context, *pb.LeaseKeepAliveRequest) (*pb.LeaseKeepAliveResponse, error)
	LeaseTerms(context.Context, *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error)
	Leases(context.Context, *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error)
}

// Backend is the node behind the API.
type Backend interface {
	// Primary waits until there is an active Primary, or ctx ends.
	Primary(ctx context.Context) (Primary, error)
	Leader() LeaderView
	Store() *mvcc.Store
	// Hub is nil until the store has a committed state to watch.
	Hub() *watch.Hub
	// MemberID must be cheap, because it is called for every response's header.
	MemberID() uint64
	Status() Status
	// Members returns the members, waiting until at least one is known or ctx is done.
	Members(ctx context.Context) ([]*pb.Member, error)
	// MoveLeader returns once the member has replaced this node as Primary. It fails with etcd's errors.
	MoveLeader(ctx context.Context, member uint64) error
}

// LeaderView tells streams when the cluster has lost its leader.
type LeaderView interface {
	// Lost returns a channel that is closed once there has been no leader for longer than a grace period.
	Lost() <-chan struct{}
}

// Status is the node's part of Maintenance.Status and Alarm.
type Status struct {
	MemberID, LeaderID  uint64
	Epoch               record.Epoch
	DBSize, DBSizeInUse int64
	DBSizeQuota         int64    // 0 if there is no quota
	Errors              []string // current problems, root cause first
	Corrupt             bool     // raises the CORRUPT alarm: the node is loading, or its disk is failing
	NoSpace             bool     // raises the NOSPACE alarm: writes wait for object storage, or the quota is reached
}

// Profile names the set of RPCs that is served.
type Profile string

const (
	// ProfileKubernetes serves only the RPCs that kube-apiserver needs.
	ProfileKubernetes Profile = "kubernetes"
	// ProfileEtcd also serves the RPCs that other etcd clients use.
	ProfileEtcd Profile = "etcd"
)

// Options configure a Server.
type Options struct {
	Backend   Backend
	Profile   Profile
	ClusterID func() uint64 // for response headers; if nil, the id is 0
	Logger    hclog.Logger
	Metrics   prometheus.Registerer // if nil, no metrics are exported
	Meter     *traffic.Meter        // optional; counts writes for netsyctl top
	Clients   *traffic.Clients      // optional; times writes for netsyctl status

	// LikeEtcd makes an admin certificate grant no rights once Auth is enabled, like an etcd that doesn't require
	// client certificates.
	LikeEtcd bool

	Limits Limits
	Logins Logins
	Slow   SlowRequests

	// AnswerBudget limits the memory of large unsent responses, in bytes; 0 means unlimited. Requests wait for their
	// share of it. A share is held until the response is written only if the gRPC server has the CountBytes option.
	AnswerBudget int64

	// Membership serves the calls that change the members. If it is nil, they return Unimplemented.
	Membership Membership

	// RequestTimeout limits how long a write or a linearizable read may wait for a Primary and for its commit. The
	// default of 10 s is longer than etcd's 7 s, and shorter than the minute after which kube-apiserver's callers give
	// up.
	RequestTimeout time.Duration
}

// Server implements etcd's services. It keeps no data, and doesn't know whether its node is the Primary.
//
// Every RPC has a row in the table of services.go. A call first passes admit, which applies etcd's Auth, and then reaches
// its service's handler, such as kvServer, which validates the request as etcd would.
//
// A request that needs the Primary goes through onPrimary, which asks the Backend for one and waits a while if there is
// none. The Primary is the node's own term, or a proxy that forwards to another node. A linearizable read takes only a
// snapshot from it, and reads that locally. Watches use the node's own hub.
//
// A large response first waits for its share of the budget, which DESIGN.md describes. On the way out, errors are
// translated into etcd's, by which clients decide whether they may retry.
type Server struct {
	o        Options
	metrics  *metrics
	budget   *budget
	slow     slowLog
	watch    *WatchServer
	spooling chan struct{} // semaphore, held while a snapshot file is being written
	renewals chan struct{} // semaphore; see sharedRenewals

	contenders    *contenders
	lastLogins    sync.Map // maps a user's name to a *lastLogin
	renewalFailed sync.Map // maps a user's name to the time of the last failed token renewal
}

// New makes a Server.
func New(o Options) *Server {
	if o.ClusterID == nil {
		o.ClusterID = func() uint64 { return 0 }
	}
	if o.RequestTimeout == 0 {
		o.RequestTimeout = 10 * time.Second
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Profile == "" {
		o.Profile = ProfileKubernetes
	}
	s := &Server{o: o, metrics: newMetrics(o.Metrics), spooling: make(chan struct{}, 1)}
	s.budget = newBudget(o.AnswerBudget, o.Metrics, o.Logger)
	s.renewals = make(chan struct{}, sharedRenewals)
	s.slow.limit = rate.NewLimiter(rate.Every(time.Second), slowBurst)
	s.contenders = newContenders()
	s.watch = NewWatchServer(WatchOptions{Hub: o.Backend.Hub, Leader: o.Backend.Leader(), Users: s.users, Logger: o.Logger})
	s.watch.budget = s.budget
	return s
}

// Wait blocks until all watch and lock goroutines have exited. Close the hub and stop the gRPC server first.
func (s *Server) Wait() {
	s.EndContenders()
	s.watch.Wait()
}

// KV, Watch and Lease return the individual services, for programs that embed the server.
func (s *Server) KV() pb.KVServer       { return &kvServer{Server: s} }
func (s *Server) Watch() pb.WatchServer { return s.watch }
func (s *Server) Lease() pb.LeaseServer { return &leaseServer{Server: s} }

// Register adds the services to g, which must have the GRPCOptions.
func (s *Server) Register(g *grpc.Server) {
	for _, service := range s.services() {
		g.RegisterService(&service, nil)
	}
}

const (
	// streamWorkers is the number of goroutines that gRPC reuses for calls, which avoids growing a new stack each time.
	// Additional calls get new goroutines.
	streamWorkers = 64
	// readBuffer fits most requests, and larger reads bypass it. Each connection keeps its buffer, and
	// each kube-apiserver has at least one connection per resource type.
	readBuffer = 8 << 10
)

// GRPCOptions returns the transport settings that etcd's clients rely on (in etcd: server/etcdserver/api/v3rpc/grpc.go
// and server/embed/config.go).
func GRPCOptions() []grpc.ServerOption { return Limits{}.GRPCOptions() }

// GRPCOptions is like the package-level GRPCOptions, for a Server with these limits.
func (l Limits) GRPCOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ForceServerCodecV2(newCodec(l)),
		grpc.NumStreamWorkers(streamWorkers),
		grpc.ReadBufferSize(readBuffer),
		// The windows fit several requests of the maximum size. Fixed sizes also disable gRPC's bandwidth estimation,
		// which keeps a ping in flight almost all the time.
		grpc.InitialWindowSize(identity.StreamWindow), grpc.InitialConnWindowSize(identity.ConnectionWindow),
		grpc.MaxRecvMsgSize(l.messageBytes()),
		grpc.MaxSendMsgSize(math.MaxInt32), // unpaged lists can be huge
		grpc.MaxConcurrentStreams(math.MaxUint32),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second}), // kube-apiserver pings every 30 s
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 2 * time.Hour, Timeout: 20 * time.Second}),
	}
}

func (s *Server) header(rev record.Revision) *pb.ResponseHeader {
	h := &pb.ResponseHeader{Revision: int64(rev)}
	s.fill(h)
	return h
}

// fill completes a response header in which the store has set only the revision.
//
// The term is the epoch of the node's data, not the latest epoch that the node has heard of: clients such as Patroni
// recognize a node with stale data by its lower term.
func (s *Server) fill(h *pb.ResponseHeader) {
	h.ClusterId, h.MemberId, h.RaftTerm = s.o.ClusterID(), s.o.Backend.MemberID(), uint64(s.o.Backend.Store().Tail().Epoch)
}
