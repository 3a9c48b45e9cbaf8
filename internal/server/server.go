// Package server assembles a node, an elector or a compactor from its settings: object store, keyring, trust and ports.
// It leaves signals, the environment and the exit status to package daemon, so several servers can run in one program.
package server

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	grpcprom "github.com/grpc-ecosystem/go-grpc-middleware/providers/prometheus"
	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/internal/admission"
	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/version"
	"github.com/netsy-io/netsy/internal/bucket/hazard"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/policy"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/bucket/standby"
	"github.com/netsy-io/netsy/internal/bucket/trust"
	"github.com/netsy-io/netsy/internal/bucket/usage"
	"github.com/netsy-io/netsy/internal/etcd/standing"
	"github.com/netsy-io/netsy/internal/server/sdnotify"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/identity"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/instrumented"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

// process holds the state that all kinds of server share.
type process struct {
	*config.Process
	options  Options
	log      hclog.Logger
	metrics  *prometheus.Registry
	usage    *usage.Meter
	hazards  *hazard.Monitor
	store    objectstore.Store
	source   *identity.Source
	member   *trust.Member // nil if the cluster has a CA
	keys     *keyring.Ring // nil without a master key
	decision admission.Decision
	tls      *identity.Metrics
	rpcs     *grpcprom.ServerMetrics
	manager  *sdnotify.Notifier
	reach    *instrumented.Availability // the bucket's availability, judged by all requests

	moved   chan struct{}    // closed to stop the node without a handover; see ErrAddressChanged
	elector *elector.Elector // the elector in a node's process, or nil

	listenerTLS  *identity.ListenerTLS      // nil unless one of the node's listeners uses TLS
	electorReach *instrumented.Availability // the bucket's availability, judged by the elector's requests

	awaited atomic.Pointer[string] // what startup is waiting for, or nil
	status  atomic.Pointer[string] // the last line passed to setStatus

	reporter *standby.Reporter // nil unless the process stands by, or has stood by
	stoodBy  standing.Result

	follower  follower
	scheduled bool // the process makes one pass and exits
	// readRecord is set for a compactor that must not write to the cluster's bucket.
	readRecord func(context.Context, objectstore.Store) (policy.Record, error)

	handoff snapshot.Handoff // from the compactor to the check and the copier

	opened []objectstore.Store // the buckets to close

	// neverJoined is set while a node without data starts, so that /keepz doesn't report its machine as healthy.
	neverJoined atomic.Bool
}

func newProcess(ctx context.Context, o Options) (*process, error) {
	d, err := newStoreProcess(ctx, o)
	if err != nil {
		return nil, err
	}
	d.moved = make(chan struct{})
	d.tls = identity.NewMetrics(d.metrics)
	d.rpcs = grpcprom.NewServerMetrics(grpcprom.WithServerHandlingTimeHistogram())
	d.metrics.MustRegister(d.rpcs)
	if err := d.openListenerTLS(); err != nil {
		return nil, fmt.Errorf("reading certificates: %w", err)
	}
	if d.TrustsBucket() {
		return d, nil // d.join creates the certificate later, once the health port is open
	}
	if !d.usesTCP() {
		return d, nil
	}
	if d.source, err = identity.Open(identity.Options{Files: d.TLS, Host: d.ClientHost(), Logger: d.log.Named("identity"), Metrics: d.tls}); err != nil {
		return nil, fmt.Errorf("reading certificates: %w", err)
	}
	return d, nil
}

// newStoreProcess is like newProcess, for a server that only uses object storage and so needs no certificate.
func newStoreProcess(ctx context.Context, o Options) (*process, error) {
	d := newBareProcess(o)
	d.setStatus("opening object storage")
	d.metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	promauto.With(d.metrics).NewGauge(prometheus.GaugeOpts{
		Name: "netsy_build_info", Help: "Always 1; the labels identify the build.", ConstLabels: prometheus.Labels{"version": version.String(), "goversion": runtime.Version()},
	}).Set(1)
	st, err := openStore(ctx, o)
	if err != nil {
		return nil, err
	}
	d.opened = append(d.opened, st)
	measures := instrumented.NewMetrics(d.metrics)
	measures.Log = d.log.Named("objectstore")
	d.usage = usage.NewMeter(d.metrics)
	d.hazards = hazard.NewMonitor(measures.Log, d.metrics)
	st = d.hazards.Wrap(st, usage.First)
	d.store, d.reach = instrumented.Wrap(d.usage.Wrap(st, usage.First), measures), &measures.Reach
	d.logStart()
	d.warnOfSharedDirectory()
	return d, nil
}

