package server

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/memory"
	"github.com/netsy-io/netsy/pkg/base/version"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/migrate/standing"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/primary"
)

// nodeProcess is a process that runs a node, and maybe an elector, a compactor and a copier beside it.
type nodeProcess struct {
	*process
	addressChanged chan struct{}  // closed to stop the node at once, without a hand-over; see ErrAddressChanged
	elector        *electorServer // nil unless the settings ask for one, and until the node is open
}

// openNode is the part of a node's start that may wait for the bucket.
func (proc *nodeProcess) openNode(ctx context.Context, members node.MembersFunc) (*node.Node, error) {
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
func (proc *nodeProcess) serveNode(ctx context.Context, n *node.Node, health *healthPort) error {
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
		var builtIn *elector.Elector
		if proc.elector != nil {
			builtIn = proc.elector.Elector
		}
		proc.options.Started(n, builtIn)
	}
	var electorState func() any
	if e := proc.elector; e != nil {
		electorState = func() any { return e.readiness() }
		g.Go(func() error { return e.serve(electing) })
	}
	pages, closePage := proc.withStatusPage(n.HealthHandler(electorState), config.NodeProgram, n.ClusterState, nil)
	defer closePage()
	g.Go(func() error { return health.serve(supporting, pages) })
	g.Go(func() error { return proc.trackKeys(supporting) })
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
	} else if registry.Retired(err) {
		stop(err) // the copier notes it in the second bucket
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
func (proc *nodeProcess) startTasks(ctx context.Context, g *errgroup.Group, n *node.Node) {
	g.Go(func() error { return proc.settings.run(ctx, n) })
	g.Go(func() error { return proc.watchForDefects(ctx) })
	g.Go(func() error {
		proc.reportServing(ctx, func() bool { return n.Readiness().OK() })
		return nil
	})
	if proc.options.ExitIfAddressChanges {
		g.Go(func() error {
			err := proc.awaitNewAddress(ctx)
			if err != nil {
				close(proc.addressChanged)
			}
			return err
		})
	}
	if proc.options.ExitIfSuperseded {
		g.Go(func() error { return proc.lookout().awaitSuccessor(ctx, n) })
	}
	if proc.WithCompactor {
		g.Go(func() error { return proc.compactInNode(ctx, n) })
		g.Go(func() error { return secondCopy{proc.process, proc.DataDir}.keep(ctx) })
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

func (proc *nodeProcess) newNode(ctx context.Context, members node.MembersFunc) (*node.Node, error) {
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
