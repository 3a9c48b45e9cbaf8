// Package node assembles a data node and runs its state machine. The node acts as Primary or replica as the elector
// directs, and reports its state to clients and electors.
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

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/internal/membership"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/instrumented"
)

// Options configures a Node. The package itself reads no configuration files or environment variables.
type Options struct {
	ClusterID, NodeID string
	Version           string // the software version, for nodes/{id}.json

	DataDir string
	// NewIncarnation says that DataDir was opened without a registration, so that no earlier start can be confirmed.
	NewIncarnation bool
	ValueCache     int64 // see mvcc.Options
	// CheckSeed is called after each read of cluster.json that checks the node's history.
	CheckSeed SeedCheck

	Store objectstore.Store
	// StoreProven says that Store has passed objectstore.Probe, which New then skips.
	StoreProven bool
	// Reach tracks the availability of object storage, based on this process's requests. If it is nil, the node learns
	// of an outage only from its own probes and failed terms.
	Reach *instrumented.Availability
	// Handoff, if set, comes from a compactor in the same process.
	Handoff *snapshot.Handoff
	// Keyring is nil unless the bucket can be read only with a document of keys.
	Keyring Keyring

	// Settings returns the cluster's current settings.
	Settings func() primary.Settings
	// Membership, if set, lets clients add, promote and remove members.
	Membership *Membership
	// WhilePrimary, if set, runs during each of the node's terms. See primary.Config.Duty.
	WhilePrimary func(context.Context, *primary.Term)

	Network Network
	API     API
	Stop    Stop
	Testing TestKnobs

	Logger  hclog.Logger
	Metrics *prometheus.Registry // served at /metrics of HealthHandler
	// ClusterFlags identify the cluster in the netsyctl commands that /readyz suggests.
	ClusterFlags []string
}

// Membership describes a node that serves etcd's member calls.
type Membership = membership.Membership

// A SeedCheck judges records that the caller has put on the disk before the node started, given the disk's lineage and
// cluster.json. isCache is true while the node has neither met a cluster nor promised an epoch.
//
// It returns nil for a disk without such records. After a *registry.MismatchError the node keeps running, but serves
// nothing. Any other error stops the node with ErrReload.
type SeedCheck func(disk registry.Lineage, isCache bool, doc registry.Document) error

// Keyring is the document without which nobody can read the bucket's data files. A node doesn't look into it.
type Keyring interface {
	// Bytes returns the document. The node sends it along with its records to whoever rebuilds a lost bucket.
	Bytes() []byte
	// CheckStored returns nil if a successor could read the document from the bucket. Until then the node's disk is needed.
	CheckStored(context.Context) error
}

// Network describes how clients and other processes reach a node, and how it reaches them.
type Network struct {
	// Client and Peer are the node's listeners, which Run closes. If they are nil, nothing is served on the network,
	// and the embedding program uses Node.API and Node.PeerServer.
	Client, Peer net.Listener
	// Listen, if set, is called by New to open Client and Peer.
	Listen    func() (client, peer net.Listener, err error)
	Listeners Listeners // further client listeners, in addition to the field Client

	AdvertiseClient, AdvertisePeer []string // the URLs for nodes/{id}.json
	Sleeps                         bool     // the node stops when idle, and the next client starts it again

	ClientServer, PeerServer []grpc.ServerOption // credentials and interceptors
	// ClientHTTP serves h to HTTP clients of the client port until ctx ends. If it is nil, the port serves only gRPC.
	ClientHTTP func(ctx context.Context, h http.Handler) error
	// PeerServices, if not nil, adds services to the peer port. Run calls it.
	PeerServices func(*grpc.Server, *etcdapi.Server)

	// CheckCertificate, if set, returns an error if etcd clients will reject the node's current certificate, or if the
	// node can't use the files that should replace it.
	CheckCertificate func() error
	// CheckExpiry, if set, returns an error if the node's certificate or its CA has expired.
	CheckExpiry func() error

	// Peers connects to other nodes.
	Peers Dialer
	// Members asks the elector for the member list. If it is nil or fails, the last list that the elector pushed is
	// used.
	Members MembersFunc
}

