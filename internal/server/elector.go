package server

import (
	"context"
	"errors"
	"net/http"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/identity"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore/instrumented"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// electionPolicy lets nodes, electors and administrators list the members.
var electionPolicy = identity.Policy{
	pb.Election_ListMembers_FullMethodName: {identity.RolePeer, identity.RoleElector, identity.RoleAdmin},
}

// RunElector runs an elector and its health port until ctx is done or a fatal error occurs.
func RunElector(ctx context.Context, o Options) error {
	for {
		err := restartWithKey(ctx, o, func() error { return runElector(ctx, o) })
		if !errors.Is(err, ErrAddressChanged) {
			return err
		}
	}
}

func runElector(ctx context.Context, o Options) error {
	d, err := newProcess(ctx, o)
	if err != nil {
		return unlessStopped(ctx, o.Logger, err)
	}
	defer d.closeStores()
	port, err := d.openHealth()
	if err != nil {
		return err
	}
	defer d.leave(ctx)
	var e *elector.Elector
	err = d.startOrStandBy(ctx, keyring.RoleElector, func() (err error) {
		e, err = d.openElector(ctx)
		return err
	})
	if err != nil {
		return errors.Join(unlessStopped(ctx, o.Logger, err), port.close())
	}
	g, ctx := errgroup.WithContext(ctx)
	if o.Started != nil {
		o.Started(nil, e)
	}
	g.Go(func() error { return d.serveElector(ctx, e) })
	defer d.withdrawReport(ctx)
	g.Go(func() error { return d.followSettings(ctx, nil) })
	g.Go(func() error { return d.followAddress(ctx) })
	g.Go(func() error { return d.followKeys(ctx) })
	g.Go(func() error { return d.watchCertificates(ctx, e.ClusterState) })
	g.Go(func() error {
		return d.notifyManager(ctx, func() (bool, string) { r := d.electorReadiness(e); return r.OK, r.Line() })
	})
	health, closePage := d.withStatusPage(d.electorHealth(e), config.ElectorProgram, e.ClusterState, e.Status)
	defer closePage()
	g.Go(func() error { return port.serve(ctx, health) })
	return g.Wait()
}

// openElector is the part of a separate elector's start that may wait for the bucket.
func (d *process) openElector(ctx context.Context) (*elector.Elector, error) {
	if err := d.join(ctx, identity.RoleElector); err != nil {
		return nil, err
	}
	if !d.stoodBy.StoreProven {
		if err := retry.Prove(ctx, d.store, d.log); err != nil {
			return nil, err
		}
	}
	return d.newElector("elector-"+d.NodeID, nil)
}

// newElector creates an elector. The argument own is the node in the same process, or nil for a standalone elector.
func (d *process) newElector(leaderID string, own pb.PeerServer) (*elector.Elector, error) {
	c, measures := d.cluster(), instrumented.NewMetrics(nil)
	d.electorReach = &measures.Reach
	o := elector.Options{
		Store: instrumented.Wrap(d.store, measures), ClusterID: c.ClusterID, LeaderID: leaderID, SoleLeaderID: own != nil,
		OwnNode: own, AdvertiseAddr: d.AdvertiseElection, Quorum: c.Replication.Quorum,
		Cluster: c, LeaseDuration: c.LeaseDuration(),
		Dialer: d.network(),
		Logger: d.log.Named("elector"), Metrics: elector.NewMetrics(d.metrics),
	}
	if d.usesTCP() {
		o.ElectorCredentials = d.source.ClientCredentials(identity.ExpectElector(c.ClusterID))
	}
	return elector.New(adjusted(o, d.options.Adjust.Elector))
}

// serveElector runs the elector and its election port.
func (d *process) serveElector(ctx context.Context, e *elector.Elector) error {
	if d.BindElection == "" { // without an election port, the node's peer port serves the election API
		return e.Run(ctx)
	}
	opts, err := d.serverOptions(identity.PeerPort, electionPolicy)
	if err != nil {
		return err
	}
	ls, err := listen(port{"NETSY_BIND_ELECTION", d.BindElection})
	if err != nil {
		return err
	}
	// Use a fixed flow-control window. With a dynamic window, gRPC would send a ping after each probe from a standby
	// elector.
	srv := grpc.NewServer(append(opts, grpc.InitialWindowSize(identity.StreamWindow))...)
	e.Register(srv)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		if err := srv.Serve(ls[0]); !errors.Is(err, grpc.ErrServerStopped) {
			return err
		}
		return nil
	})
	g.Go(func() error {
		defer srv.Stop()
		return e.Run(ctx)
	})
	return g.Wait()
}

func (d *process) electorHealth(e *elector.Elector) http.Handler {
	mux := http.NewServeMux()
	answer := func(w http.ResponseWriter, ok bool, r electorReadiness) {
		r.OK = ok
		writeHealth(w, ok, struct {
			NodeID string `json:"node_id"`
			electorReadiness
		}{d.NodeID, r})
	}
	// A restart fixes none of an elector's problems, so it is always live.
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { answer(w, true, d.electorReadiness(e)) })
	// A standby elector counts as ready.
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		r := d.electorReadiness(e)
		answer(w, r.OK, r)
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(d.metrics, promhttp.HandlerOpts{}))
	return mux
}
