package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/memory"
	"github.com/netsy-io/netsy/internal/base/version"
	"github.com/netsy-io/netsy/internal/peer"
	"github.com/netsy-io/netsy/internal/replica/primary"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/etcdapi"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/node"
)

// compaction returns how often the Primary compacts history by itself, 0 being never, and how much of it stays: with
// profile kubernetes what kube-apiserver itself keeps with its defaults.
func compaction(c *config.Cluster) (interval, retention time.Duration) {
	if c.EtcdAPI == config.APIEtcd && c.CompactionRetention == 0 {
		return 0, 0 // its clients say when, by the Compact RPC
	}
	return c.CompactionInterval, cmp.Or(c.CompactionRetention, node.DefaultCompactionWindow)
}

// progressInterval is how often a quiet watch is told the revision, if it asked to be. It is what
// kubeadm sets for etcd, whose own default of 10 minutes is longer than kube-apiserver keeps history:
// a watch of something that rarely changes would resume, after a node went away, at a revision that
// is compacted, and its cache would have to be read anew.
const progressInterval = 5 * time.Second

// RunNode runs a node until ctx ends or the node can't go on. An elector and a compactor run beside it if the settings say so.
func RunNode(ctx context.Context, o Options) (err error) {
	p, log := o.Settings, o.Logger
	if err := checkDataDir(p.DataDir, unix.Access); err != nil {
		return err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	d, err := newProcess(ctx, o)
	if err != nil {
		return unlessGivenUp(ctx, log, err)
	}
	electors := &electorClient{d: d}
	defer func() { err = errors.Join(err, electors.close()) }()
	probes, err := d.openMetricsListeners()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, probes.close()) }()
	health, err := d.openHealth()
	if err != nil {
		return err
	}
	if err := d.checkExisting(ctx); err != nil {
		return errors.Join(unlessGivenUp(ctx, log, err), health.close())
	}
	defer d.leave(ctx)
	if err := d.join(ctx, identity.RolePeer); err != nil {
		return errors.Join(unlessGivenUp(ctx, log, err), health.close())
	}
	d.tellStatus("opening the data directory and registering the node")
	n, err := d.newNode(ctx, electors.members)
	if err != nil {
		return errors.Join(unlessGivenUp(ctx, log, err), health.close())
	}
	probes.use(n.API())
	g, ctx := errgroup.WithContext(ctx)
	var e *elector.Elector      // nil: none here
	var electorState func() any // nil: none here
	if p.WithElector {
		// The data directory is locked, so no other process lives under this name:
		// after a crash the elector's lock needn't be waited for.
		if e, err = d.newElector("node-"+p.NodeID+"/"+n.Incarnation(), true); err != nil {
			g.Go(func() error { return err }) // which ends the node in order
		} else {
			d.elector = e
			electorState = func() any { return d.electorReadiness(e) }
		}
	}
	if o.Started != nil {
		o.Started(n, e)
	}
	// The elector goes last: the node takes leave of it, and it finds the next Primary.
	electing, endElecting := context.WithCancel(context.WithoutCancel(ctx))
	defer endElecting()
	g.Go(func() error {
		defer endElecting()
		err := n.Run(ctx)
		if errors.Is(err, node.ErrRemoved) { // the process ends as it does on SIGTERM
			defer stop(nil)
			err = nil
		}
		if e != nil && err == nil {
			e.SeeOut(electing, p.NodeID)
		}
		return err
	})
	if e != nil {
		g.Go(func() error { return d.serveElector(electing, e) })
	}
	pages, closePage := d.withStatusPage(n.HealthHandler(electorState), config.NodeProgram, n.ClusterState, nil)
	defer closePage()
	g.Go(func() error { return health.serve(electing, pages) }) // it says so while the node hands over
	g.Go(func() error {
		err := d.watchCertificates(ctx, n.ClusterState)
		if err != nil {
			endElecting() // no node accepts this elector any more, so another one must get the lock at once
		}
		return err
	})
	g.Go(func() error { return d.followKeys(ctx) })
	if p.Bucket != "" {
		g.Go(func() error { d.explainIsolation(ctx, n.Readiness); return nil })
	}
	if p.WithCompactor {
		g.Go(func() error { return d.compactBesideNode(ctx) })
		g.Go(func() error { return d.keepCopy(ctx, p.DataDir) })
	} else if p.BackupBucket != "" {
		log.Warn("no compactor runs in this node, so it keeps no copy: add --with-compactor, or give the setting to netsy-compactor",
			"event", logevent.SettingDoubtful, "setting", "NETSY_BACKUP_BUCKET")
	}
	g.Go(func() error {
		return d.tellManager(ctx, func() (bool, string) { r := n.Readiness(); return r.OK(), r.Line() })
	})
	return g.Wait()
}

