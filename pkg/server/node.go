package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/memory"
	"github.com/netsy-io/netsy/pkg/base/version"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/migrate/standing"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/server/admission"
)

// progressInterval is how often an idle watch gets a progress notification, if it requested them. kubeadm sets the same
// value for etcd, whose default of 10 minutes is longer than kube-apiserver keeps history. With that default, a watch
// on a rarely changed resource would resume at a compacted revision after a node failure, and its cache would have to
// be reloaded.
const progressInterval = 5 * time.Second

// nodeStart holds the state that is shared by all attempts to start a node.
type nodeStart struct {
	hadData bool        // the data directory may hold writes that the bucket lacks
	health  *healthPort // nil until a start attempt has opened the health port
	started bool        // an attempt has opened the node, so no further attempt follows
}

// RunNode runs a node until ctx is done or a fatal error occurs, together with an elector and a compactor if the
// settings enable them. Only a nil result means that the cluster no longer needs the data directory.
//
// A node with data retries after any fault of the bucket, and answers /keepz meanwhile. If it exited, a scaling group
// would delete a disk that may hold writes that the bucket lacks. A node without data fails as soon as the bucket
// refuses it.
func RunNode(ctx context.Context, o Options) error {
	defer o.Sockets.Close()
	s := &nodeStart{hadData: admission.MayHoldData(ctx, o.Settings.DataDir)}
	err := s.run(ctx, o)
	backoff := wait.Backoff{First: time.Second, Longest: 10 * time.Second}
	for s.hadData && !s.started && bucket.IsFault(err) {
		o.Logger.Error("waiting for object storage, because the data directory may hold writes that it lacks", "event", logevent.StorageAwaited,
			"error", objectstore.Message(err))
		if backoff.Wait(ctx) != nil {
			err = errors.Join(stoppedDuringStart(o), err)
			break
		}
		err = s.run(ctx, o)
	}
	if s.health != nil && !s.started {
		err = errors.Join(err, s.health.close())
	}
	return err
}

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
	proc, err := newProcess(ctx, o)
	if s.hadData && s.health == nil && bucket.IsFault(err) { // the bucket can't even be opened
		if err := s.serveHealth(newBareProcess(o)); err != nil {
			return err
		}
	}
	if err != nil {
		return s.notStarted(ctx, o, err)
	}
	defer proc.closeStores()
	if o.created != nil {
		o.created(proc)
	}
	proc.status.neverJoined.Store(!s.hadData)
	if err := s.serveHealth(proc); err != nil {
		return err
	}
	err = proc.startOrStandBy(ctx, presence.Node, func() error { return s.serve(ctx, proc) })
	if !s.started {
		return s.notStarted(ctx, o, err)
	}
	return err
}

// serveHealth lets proc answer on the health port, which stays open between attempts.
func (s *nodeStart) serveHealth(proc *process) (err error) {
	if s.health == nil {
		s.health, err = proc.openHealth()
		return err
	}
	s.health.use(proc.startingHealth())
	return nil
}

// notStarted returns the result of an attempt that has ended before the node ran.
func (s *nodeStart) notStarted(ctx context.Context, o Options, err error) error {
	if err = unlessStopped(ctx, o.Logger, err); err == nil && s.hadData {
		return stoppedDuringStart(o)
	}
	return err
}

// serve opens the node, and runs it.
func (s *nodeStart) serve(ctx context.Context, proc *process) (err error) {
	electors := &electorClient{proc: proc}
	defer func() { err = errors.Join(err, electors.close()) }()
	probes, err := s.openProbes(ctx, proc)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, probes.close()) }()
	defer proc.leave(ctx)
	n, err := proc.openNode(ctx, electors.members)
	if err != nil {
		return err
	}
	s.started = true
	if proc.member != nil {
		proc.member.Registered(n.Incarnation(), "https://"+proc.AdvertisePeer)
	}
	probes.use(n.API())
	return proc.serveNode(ctx, n, s.health)
}

