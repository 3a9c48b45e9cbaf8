package simulation

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/internal/peer"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/objectstore/instrumented"
)

// runOneCommand is netsy-node --bucket: a node with an elector in it, at the default settings.
func (m *machine) runOneCommand(ctx context.Context, p *party) error {
	c, log, measures := config.Defaults(), m.w.log.Named(m.name), instrumented.NewMetrics(nil)
	store := instrumented.Wrap(m.w.bucket.of(p), measures)
	n, err := node.New(ctx, node.Options{
		ClusterID: clusterID, NodeID: m.name, Version: "simulation", DataDir: p.dir, Store: store, Reach: &measures.Reach, Profile: m.w.swarm.API,
		AdvertiseClient: []string{"https://" + m.name + ":2378"}, AdvertisePeer: []string{"https://" + m.name + peerPort},
		Peers: dialer{p}, Quorum: c.Replication.Quorum, QuorumTimeout: c.Replication.QuorumTimeout, Logger: log,
	})
	if err != nil && ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return fmt.Errorf("starting: %w", err)
	}
	m.node.Store(n)
	e, err := elector.New(elector.Options{
		Store: store, ClusterID: clusterID, LeaderID: "node-" + m.name + "/" + n.Incarnation(), SoleLeaderID: true,
		AdvertiseAddr: m.name + peerPort, Quorum: c.Replication.Quorum, LeaseDuration: c.LeaseDuration(), Dialer: dialer{p},
		DialElector: func(address string) peerpb.ElectionClient { return peerpb.NewElectionClient(conn{p, host(address)}) },
		Logger:      log.Named("elector"),
	})
	if err != nil {
		return err
	}
	policy := identity.Policy{peerpb.Election_ListMembers_FullMethodName: {identity.RolePeer}}
	for method, roles := range peer.Policy {
		policy[method] = roles
	}
	if p.guard, err = identity.NewAuthorizer(clusterID, policy, log, nil); err != nil {
		return err
	}
	m.w.net.change(func() {
		peerpb.RegisterPeerServer(p, n.PeerServer())
		e.Register(p)
		serveEtcd(p, n.API())
		p.serves = true
	})
	g, ctx := errgroup.WithContext(ctx)
	electing, endElecting := context.WithCancel(p.ctx)
	g.Go(func() error { return e.Run(electing) })
	g.Go(func() error {
		defer endElecting()
		err := n.Run(ctx)
		if err == nil {
			e.SeeOut(electing, m.name)
		}
		return err
	})
	return g.Wait()
}