// openPorts opens those of a node that the service manager hasn't opened.
func (d *process) openPorts() (client, peer net.Listener, err error) {
	ports := []port{{"NETSY_BIND_PEER", d.BindPeer}}
	if d.options.Sockets.Client == nil && d.BindClient != "" {
		ports = append(ports, port{"NETSY_BIND_CLIENT", d.BindClient})
	}
	ls, err := listen(ports...)
	if err != nil {
		return nil, nil, err
	}
	if client = d.options.Sockets.Client; len(ls) > 1 {
		client = ls[1]
	}
	return client, ls[0], nil
}

func (d *process) newNode(ctx context.Context, members node.MembersFunc) (*node.Node, error) {
	policy := etcdapi.Policy(etcdapi.Profile(d.Cluster.EtcdAPI))
	clientOpts, err := d.serverOptions(identity.ClientPort, policy)
	if err != nil {
		return nil, err
	}
	shared, clientHTTP, err := d.source.SharedPortWith(d.Listeners.Ciphers(), identity.ClientPort, policy, d.log, d.tls)
	if err != nil {
		return nil, err
	}
	peerOpts, err := d.serverOptions(identity.PeerPort, d.peerPolicy())
	if err != nil {
		return nil, err
	}
	interval, retention := compaction(d.Cluster)
	available := memory.Available()
	d.log.Info("memory for values and answers", "event", logevent.MemoryChosen, "value_cache_mb", d.ValueCache()>>20,
		"answer_budget_mb", d.AnswerBudget()>>20, "available_mb", available.Bytes>>20, "limited_by", available.Source)
	o := node.Options{
		ClusterID: d.Cluster.ClusterID, NodeID: d.NodeID, Version: version.String(), DataDir: d.DataDir, ValueCache: d.ValueCache(), Store: d.store, Reach: d.reach,
		AnswerBudget: d.AnswerBudget(),
		Listen:       d.openPorts, Listeners: d.clientListeners(), Sleeps: d.Sleep() > 0,
		AdvertiseClient: []string{"https://" + d.AdvertiseClient}, AdvertisePeer: []string{"https://" + d.AdvertisePeer},
		ClientServer: append(clientOpts, shared), ClientHTTP: clientHTTP.Serve, PeerServer: peerOpts, PeerServices: d.peerServices,
		Peers:   peer.Dialer{Source: d.source, ClusterID: d.Cluster.ClusterID},
		Profile: etcdapi.Profile(d.Cluster.EtcdAPI), HeartbeatInterval: d.Cluster.HeartbeatInterval,
		DegradationCount: d.Cluster.Replication.DegradationCount,
		Quorum:           d.Cluster.Replication.Quorum, QuorumTimeout: d.Cluster.Replication.QuorumTimeout,
		FlushBytes:         d.Cluster.Replication.ChunkBuffer.ThresholdSizeMB << 20,
		Window:             primary.Window{Loss: d.Cluster.Durability.Window, AcceptLossAfter: d.Cluster.Durability.AcceptLossAfter},
		CommitInterval:     d.Cluster.Durability.CommitInterval,
		Quota:              int64(d.Cluster.QuotaMB) << 20,
		FlushAge:           time.Duration(d.Cluster.Replication.ChunkBuffer.ThresholdAgeMinutes) * time.Minute,
		CompactionInterval: interval, CompactionWindow: retention, ProgressInterval: progressInterval,
		Members: members, CheckHost: d.source.CheckHost, CheckExpiry: d.source.CheckExpiry,
		Logger: d.log, Metrics: d.metrics,
	}
	if d.Bucket != "" {
		o.Membership = &node.Membership{Name: o.NodeID, PeerURLs: o.AdvertisePeer}
	}
	if d.BindClient == "" {
		o.ClientHTTP = nil
	}
	return node.New(ctx, adjusted(o, d.options.Adjust.Node))
}
