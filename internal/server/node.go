package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/internal/admission"
	"github.com/netsy-io/netsy/internal/base/advice"
	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/memory"
	"github.com/netsy-io/netsy/internal/base/version"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/leaderlock"
	"github.com/netsy-io/netsy/internal/cluster/primary"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/etcdapi"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/node"
)

// progressInterval is how often an idle watch gets a progress notification, if it requested them. kubeadm sets the same
// value for etcd, whose default of 10 minutes is longer than kube-apiserver keeps history. With that default, a watch
// on a rarely changed resource would resume at a compacted revision after a node failure, and its cache would have to
// be reloaded.
const progressInterval = 5 * time.Second

func stoppedDuringStart(o Options) error {
	return fmt.Errorf("%w: the node was stopped during its start, and %s may hold writes that the bucket lacks: start it again",
		node.ErrDiskNeeded, o.Settings.DataDir)
}

// run is one attempt of RunNode.
func (s *nodeStart) run(ctx context.Context, o Options) (err error) {
	if err := checkDataDir(o.Settings.DataDir, unix.Access); err != nil {
		return err
	}
	recallNodeID(ctx, o.Settings)
	d, err := newProcess(ctx, o)
	if s.hadData && s.health == nil && bucket.IsFault(err) { // the bucket can't even be opened
		if err := s.serveHealth(newBareProcess(o)); err != nil {
			return err
		}
	}
	if err != nil {
		return s.notStarted(ctx, o, err)
	}
	defer d.closeStores()
	if o.created != nil {
		o.created(d)
	}
	d.neverJoined.Store(!s.hadData)
	if err := s.serveHealth(d); err != nil {
		return err
	}
	err = d.startOrStandBy(ctx, keyring.RoleNode, func() error { return s.serve(ctx, d) })
	if !s.started {
		return s.notStarted(ctx, o, err)
	}
	return err
}

// notStarted returns the result of an attempt that has ended before the node ran.
func (s *nodeStart) notStarted(ctx context.Context, o Options, err error) error {
	if err = unlessStopped(ctx, o.Logger, err); err == nil && s.hadData {
		return stoppedDuringStart(o)
	}
	return err
}

// serve opens the node, and runs it.
func (s *nodeStart) serve(ctx context.Context, d *process) (err error) {
	electors := &electorClient{d: d}
	defer func() { err = errors.Join(err, electors.close()) }()
	probes, err := s.openProbes(ctx, d)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, probes.close()) }()
	defer d.leave(ctx)
	n, err := d.openNode(ctx, electors.members)
	if err != nil {
		return err
	}
	s.started = true
	if d.member != nil {
		d.member.Registered(n.Incarnation(), "https://"+d.AdvertisePeer)
	}
	probes.use(n.API())
	return d.serveNode(ctx, n, s.health)
}

// openProbes opens the metrics listeners, unless a cutover is ahead: their ports are then still etcd's.
func (s *nodeStart) openProbes(ctx context.Context, d *process) (*metricsListeners, error) {
	decide := func() error { return d.decide(ctx, keyring.RoleNode) }
	if d.mayStandBy(keyring.RoleNode) && !s.hadData && admission.IsCache(ctx, d.DataDir) { // after a reboot, etcd may have yet to listen
		if err := s.obstacle(d.awaitStorage(ctx, decide)); err != nil {
			return nil, err
		}
	}
	probes, err := d.openMetricsListeners()
	if err == nil || !d.mayStandBy(keyring.RoleNode) {
		return probes, err
	}
	// The port's error would advise stopping etcd, although the node was meant to stand by.
	return nil, cmp.Or(s.obstacle(decide()), err)
}

// obstacle returns the error with which a result of admission ends this attempt to serve, or nil.
func (s *nodeStart) obstacle(verdict error) error {
	switch {
	case errors.Is(verdict, admission.ErrCutoverPending), !s.hadData && bucket.IsFault(verdict):
		return verdict
	case !s.hadData && errors.As(verdict, new(*admission.RefusedError)):
		return &Misconfigured{verdict}
	}
	return nil
}

// openNode is the part of a node's start that may wait for the bucket.
func (d *process) openNode(ctx context.Context, members node.MembersFunc) (*node.Node, error) {
	if err := d.join(ctx, identity.RolePeer); err != nil {
		return nil, err
	}
	d.setStatus("opening the data directory and registering the node")
	err := d.awaitStorage(ctx, func() error { return d.disk().DropStaleCache(ctx, d.store, d.decision.Cutover) })
	if err != nil {
		return nil, err
	}
	return d.newNode(ctx, members)
}