// API configures what a node serves to etcd's clients. See etcdapi.Options.
type API struct {
	Profile          etcdapi.Profile
	LikeEtcd         bool
	AnswerBudget     int64
	SlowRequest      time.Duration // see etcdapi.SlowRequests
	ProgressInterval time.Duration // interval between watch progress notifications; 0 selects etcd's default of 10 min
	Limits           etcdapi.Limits
	Logins           etcdapi.Logins
}

// Stop configures how long a stopping node tries to make its disk safe to delete.
type Stop struct {
	// Timeout is 80 s by default. If it is negative, the node doesn't try, and Run never returns ErrDiskNeeded. The last
	// node's check of the bucket may take longer, while it advances.
	Timeout time.Duration
	// Extended, if set, is called whenever that check gets more time.
	Extended func(more time.Duration)
	// Abandon, when closed, cuts Timeout short. It may be nil.
	Abandon <-chan struct{}
}

// TestKnobs let a simulation fail the disk, and reach the code for large data with a few keys.
type TestKnobs struct {
	// BeforeDiskWrite, if set, is called before the node writes records, a promise or a probe. A simulated disk blocks in it.
	BeforeDiskWrite func()
	// DiskWriteError, if set, returns the error with which a simulated disk fails a transaction, or nil.
	DiskWriteError func() error

	LargeDeletion int   // see mvcc.Options
	LeasePartKeys int   // see lease.WithPartKeys
	LargeCopy     int64 // see resync.Config
}

// Dialer connects to nodes' peer ports. peer.Dialer is the production implementation.
type Dialer interface {
	// Dial makes a client for the node at address (host:port). It need not wait for
	// the connection. The caller closes the Closer.
	Dial(ctx context.Context, node registry.NodeRef, address string) (pb.PeerClient, io.Closer, error)
}

// AdjustSettings makes the node pass its settings through change, each time that it reads them. Every put does, so
// change takes a value: a pointer would cost an allocation each time.
func (o *Options) AdjustSettings(change func(primary.Settings) primary.Settings) {
	current := o.Settings
	o.Settings = func() primary.Settings { return change(current()) }
}

// delays returns how long a Primary with this node's settings holds writes on purpose.
func (o *Options) delays() (write, heartbeat time.Duration) {
	d := o.Settings().Durability
	return d.CommitInterval, d.HeartbeatDelay
}

func (o *Options) complete() error {
	if o.Stop.Timeout == 0 {
		o.Stop.Timeout = defaultStopTimeout
	}
	if o.Stop.Extended == nil {
		o.Stop.Extended = func(time.Duration) {}
	}
	if o.Testing.BeforeDiskWrite == nil {
		o.Testing.BeforeDiskWrite = func() {}
	}
	if o.API.Profile == "" {
		o.API.Profile = etcdapi.ProfileKubernetes
	}
	if o.Network.CheckExpiry == nil {
		o.Network.CheckExpiry = func() error { return nil }
	}
	if o.Network.CheckCertificate == nil {
		o.Network.CheckCertificate = func() error { return nil }
	}
	if o.Metrics == nil {
		o.Metrics = prometheus.NewRegistry()
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Reach == nil {
		o.Reach = &instrumented.Availability{}
	}
	switch {
	case o.ClusterID == "" || o.NodeID == "" || o.DataDir == "" || o.Store == nil || o.Network.Peers == nil || o.Settings == nil || o.CheckSeed == nil:
		return errors.New("node: ClusterID, NodeID, DataDir, CheckSeed, Store, Settings and Network.Peers are required")
	case o.Settings().CompactionInterval < 0 || o.Settings().CompactionRetention < 0 || o.API.ProgressInterval < 0:
		return errors.New("node: intervals can't be negative")
	}
	return nil
}

// defaultStopTimeout outlasts a short outage of the bucket, and ends before systemd's default limit of 90 s.
const defaultStopTimeout = 80 * time.Second

// drainTimeout bounds each step of a graceful stop. Unfinished work is then aborted, which fails requests but is safe.
const drainTimeout = 5 * time.Second