// openProbes opens the metrics listeners, unless a cutover is ahead: their ports are then still etcd's.
func (s *nodeStart) openProbes(ctx context.Context, proc *process) (*metricsListeners, error) {
	decide := func() error { return proc.decide(ctx, presence.Node) }
	if proc.mayStandBy(presence.Node) && !s.hadData && admission.IsCache(ctx, proc.DataDir) {
		// This node has stood by. After a reboot it may start before etcd, and would take etcd's metrics port. So it asks
		// the bucket first whether the cutover is still ahead.
		if err := s.fatalAdmissionError(proc.awaitStorage(ctx, decide)); err != nil {
			return nil, err
		}
	}
	probes, err := proc.listeners.openMetricsListeners(proc.metrics, proc.startingReason)
	if err == nil || !proc.mayStandBy(presence.Node) {
		return probes, err
	}
	// A port is in use. If a cutover is ahead, etcd has it and the node should stand by. So ask the bucket before reporting the
	// port, whose error would advise the operator to stop etcd.
	return nil, cmp.Or(s.fatalAdmissionError(decide()), err)
}

// fatalAdmissionError filters the result of an early admission. It returns an error if the node must stand by, or if a node without
// data is refused. A node with data goes on, because it must answer its probes while it waits for the bucket.
func (s *nodeStart) fatalAdmissionError(verdict error) error {
	switch {
	case errors.Is(verdict, admission.ErrCutoverPending), !s.hadData && bucket.IsFault(verdict):
		return verdict
	case !s.hadData && errors.As(verdict, new(*admission.RefusedError)):
		return &Misconfigured{verdict}
	}
	return nil
}

// openNode is the part of a node's start that may wait for the bucket.
func (proc *process) openNode(ctx context.Context, members node.MembersFunc) (*node.Node, error) {
	if err := proc.join(ctx, identity.RolePeer); err != nil {
		return nil, err
	}
	proc.status.set("opening the data directory and registering the node")
	if err := proc.qualifyBucket(ctx); err != nil {
		return nil, err
	}
	err := proc.awaitStorage(ctx, func() error { return proc.disk().DropStaleCache(ctx, proc.store, proc.decision.Cutover) })
	if err != nil {
		return nil, err
	}
	return proc.newNode(ctx, members)
}

// serveNode runs n and the process's other components. If one of them fails, the node stops as it does when ctx is
// done.
func (proc *process) serveNode(ctx context.Context, n *node.Node, health *healthPort) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	g, ctx := errgroup.WithContext(ctx)
	// A stopping node hands its data over. For that it needs the elector, and its peers' latest certificates and keys.
	supporting, endSupport := context.WithCancel(context.WithoutCancel(ctx))
	defer endSupport()
	electing, endElecting := context.WithCancel(supporting)
	defer endElecting()

	var err error
	if proc.WithElector {
		// The data directory is locked, so no other running process has this leader id. After a crash the elector can
		// therefore take its lock back without waiting.
		if proc.elector, err = proc.newElector(leaderlock.NodeLeaderID(proc.NodeID, n.Incarnation()), n.PeerServer()); err != nil {
			stop(nil) // make n.Run return at once; calling it is the only way to close the node
			return errors.Join(err, n.Run(ctx), health.close())
		}
	}
	if proc.options.Started != nil {
		proc.options.Started(n, proc.elector)
	}
	var electorState func() any
	if e := proc.elector; e != nil {
		electorState = func() any { return proc.electorReadiness(e) }
		g.Go(func() error { return proc.serveElector(electing, e) })
	}
	pages, closePage := proc.withStatusPage(n.HealthHandler(electorState), config.NodeProgram, n.ClusterState, nil)
	defer closePage()
	g.Go(func() error { return health.serve(supporting, pages) })
	g.Go(func() error { return proc.followKeys(supporting) })
	g.Go(func() error {
		err := proc.watchCertificates(supporting, n.ClusterState)
		if err != nil {
			endElecting() // no node accepts this elector any more, so release the lock for another elector immediately
		}
		return err
	})
	proc.startTasks(ctx, g, n)

	if err = n.Run(ctx); errors.Is(err, node.ErrReload) {
		stop(errReloading)
	}
	stop(nil)
	if errors.Is(err, node.ErrRemoved) && !errors.Is(err, node.ErrDiskNeeded) {
		err = nil // a member that was removed on purpose exits with 0, as after SIGTERM
	}
	if proc.elector != nil && err == nil {
		proc.elector.AwaitDeregistration(electing, proc.NodeID)
	}
	// Usually an elector deregisters a node that has left. But if this process's elector was leading, its successor doesn't know that
	// the node has left, and the last node of a cluster has no successor. So the node then deregisters itself.
	wasLeading := proc.elector != nil && proc.elector.IsLeader()
	endSupport()
	if err = errors.Join(g.Wait(), err); err == nil && wasLeading && proc.Bucket != "" {
		n.Deregister(context.WithoutCancel(ctx))
	}
	return err
}

