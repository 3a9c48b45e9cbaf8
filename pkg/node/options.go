// Package node wires a data node together and runs its state machine: from the
// elector's word on who is Primary to the node's terms as Primary, and from those to what clients and
// electors are told.
package node

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/cluster/primary"
	"github.com/netsy-io/netsy/pkg/etcdapi"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/instrumented"
)

// Options are plain values: where they come from (files, environment, tests) is
// the caller's business.
type Options struct {
	ClusterID, NodeID string
	Version           string // of the software, for nodes/{id}.json
	DataDir           string
	ValueCache        int64 // see mvcc.Options
	AnswerBudget      int64 // see etcdapi.Options
	Store             objectstore.Store
	// Reach is what requests to Store, and others of this process, say of object storage; nil:
	// nothing, so that the node notices an outage only by a term that ends for it.
	Reach *instrumented.Reach

	// Listeners; Run closes them. Without them nothing is served on the network: who
	// embeds the node calls API and PeerServer. Advertised URLs go into nodes/{id}.json.
	Client, Peer net.Listener
	// Listen opens Client and Peer, once it is known that no other process is this node. nil: they are
	// open, and whoever opened them knows.
	Listen                   func() (client, peer net.Listener, err error)
	AdvertiseClient          []string
	AdvertisePeer            []string
	Sleeps                   bool                // it is stopped while nobody needs it, and started by the next client
	ClientServer, PeerServer []grpc.ServerOption // credentials and interceptors
	// ClientHTTP serves a handler, until ctx ends, to HTTP clients of the client port; nil:
	// the port speaks gRPC only.
	ClientHTTP func(ctx context.Context, h http.Handler) error

	Listeners Listeners // beside Client

	// PeerServices, if not nil, adds services to the peer port. Run calls it.
	PeerServices func(*grpc.Server, *etcdapi.Server)

	// Peers connects to other nodes.
	Peers Dialer

	Profile            etcdapi.Profile
	LikeEtcd           bool // see etcdapi.Options
	HeartbeatInterval  time.Duration
	DegradationCount   int // missed heartbeats until a follower, or the Primary followed, counts as gone
	Quorum             int // as in primary.Config, as the next ones
	QuorumTimeout      time.Duration
	FlushBytes         int
	FlushAge           time.Duration
	Window             primary.Window
	CommitInterval     time.Duration
	Quota              int64         // bytes that the Primary's data may take; 0: any number
	CompactionInterval time.Duration // 0: never by itself
	CompactionWindow   time.Duration
	ProgressInterval   time.Duration // of watch progress notifications; 0: etcd's 10 min

	CompactionRevisions int64 // how many revisions compaction keeps, in the place of CompactionWindow; 0: by the window
	Limits              etcdapi.Limits
	Logins              etcdapi.Logins

	// StopTimeout bounds how long a stopping node tries to make its disk dispensable; 0: 80 s. If it is negative, the
	// node doesn't try, and Run never returns ErrDiskNeeded.
	StopTimeout time.Duration
	// Abandon ends that time early when it is closed. It may be nil.
	Abandon <-chan struct{}
	// BeforeDiskWrite, if set, is called before the node writes records, a promise or a probe. A simulated disk blocks in it.
	BeforeDiskWrite func()
	// DiskWriteError, if set, returns the error with which a simulated disk fails a transaction, or nil.
	DiskWriteError func() error

	// Membership lets clients add, promote and remove members. nil: those calls are not served.
	Membership *Membership

	// Members asks the elector for the member list; nil or an error: the last
	// pushed view is used.
	Members MembersFunc

	// CheckHost says why etcd clients will refuse the certificate that the node has now. Nil: they don't.
	CheckHost func() error
	// CheckExpiry returns an error if the node's certificate, or its CA, has expired. Nil: it never does.
	CheckExpiry func() error

	Logger  hclog.Logger
	Metrics *prometheus.Registry // served at /metrics of HealthHandler

	// ClusterFlags name the cluster in the netsyctl commands that /readyz advises.
	ClusterFlags []string
}

// Dialer connects to nodes' peer ports; peer.Dialer in life.
type Dialer interface {
	// Dial makes a client for the node at address (host:port). It need not wait for
	// the connection. The caller closes the Closer.
	Dial(ctx context.Context, node registry.NodeRef, address string) (pb.PeerClient, io.Closer, error)
}

// Defaults of Options, those of the cluster file.
const (
	defaultHeartbeatInterval = 500 * time.Millisecond
	defaultDegradationCount  = 2
	DefaultCompactionWindow  = 5 * time.Minute
)

func (o *Options) complete() error {
	if o.HeartbeatInterval == 0 {
		o.HeartbeatInterval = defaultHeartbeatInterval
	}
	if o.DegradationCount == 0 {
		o.DegradationCount = defaultDegradationCount
	}
	if o.CompactionWindow == 0 {
		o.CompactionWindow = DefaultCompactionWindow
	}
	if o.StopTimeout == 0 {
		o.StopTimeout = defaultStopTimeout
	}
	if o.BeforeDiskWrite == nil {
		o.BeforeDiskWrite = func() {}
	}
	if o.Profile == "" {
		o.Profile = etcdapi.ProfileKubernetes
	}
	if o.CheckExpiry == nil {
		o.CheckExpiry = func() error { return nil }
	}
	if o.CheckHost == nil {
		o.CheckHost = func() error { return nil }
	}
	if o.Metrics == nil {
		o.Metrics = prometheus.NewRegistry()
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Reach == nil {
		o.Reach = &instrumented.Reach{}
	}
	switch {
	case o.ClusterID == "" || o.NodeID == "" || o.DataDir == "" || o.Store == nil || o.Peers == nil:
		return errors.New("node: ClusterID, NodeID, DataDir, Store and Peers are required")
	case o.HeartbeatInterval < 0 || o.CompactionInterval < 0 || o.CompactionWindow < 0 || o.ProgressInterval < 0:
		return errors.New("node: intervals can't be negative")
	}
	return nil
}

// leaderlessGrace is how long watch streams that ask for a leader are spared the
// news that there is none: etcd's three election timeouts of 1 s.
const leaderlessGrace = 3 * time.Second

// defaultStopTimeout outlasts a short outage of the bucket, and ends before systemd's default limit of 90 s.
const defaultStopTimeout = 80 * time.Second

// drainTimeout bounds each step of a graceful stop; what is not finished by then
// is cut off, which is safe, only less polite.
const drainTimeout = 5 * time.Second
