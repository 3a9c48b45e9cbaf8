package server

import (
	"context"
	"errors"
	"net/http"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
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

// electorServer is an elector with its election port and its readiness, in a process of its own or in a node's.
type electorServer struct {
	*elector.Elector
	proc  *process
	reach *instrumented.Availability // the bucket's availability, judged only by the elector's requests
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
	proc, err := newProcess(ctx, o)
	if err != nil {
		return unlessStopped(ctx, o.Logger, err)
	}
	defer proc.closeStores()
	port, err := proc.openHealth()
	if err != nil {
		return err
	}
	defer proc.leave(ctx)
	var e *electorServer
	err = proc.startOrStandBy(ctx, presence.Elector, func() (err error) {
		e, err = proc.openElector(ctx)
		return err
	})
	if err != nil {
		return errors.Join(unlessStopped(ctx, o.Logger, err), port.close())
	}
	g, ctx := errgroup.WithContext(ctx)
	if o.Started != nil {
		o.Started(nil, e.Elector)
	}
	g.Go(func() error { return e.serve(ctx) })
	defer proc.settings.withdrawReport(ctx)
	g.Go(func() error { return proc.settings.run(ctx, nil) })
	g.Go(func() error { return proc.watchForDefects(ctx) })
	g.Go(func() error { return proc.awaitNewAddress(ctx) })
	g.Go(func() error { return proc.trackKeys(ctx) })
	g.Go(func() error { return proc.watchCertificates(ctx, e.ClusterState) })
	g.Go(func() error {
		return proc.notifyManager(ctx, func() (bool, string) { r := e.readiness(); return r.OK, r.Line() })
	})
	health, closePage := proc.withStatusPage(e.health(), config.ElectorProgram, e.ClusterState, e.Status)
	defer closePage()
	g.Go(func() error { return port.serve(ctx, health) })
	return g.Wait()
}

// openElector is the part of a separate elector's start that may wait for the bucket.
func (proc *process) openElector(ctx context.Context) (*electorServer, error) {
	if err := proc.join(ctx, identity.RoleElector); err != nil {
		return nil, err
	}
	if err := proc.qualifyBucket(ctx); err != nil {
		return nil, err
	}
	if !proc.storeProven() {
		if err := retry.Prove(ctx, proc.store, proc.log); err != nil {
			return nil, err
		}
	}
	return proc.newElector("elector-"+proc.NodeID, nil)
}

// newElector creates an elector. The argument own is the node in the same process, or nil for a standalone elector.
func (proc *process) newElector(leaderID string, own pb.PeerServer) (*electorServer, error) {
	c, measures := proc.settings.cluster(), instrumented.NewMetrics(nil)
	o := elector.Options{
		Store: instrumented.Wrap(proc.store, measures), ClusterID: c.ClusterID, LeaderID: leaderID, SoleLeaderID: own != nil,
		OwnNode: own, AdvertiseAddr: proc.AdvertiseElection, Quorum: c.Replication.Quorum,
		Cluster: c, LeaseDuration: c.LeaseDuration(), NeedsHistory: !proc.options.mayBegin(),
		Dialer: proc.network(),
		Logger: proc.log.Named("elector"), Metrics: elector.NewMetrics(proc.metrics),
	}
	if proc.usesTCP() {
		o.ElectorCredentials = proc.source.ClientCredentials(identity.ExpectElector(c.ClusterID))
	}
	e, err := elector.New(adjusted(o, proc.options.Adjust.Elector))
	if err != nil {
		return nil, err
	}
	return &electorServer{Elector: e, proc: proc, reach: &measures.Reach}, nil
}

// serve runs the elector and its election port.
func (e *electorServer) serve(ctx context.Context) error {
	if e.proc.BindElection == "" { // without an election port, the node's peer port serves the election API
		return e.Run(ctx)
	}
	opts, err := e.proc.serverOptions(identity.PeerPort, electionPolicy)
	if err != nil {
		return err
	}
	ls, err := listen(port{"NETSY_BIND_ELECTION", e.proc.BindElection})
	if err != nil {
		return err
	}
	// Use a fixed flow-control window. With a dynamic window, gRPC would send a ping after each probe from a waiting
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

func (e *electorServer) health() http.Handler {
	mux := http.NewServeMux()
	answer := func(w http.ResponseWriter, ok bool, r electorReadiness) {
		r.OK = ok
		writeHealth(w, ok, struct {
			NodeID string `json:"node_id"`
			electorReadiness
		}{e.proc.NodeID, r})
	}
	// A restart fixes none of an elector's problems, so it is always live.
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { answer(w, true, e.readiness()) })
	// A waiting elector counts as ready.
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		r := e.readiness()
		answer(w, r.OK, r)
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(e.proc.metrics, promhttp.HandlerOpts{}))
	return mux
}