// startTasks starts the background tasks that end as soon as the node is asked to stop.
func (proc *process) startTasks(ctx context.Context, g *errgroup.Group, n *node.Node) {
	g.Go(func() error { return proc.settings.follow(ctx, n) })
	g.Go(func() error { return proc.watchForDefects(ctx) })
	g.Go(func() error {
		proc.reportServing(ctx, func() bool { return n.Readiness().OK() })
		return nil
	})
	if proc.options.ExitIfAddressChanges {
		g.Go(func() error {
			err := proc.followAddress(ctx)
			if err != nil {
				close(proc.addressChanged)
			}
			return err
		})
	}
	if proc.options.ExitIfSuperseded {
		g.Go(func() error { return proc.awaitSuccessor(ctx, n) })
	}
	if proc.WithCompactor {
		g.Go(func() error { return proc.compactInNode(ctx, n) })
		g.Go(func() error { return proc.keepCopy(ctx, proc.DataDir) })
	} else if proc.BackupBucket != "" {
		proc.log.Warn("no compactor runs in this node, so it keeps no copy: add --with-compactor, or give the setting to netsy-compactor",
			"event", logevent.SettingDoubtful, "setting", "NETSY_BACKUP_BUCKET")
	}
	g.Go(func() error {
		return proc.notifyManager(ctx, func() (bool, string) {
			r := n.Readiness()
			return r.OK(), advice.Fixed(proc.ClusterFlags()...).Relayed(r.Line())
		})
	})
}

func (proc *process) newNode(ctx context.Context, members node.MembersFunc) (*node.Node, error) {
	o := node.Options{
		ClusterID:      proc.Cluster.ClusterID,
		NodeID:         proc.NodeID,
		Version:        version.String(),
		DataDir:        proc.DataDir,
		NewIncarnation: proc.stoodBy.OpenedDir,
		ValueCache:     proc.ValueCache(),
		CheckSeed:      standing.CheckLoaded,
		Store:          proc.store,
		StoreProven:    proc.storeProven(),
		Reach:          proc.reach,
		Handoff:        &proc.handoff,
		Settings:       func() primary.Settings { return primary.Settings{Cluster: *proc.settings.cluster()} },
		Membership:     proc.membership(),
		Logger:         proc.log,
		Metrics:        proc.metrics,
		ClusterFlags:   proc.ClusterFlags(),
		Network: node.Network{
			AdvertiseClient: []string{"https://" + proc.AdvertiseClient},
			AdvertisePeer:   []string{"https://" + proc.AdvertisePeer},
			Sleeps:          proc.Sleep() > 0,
			Peers:           proc.network(),
		},
		API: node.API{
			Profile:          etcdapi.Profile(proc.settings.cluster().EtcdAPI),
			AnswerBudget:     proc.AnswerBudget(),
			SlowRequest:      proc.SlowRequest(),
			ProgressInterval: progressInterval,
		},
		Stop: node.Stop{
			Extended: func(more time.Duration) { proc.status.logNotifyError(proc.status.manager.Extend(more)) },
			Abandon:  proc.addressChanged,
		},
	}
	addKeyHooks(ctx, &o)
	if proc.usesTCP() {
		o.Network.Members = members
		if err := proc.addPorts(&o); err != nil {
			return nil, err
		}
	}
	o = adjusted(o, proc.options.Adjust.Node)
	available := memory.Available()
	proc.log.Info("memory for values and answers", "event", logevent.MemoryChosen, "value_cache_mb", o.ValueCache>>20,
		"answer_budget_mb", o.API.AnswerBudget>>20, "available_mb", available.Bytes>>20, "limited_by", available.Source)
	return node.New(ctx, o)
}

// membership returns how the node appears in etcd's member calls, or nil if it doesn't support changes of membership.
func (proc *process) membership() *node.Membership {
	if proc.options.Membership != nil || proc.Bucket == "" {
		return proc.options.Membership
	}
	return &node.Membership{Name: proc.NodeID, PeerURLs: []string{"https://" + proc.AdvertisePeer}}
}