// newBareProcess returns a process that has opened nothing yet, but can log, count and report its status.
func newBareProcess(o Options) *process {
	return &process{
		Process: o.Settings,
		options: o,
		log:     o.Logger,
		metrics: prometheus.NewRegistry(),
		manager: cmp.Or(o.Manager, &sdnotify.Notifier{}),
		reach:   &instrumented.Availability{},
	}
}

// openStore opens the cluster's bucket. The caller passes the result to closeStore.
func openStore(ctx context.Context, o Options) (objectstore.Store, error) {
	if o.Store != nil {
		return o.Store, nil
	}
	storage := o.Settings.Cluster.Storage
	missing := storage.Open().MissingDir()
	st, err := openReloadingStore(ctx, withCredentials(storage, o.Settings), o.Logger)
	if err != nil {
		return nil, err
	}
	mayBegin := !o.followsEtcd && (o.Initial == nil || !o.Initial.Existing)
	if missing && mayBegin {
		o.Logger.Warn("the bucket's directory did not exist and was created: a NEW, EMPTY cluster begins in it. If yours is elsewhere, stop, and correct --bucket or storage.bucket_name. "+
			"A bucket in object storage begins with s3://, gs:// or azblob://",
			"event", logevent.BucketCreated, "directory", storage.BucketName)
	}
	return st, nil
}

func (d *process) closeStores() {
	for _, st := range d.opened {
		closeStore(st)
	}
}

// withCredentials returns the configuration for opening s with the process's credentials.
func withCredentials(s config.Storage, p *config.Process) open.Config {
	cfg := s.Open()
	cfg.CredentialsDir = p.CredentialsDir
	return cfg
}

// logStart logs the version, the main settings and any warnings about them.
func (d *process) logStart() {
	v, c := version.Get(), d.Cluster
	d.log.Info("starting", "event", logevent.ProcessStarting, "version", v.Version, "commit", v.Commit, "go", v.Go, "cluster_id", c.ClusterID, "store", d.store,
		"quorum", c.Replication.Quorum, "heartbeat_interval", c.HeartbeatInterval, "primary_prior_timeout", c.Elector.PrimaryPriorTimeout)
	for _, w := range d.Warnings {
		d.log.Warn(w.Message, "event", logevent.SettingDoubtful, "setting", w.Path)
	}
}

// serverOptions returns the options that add authorization and metrics to a gRPC server.
func (d *process) serverOptions(port identity.Port, allowed identity.Policy) ([]grpc.ServerOption, error) {
	opts, err := d.source.ServerOptions(port, allowed, d.log, d.tls)
	return append(d.measureCalls(), opts...), err // metrics come first, so that refused calls are counted
}

func (d *process) measureCalls() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(d.rpcs.UnaryServerInterceptor()),
		grpc.ChainStreamInterceptor(d.rpcs.StreamServerInterceptor()),
	}
}

// certificatesEvery is how often the certificate files are checked when no handshake triggers a check. This keeps the
// metrics current and reports problems early.
const certificatesEvery = 30 * time.Second

// watchCertificates tracks the certificate files, or the certificates in the bucket, until ctx is done. The given
// function returns the latest cluster state from the elector.
func (d *process) watchCertificates(ctx context.Context, known func() *pb.ClusterState) error {
	var listeners sync.WaitGroup
	defer listeners.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if d.listenerTLS != nil {
		listeners.Go(func() { d.listenerTLS.Watch(ctx, certificatesEvery) })
	}
	if d.member != nil {
		return d.followTrust(ctx, known)
	}
	if d.usesTCP() {
		d.source.Watch(ctx, certificatesEvery)
	}
	return nil
}
