// Package server assembles a node, an elector or a compactor from its settings: object store, keyring, trust and ports.
// It leaves signals, the environment and the exit status to package daemon, so several servers can run in one program.
package server

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	grpcprom "github.com/grpc-ecosystem/go-grpc-middleware/providers/prometheus"
	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/version"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/bucket/standby"
	"github.com/netsy-io/netsy/pkg/bucket/trust"
	"github.com/netsy-io/netsy/pkg/bucket/usage"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/migrate/standing"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/instrumented"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
	"github.com/netsy-io/netsy/pkg/server/admission"
	"github.com/netsy-io/netsy/pkg/server/sdnotify"
)

// process holds the state that all kinds of server share: node, elector, compactor, copier and follower.
//
// A server starts in steps, and each step fills some of the fields. newStoreProcess opens the bucket. The health port opens next,
// because every later step may wait for the bucket indefinitely. admit then decides whether this process may use this bucket.
// Before that decision the process writes nothing, so a wrong bucket or key harms no cluster. If a cutover is ahead, a node or an
// elector stands by, and repeats its start afterwards. join publishes the process's certificate. Only then does the server run, with
// one goroutine for each duty, such as tracking the keyring, the certificates and the recorded settings.
//
// What only one kind of server needs is in a type of its own, which this type doesn't know: nodeProcess, electorServer,
// secondCopy and standbyServer.
//
// A process is used for one start. A server that starts again, for example with a new address, gets a new one.
type process struct {
	*config.Process
	options  Options
	log      hclog.Logger
	metrics  *prometheus.Registry
	usage    *usage.Meter
	hazards  *expiry.Monitor
	store    objectstore.Store
	source   *identity.Source
	member   *trust.Member // nil if the cluster has a CA
	keys     *keyring.Ring // nil without a master key
	decision admission.Decision
	tls      *identity.Metrics
	rpcs     *grpcprom.ServerMetrics
	reach    *instrumented.Availability // the bucket's availability, judged by all requests

	status    *processStatus
	settings  *settingsSync
	listeners *listenerSet // nil in a server that only uses object storage

	reporter *standby.Reporter // nil unless the process stands by, or has stood by
	stoodBy  standing.Result

	qualified bool // the bucket has passed the tests of qualifyBucket

	scheduled bool // the process makes one pass and exits, as it does when a timer starts it
	// readRecord is set for a compactor that must not write to the cluster's bucket.
	readRecord func(context.Context, objectstore.Store) (settings.Record, error)

	handoff snapshot.Handoff // passes a new snapshot from the compactor to the bucket's check and the copier, which then needn't download it

	opened []objectstore.Store // the buckets to close
}

func newProcess(ctx context.Context, o Options) (*process, error) {
	if err := checkDefaultListener(&o.Settings.Listeners); err != nil {
		return nil, err
	}
	proc, err := newStoreProcess(ctx, o)
	if err != nil {
		return nil, err
	}
	proc.tls = identity.NewMetrics(proc.metrics)
	proc.rpcs = grpcprom.NewServerMetrics(grpcprom.WithServerHandlingTimeHistogram())
	proc.metrics.MustRegister(proc.rpcs)
	if proc.listeners, err = newListenerSet(&proc.Listeners, proc.log, proc.tls, proc.measureCalls()); err != nil {
		return nil, fmt.Errorf("reading certificates: %w", err)
	}
	if proc.TrustsBucket() {
		return proc, nil // proc.join creates the certificate later, once the health port is open
	}
	if !proc.usesTCP() {
		return proc, nil
	}
	if proc.source, err = identity.Open(identity.Options{Files: proc.TLS, Host: proc.ClientHost(), Logger: proc.log.Named("identity"), Metrics: proc.tls}); err != nil {
		return nil, fmt.Errorf("reading certificates: %w", err)
	}
	return proc, nil
}

