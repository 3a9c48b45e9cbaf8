package simulation

import (
	"context"
	"maps"
	"strconv"
	"time"

	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/compactor"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/server"
	"github.com/netsy-io/netsy/pkg/server/admission"
)

// The processes of a world are wired by package server, like real ones, on the world's bucket and network.

// runOneCommand runs netsy-node --bucket with default settings. It has an embedded elector and
// compactor, unless the world has separate ones.
func (m *machine) runOneCommand(ctx context.Context, p *party) error {
	return m.runNodeOf(ctx, p, m.w.swarm.Electors == 0)
}

func (m *machine) runNodeOf(ctx context.Context, p *party, withElector bool) error {
	o := m.bucketOptions(p)
	o.Settings.WithElector = withElector
	o.Settings.WithCompactor = m.w.swarm.Snapshots.Compactors == 0
	o.Adjust.Node = func(o *node.Options) { m.attach(o, p) }
	return server.RunNode(ctx, o)
}

// bucketOptions returns the options of a process that is started with --bucket.
func (m *machine) bucketOptions(p *party) server.Options {
	o := m.serverOptions(p)
	o.Settings.Bucket = "simulated"
	o.Settings.Cluster.Replication.Quorum = m.w.swarm.Quorum
	if minutes := m.w.swarm.Snapshots.Minutes; minutes > 0 {
		o.Settings.Cluster.Snapshot.ThresholdAgeMinutes = minutes
		o.Settings.FileSettings = map[string]string{"snapshot.threshold_age_minutes": strconv.Itoa(minutes)}
	}
	if m.w.swarm.Copied {
		o.Settings.Cluster.Backup.Bucket = "s3://second"
		o.SecondStore = fault.New(m.w.bucket.second, m.w.bucket.meter.count("second"))
	}
	o.Adjust.Elector = func(o *elector.Options) {
		o.DialElector = func(address string) peerpb.ElectionClient { return peerpb.NewElectionClient(conn{p, host(address)}) }
	}
	return o
}

// runNode is a node with a CA, at the swarm's settings.
func (m *machine) runNode(ctx context.Context, p *party) error {
	s, o := m.w.swarm, m.serverOptions(p)
	o.Settings.Cluster.Replication.Quorum, o.Settings.Cluster.CompactionInterval = s.Quorum, s.Compaction
	o.Adjust.Node = func(o *node.Options) {
		m.attach(o, p)
		o.API.ProgressInterval, o.ValueCache = s.Progress, s.ValueCache
		o.AdjustSettings(func(c primary.Settings) primary.Settings {
			c.HeartbeatInterval, c.Replication.QuorumTimeout = s.Heartbeat, s.QuorumTimeout
			c.Durability.Window, c.Durability.CommitInterval = s.Window, s.CommitInterval
			c.CompactionInterval, c.CompactionRetention = s.Compaction, s.Compaction
			c.Fine = primary.Fine{FlushAge: s.FlushAge, FlushBytes: int64(s.FlushBytes)}
			return c
		})
	}
	return server.RunNode(ctx, o)
}

func (m *machine) runElector(ctx context.Context, p *party) error {
	if m.w.swarm.Group {
		return server.RunElector(ctx, m.bucketOptions(p))
	}
	s, o := m.w.swarm, m.serverOptions(p)
	o.Adjust.Elector = func(o *elector.Options) {
		o.LeaderID, o.Quorum, o.HeartbeatInterval = m.name, s.Quorum, s.Heartbeat
		o.PrimaryPriorTimeout, o.LeaseDuration, o.DeregistrationTimeout = s.PriorTimeout, s.Lease, s.Deregistration
	}
	return server.RunElector(ctx, o)
}

func (m *machine) runCompactor(ctx context.Context, p *party) error {
	if m.w.swarm.Group {
		return server.RunCompactor(ctx, m.bucketOptions(p), compactor.DefaultInterval, m.w.dir)
	}
	s, o := m.w.swarm.Snapshots, m.serverOptions(p)
	o.Settings.Cluster.Snapshot = config.Snapshot{ThresholdRecords: int(s.Records), Retention: s.Retention, Keep: s.Keep}
	return server.RunCompactor(ctx, o, s.Every, m.w.dir)
}

func (m *machine) serverOptions(p *party) server.Options {
	c := config.Defaults()
	c.ClusterID, c.EtcdAPI, c.Encryption.Key = clusterID, string(m.w.swarm.API), m.w.bucket.keyFile
	return server.Options{
		Settings: &config.Process{
			Cluster: c, NodeID: m.name, DataDir: p.dir,
			AdvertiseClient: m.name + ":2378", AdvertisePeer: m.name + peerPort, AdvertiseElection: m.name + peerPort,
		},
		Logger:  m.w.log.Named(m.name),
		Initial: &admission.Initial{State: admission.StateNew},
		Store:   m.w.bucket.of(p),
		Network: func(own *identity.Source) server.Network {
			p.source.Store(own)
			return dialer{p}
		},
		Started: func(n *node.Node, e *elector.Elector) { m.serve(p, n, e) },
	}
}

// attach gives a node the machine's disk. It also disables the handover once the node is killed or the run is over.
func (m *machine) attach(o *node.Options, p *party) {
	patience, abandon := context.WithCancel(p.ctx)
	context.AfterFunc(m.w.existence, abandon)
	o.Stop.Abandon, o.Testing.BeforeDiskWrite = patience.Done(), func() { m.disk.write(p, m.w.swarm.Fsync) }
	o.Testing.DiskWriteError = m.disk.writeError
	o.Testing.LargeDeletion, o.Testing.LeasePartKeys = m.w.swarm.LargeDeletion, m.w.swarm.LeasePartKeys
	o.Testing.LargeCopy = m.w.swarm.LargeCopy
	o.Stop.Extended = func(more time.Duration) { m.extended.Store(time.Now().Add(more).UnixNano()) }
}

// serve opens the ports of a process. It has a node, an elector, or both.
func (m *machine) serve(p *party, n *node.Node, e *elector.Elector) {
	policy := maps.Clone(peer.Policy)
	policy[peerpb.Election_ListMembers_FullMethodName] = []identity.Role{identity.RolePeer, identity.RoleElector}
	guard, err := identity.NewAuthorizer(clusterID, policy, m.w.log.Named(m.name), nil)
	if err != nil {
		_ = m.w.fail("%s: %v", m.name, err)
	}
	m.w.net.change(func() {
		if n != nil && !p.dead {
			m.node.Store(n)
			peerpb.RegisterPeerServer(p, n.PeerServer())
			serveEtcd(p, n.API())
		}
		if e != nil {
			e.Register(p)
		}
		p.guard, p.serves = guard, true
	})
}
