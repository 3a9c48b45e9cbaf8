// Package etcdapi serves the part of etcd's gRPC API that docs/etcd-compatibility.md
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
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/internal/kv/watch"
	"github.com/netsy-io/netsy/internal/status/usage"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/record"
)

// Primary is where writes and linearizable reads go: the term of this node.
type Primary interface {
	Txn(context.Context, *pb.TxnRequest) (*pb.TxnResponse, error)
	Put(context.Context, *pb.PutRequest) (*pb.PutResponse, error)
	DeleteRange(context.Context, *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error)
	Leases
	// Administer changes users and roles, or disarms the quota's alarm, and returns the revision after it.
	Administer(context.Context, *pb.InternalRaftRequest) (record.Revision, error)
	Compact(context.Context, record.Revision) error
	// Snapshot returns a committed state that is current as of some moment after the call.
	Snapshot(context.Context) (*mvcc.Snapshot, error)
}

// Leases are those of the Primary.
type Leases interface {
	// LeaseGrant makes one that nothing is stored of: it can't be kept alive.
	LeaseGrant(ctx context.Context, ttl int64) (id, granted int64, err error)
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
	// MemberID is in every response's header: it must be cheap.
	MemberID() uint64
	Status() Status
	// Members waits until the node knows of some member, or ctx ends.
	Members(ctx context.Context) ([]*pb.Member, error)
	// MoveLeader returns once the member is Primary in the place of this node. Errors are etcd's.
	MoveLeader(ctx context.Context, member uint64) error
}

// LeaderView is what a watch stream needs to know of leadership.
type LeaderView interface {
	// Lost returns a channel that is closed once the present leader has been gone
	// for as long as clients are to be spared the news.
	Lost() <-chan struct{}
}

// Status is the node's part of Maintenance.Status and Alarm.
type Status struct {
	MemberID, LeaderID  uint64
	Epoch               record.Epoch
	DBSize, DBSizeInUse int64
	DBSizeQuota         int64    // 0: there is none
	Errors              []string // what is wrong, the cause first; empty when nothing is
	Corrupt             bool     // loading, or its disk fails: the CORRUPT alarm is raised
	NoSpace             bool     // writes wait for object storage, or the quota is reached: the NOSPACE alarm is raised
}

// Profile names the set of RPCs that is served.
type Profile string

const (
	// ProfileKubernetes serves what kube-apiserver needs and nothing else.
	ProfileKubernetes Profile = "kubernetes"
	// ProfileEtcd adds what other clients use.
	ProfileEtcd Profile = "etcd"
)

// Options configure a Server.
type Options struct {
	Backend   Backend
	Profile   Profile
	ClusterID func() uint64 // for response headers; nil: 0
	Logger    hclog.Logger
	Metrics   prometheus.Registerer // nil: none are exported
	Meter     *usage.Meter          // counts writes for netsyctl top; nil: nothing does
	Clients   *usage.Clients        // times writes for netsyctl status; nil: nothing does

	// LikeEtcd has an admin's certificate count for nothing once users are in force, as in an etcd that asks for no certificates.
	LikeEtcd bool

	Limits Limits
	Logins Logins

	// AnswerBudget bounds the memory of large answers that have not been sent yet, in bytes. Requests wait for their
	// share of it. 0: no bound. Answers count until they are written only on gRPC servers with the option CountBytes.
	AnswerBudget int64

	// Membership serves the calls that change the members. nil: they are not served.
	Membership Membership

	// RequestTimeout bounds how long a write or a linearizable read may wait for a
	// Primary and for its commit. 0 means 10 s: beyond etcd's 7 s, below the
	// minute after which kube-apiserver's own callers give up.
	RequestTimeout time.Duration
}

// Server implements etcd's services.
type Server struct {
	o        Options
	metrics  *metrics
	budget   *budget
	watch    *WatchServer
	spooling chan struct{} // of capacity 1: full while a snapshot is being written

	contenders    *contenders
	renewalFailed sync.Map // when a token last couldn't be renewed, by its user's name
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
	s.contenders = newContenders()
	s.watch = NewWatchServer(WatchOptions{Hub: o.Backend.Hub, Leader: o.Backend.Leader(), Users: s.users, Logger: o.Logger})
	return s
}

// Wait returns when nothing of any watch or lock runs any more. Close the hub and stop the
// gRPC server first.
func (s *Server) Wait() {
	s.EndContenders()
	s.watch.Wait()
}

// KV, Watch and Lease are the services by themselves, for who embeds the server.
func (s *Server) KV() pb.KVServer       { return &kvServer{Server: s} }
func (s *Server) Watch() pb.WatchServer { return s.watch }
func (s *Server) Lease() pb.LeaseServer { return &leaseServer{Server: s} }

// Register adds the services to g.
func (s *Server) Register(g *grpc.Server) {
	for _, service := range s.services() {
		g.RegisterService(&service, nil)
	}
}

const (
	// streamWorkers goroutines stay for the next call, with a stack that has grown
	// already. Calls beyond them have goroutines of their own.
	streamWorkers = 64
	// readBuffer is as much as TLS hands over at a time. A connection has one for as long as it
	// lives, and each kube-apiserver has one connection or more for each kind of object.
	readBuffer = 16 << 10
)

// GRPCOptions are the transport limits that clients of etcd count on
// (etcd: server/etcdserver/api/v3rpc/grpc.go, server/embed/config.go).
func GRPCOptions() []grpc.ServerOption { return Limits{}.GRPCOptions() }

// GRPCOptions are those of the function GRPCOptions, for a Server that has these limits.
func (l Limits) GRPCOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ForceServerCodecV2(newCodec(l)),
		grpc.NumStreamWorkers(streamWorkers),
		grpc.ReadBufferSize(readBuffer),
		// Any request fits, and several. Of a fixed size, they spare the pings by which gRPC
		// measures for which size the network is good, one under way at almost any time.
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

// fill completes the header that the store made with the revision.
//
// The term is the epoch of the node's data, not the latest epoch that the node has heard of: clients such as Patroni
// recognize a node with stale data by its lower term.
func (s *Server) fill(h *pb.ResponseHeader) {
	h.ClusterId, h.MemberId, h.RaftTerm = s.o.ClusterID(), s.o.Backend.MemberID(), uint64(s.o.Backend.Store().Tail().Epoch)
}