// newStoreProcess is like newProcess, for a server that only uses object storage and so needs no certificate.
func newStoreProcess(ctx context.Context, o Options) (*process, error) {
	proc := newBareProcess(o)
	proc.status.set("opening object storage")
	proc.metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	promauto.With(proc.metrics).NewGauge(prometheus.GaugeOpts{
		Name: "netsy_build_info", Help: "Always 1; the labels identify the build.", ConstLabels: prometheus.Labels{"version": version.String(), "goversion": runtime.Version()},
	}).Set(1)
	st, err := openStore(ctx, o)
	if err != nil {
		return nil, err
	}
	proc.opened = append(proc.opened, st)
	measures := instrumented.NewMetrics(proc.metrics)
	measures.Log = proc.log.Named("objectstore")
	proc.usage = usage.NewMeter(proc.metrics)
	proc.hazards = expiry.NewMonitor(measures.Log, proc.metrics)
	proc.settings.hazards = proc.hazards
	st = proc.hazards.Wrap(st, usage.First)
	proc.store, proc.reach = instrumented.Wrap(proc.usage.Wrap(st, usage.First), measures), &measures.Reach
	proc.logStart()
	proc.warnOfSharedDirectory()
	return proc, nil
}

// newBareProcess returns a process that has opened nothing yet, but can log, count and report its status.
func newBareProcess(o Options) *process {
	proc := &process{
		Process: o.Settings,
		options: o,
		log:     o.Logger,
		metrics: prometheus.NewRegistry(),
		status:  &processStatus{manager: cmp.Or(o.Manager, &sdnotify.Notifier{}), log: o.Logger},
		reach:   &instrumented.Availability{},
	}
	proc.settings = newSettingsSync(o.Settings, o.Logger, proc.metrics, func() objectstore.Store { return proc.store })
	return proc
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
	if missing && !o.followsEtcd && o.mayBegin() {
		o.Logger.Warn("the bucket's directory did not exist and was created: a NEW, EMPTY cluster begins in it. If yours is elsewhere, stop, and correct --bucket or storage.bucket_name. "+
			"A bucket in object storage begins with s3://, gs:// or azblob://",
			"event", logevent.BucketCreated, "directory", storage.BucketName)
	}
	return st, nil
}

func (proc *process) closeStores() {
	for _, st := range proc.opened {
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
func (proc *process) logStart() {
	v, c := version.Get(), proc.Cluster
	proc.log.Info("starting", "event", logevent.ProcessStarting, "version", v.Version, "commit", v.Commit, "go", v.Go, "cluster_id", c.ClusterID, "store", proc.store,
		"quorum", c.Replication.Quorum, "heartbeat_interval", c.HeartbeatInterval, "primary_prior_timeout", c.Elector.PrimaryPriorTimeout)
	for _, w := range proc.Warnings {
		proc.log.Warn(w.Message, "event", logevent.SettingDoubtful, "setting", w.Path)
	}
}

// serverOptions returns the options that add authorization and metrics to a gRPC server.
func (proc *process) serverOptions(port identity.Port, allowed identity.Policy) ([]grpc.ServerOption, error) {
	opts, err := proc.source.ServerOptions(port, allowed, proc.log, proc.tls)
	return append(proc.measureCalls(), opts...), err // metrics come first, so that refused calls are counted
}

func (proc *process) measureCalls() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(proc.rpcs.UnaryServerInterceptor()),
		grpc.ChainStreamInterceptor(proc.rpcs.StreamServerInterceptor()),
	}
}

// certificatesEvery is how often the certificate files are checked when no handshake triggers a check. This keeps the
// metrics current and reports problems early.
const certificatesEvery = 30 * time.Second

// watchCertificates tracks the certificate files, or the certificates in the bucket, until ctx is done. The given
// function returns the latest cluster state from the elector.
func (proc *process) watchCertificates(ctx context.Context, known func() *pb.ClusterState) error {
	var listeners sync.WaitGroup
	defer listeners.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if proc.listeners.tls != nil {
		listeners.Go(func() { proc.listeners.tls.Watch(ctx, certificatesEvery) })
	}
	if proc.member != nil {
		return proc.trackTrust(ctx, known)
	}
	if proc.usesTCP() {
		proc.source.Watch(ctx, certificatesEvery)
	}
	return nil
}