// serveNode runs n and the process's other components. If one of them fails, the node stops as it does when ctx is
// done.
func (d *process) serveNode(ctx context.Context, n *node.Node, health *healthPort) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	g, ctx := errgroup.WithContext(ctx)
	// A stopping node hands its data over. For that it needs the elector, and its peers' latest certificates and keys.
	supporting, endSupport := context.WithCancel(context.WithoutCancel(ctx))
	defer endSupport()
	electing, endElecting := context.WithCancel(supporting)
	defer endElecting()

	var err error
	if d.WithElector {
		// The data directory is locked, so no other running process has this leader id. After a crash the elector can
		// therefore take its lock back without waiting.
		if d.elector, err = d.newElector(leaderlock.NodeLeaderID(d.NodeID, n.Incarnation()), n.PeerServer()); err != nil {
			stop(nil) // make n.Run return at once; calling it is the only way to close the node
			return errors.Join(err, n.Run(ctx), health.close())
		}
	}
	if d.options.Started != nil {
		d.options.Started(n, d.elector)
	}
	var electorState func() any
	if e := d.elector; e != nil {
		electorState = func() any { return d.electorReadiness(e) }
		g.Go(func() error { return d.serveElector(electing, e) })
	}
	pages, closePage := d.withStatusPage(n.HealthHandler(electorState), config.NodeProgram, n.ClusterState, nil)
	defer closePage()
	g.Go(func() error { return health.serve(supporting, pages) })
	g.Go(func() error { return d.followKeys(supporting) })
	g.Go(func() error {
		err := d.watchCertificates(supporting, n.ClusterState)
		if err != nil {
			endElecting() // no node accepts this elector any more, so release the lock for another elector immediately
		}
		return err
	})
	d.startTasks(ctx, g, n)

	if err = n.Run(ctx); errors.Is(err, node.ErrReload) {
		stop(errReloading)
	}
	stop(nil)
	if errors.Is(err, node.ErrRemoved) && !errors.Is(err, node.ErrDiskNeeded) {
		err = nil // exit as on SIGTERM
	}
	if d.elector != nil && err == nil {
		d.elector.AwaitDeregistration(electing, d.NodeID)
	}
	// Only the leading elector knows that the node has left, and it deregisters no node while there is no Primary.
	wasLeading := d.elector != nil && d.elector.IsLeader()
	endSupport()
	if err = errors.Join(g.Wait(), err); err == nil && wasLeading && d.Bucket != "" {
		n.Deregister(context.WithoutCancel(ctx))
	}
	return err
}

// startTasks starts the background tasks that end as soon as the node is asked to stop.
func (d *process) startTasks(ctx context.Context, g *errgroup.Group, n *node.Node) {
	g.Go(func() error { return d.followSettings(ctx, n) })
	g.Go(func() error {
		d.reportServing(ctx, func() bool { return n.Readiness().OK() })
		return nil
	})
	if d.Bucket != "" {
		g.Go(func() error { d.explainIsolation(ctx, n.Readiness); return nil })
	}
	if d.options.ExitIfAddressChanges {
		g.Go(func() error {
			err := d.followAddress(ctx)
			if err != nil {
				close(d.moved)
			}
			return err
		})
	}
	if d.options.ExitIfSuperseded {
		g.Go(func() error { return d.awaitSuccessor(ctx, n) })
	}
	if d.WithCompactor {
		g.Go(func() error { return d.compactInNode(ctx, n) })
		g.Go(func() error { return d.keepCopy(ctx, d.DataDir) })
	} else if d.BackupBucket != "" {
		d.log.Warn("no compactor runs in this node, so it keeps no copy: add --with-compactor, or give the setting to netsy-compactor",
			"event", logevent.SettingDoubtful, "setting", "NETSY_BACKUP_BUCKET")
	}
	g.Go(func() error {
		return d.notifyManager(ctx, func() (bool, string) {
			r := n.Readiness()
			return r.OK(), advice.Fixed(d.ClusterFlags()...).Relayed(r.Line())
		})
	})
}

func (d *process) newNode(ctx context.Context, members node.MembersFunc) (*node.Node, error) {
	o := node.Options{
		ClusterID:        d.Cluster.ClusterID,
		NodeID:           d.NodeID,
		Version:          version.String(),
		DataDir:          d.DataDir,
		ValueCache:       d.ValueCache(),
		AnswerBudget:     d.AnswerBudget(),
		SlowRequest:      d.SlowRequest(),
		Store:            d.store,
		StoreProven:      d.stoodBy.StoreProven,
		NewIncarnation:   d.stoodBy.OpenedDir,
		Handoff:          &d.handoff,
		Reach:            d.reach,
		Sleeps:           d.Sleep() > 0,
		AdvertiseClient:  []string{"https://" + d.AdvertiseClient},
		AdvertisePeer:    []string{"https://" + d.AdvertisePeer},
		Peers:            d.network(),
		Profile:          etcdapi.Profile(d.cluster().EtcdAPI),
		Settings:         func() primary.Settings { return primary.SettingsOf(d.cluster()) },
		ProgressInterval: progressInterval,
		Logger:           d.log,
		Metrics:          d.metrics,
		StopExtended:     func(more time.Duration) { d.logNotifyError(d.manager.Extend(more)) },
		Abandon:          d.moved,
		ClusterFlags:     d.ClusterFlags(),
		Membership:       d.membership(),
	}
	if d.usesTCP() {
		o.Members = members
		if err := d.addPorts(&o); err != nil {
			return nil, err
		}
	}
	o = adjusted(o, d.options.Adjust.Node)
	available := memory.Available()
	d.log.Info("memory for values and answers", "event", logevent.MemoryChosen, "value_cache_mb", o.ValueCache>>20,
		"answer_budget_mb", o.AnswerBudget>>20, "available_mb", available.Bytes>>20, "limited_by", available.Source)
	return node.New(ctx, o)
}

// membership returns how the node appears in etcd's member calls, or nil if it doesn't support changes of membership.
func (d *process) membership() *node.Membership {
	if d.options.Membership != nil || d.Bucket == "" {
		return d.options.Membership
	}
	return &node.Membership{Name: d.NodeID, PeerURLs: []string{"https://" + d.AdvertisePeer}}
}
