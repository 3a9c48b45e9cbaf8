package node

import (
	"context"
	"errors"
	"net"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/kv/watch"
	"github.com/netsy-io/netsy/internal/peer"
	"github.com/netsy-io/netsy/pkg/etcdapi"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// Run serves until ctx ends or a fatal error occurs, and then shuts down. It first drains its term, so that accepted
// writes are answered. It then stops serving clients, while still following, so that the next Primary can complete
// their pending requests. The peer port closes last.
//
// If Run returns nil, the data directory may be deleted. See ErrDiskNeeded.
func (n *Node) Run(ctx context.Context) error {
	clientHealth := health.NewServer()
	peer := n.peerServer()
	n.state.setHealth(pb.Health_HEALTH_HEALTHY, "")
	n.log.Info("serving", "event", logevent.NodeServing, "client", addrOf(n.o.Client), "peer", addrOf(n.o.Peer),
		"store", n.o.Store.String(), "incarnation", n.mvcc.Incarnation(), "tail", n.mvcc.Tail().String())

	stop, stopped := context.WithCancel(ctx)
	defer stopped()
	late, end := context.WithCancel(context.Background()) // following ends later than acting as Primary
	defer end()
	departing, departed := context.WithCancel(context.Background())
	defer departed()
	n.departure = departure{n: n, ctx: departing}
	var g errgroup.Group
	g.Go(func() error {
		defer departed()
		<-stop.Done()
		n.departure.awaitTimeout()
		return nil
	})
	if n.o.Peer != nil {
		g.Go(func() error {
			defer stopped() // a failed server stops the node
			return ignoreStopped(peer.Serve(n.o.Peer))
		})
	}
	stopClients := n.serveClients(stop, &g, clientHealth, stopped)
	g.Go(func() error { return n.recoverLoop(stop) })
	g.Go(func() error { n.watchVitals(stop); return nil })
	g.Go(func() error { n.mvcc.Scrub(stop); return nil })
	g.Go(func() error { n.mvcc.NoteCommitted(late); return nil })
	g.Go(func() error { n.healer.Run(stop); return nil })
	g.Go(func() error { n.reportWaits(stop); return nil })
	g.Go(func() error { return n.updateGRPCHealth(stop, clientHealth) })
	g.Go(func() error { return n.stayRegistered(stop) })
	stopKeeper := n.startKeeper()
	g.Go(func() error { return n.warnWithoutElector(stop) })
	g.Go(func() error { return n.monitor.watch(stop) })
	g.Go(func() error { return n.monitor.scrubBucket(stop) })
	g.Go(func() error { return n.monitor.keepSaved(late) })
	g.Go(func() error { return n.loadAhead(stop) })
	g.Go(func() error { n.usage.Run(stop); return nil })
	if n.members != nil {
		g.Go(func() error {
			defer stopped()
			return n.members.awaitRemoval(stop)
		})
	}
	rolesEnded := make(chan struct{})
	g.Go(func() error {
		defer stopped()
		defer close(rolesEnded)
		return n.runRoles(stop, late)
	})
	var diskNeeded error
	g.Go(func() error {
		defer departed()
		select {
		case <-stop.Done():
		case <-n.failedCh:
			stopped()
		}
		diskNeeded = n.shutdown(stopClients, peer, func() { end(); <-rolesEnded; <-n.preloaded })
		n.api.Wait()
		return nil
	})
	err := g.Wait()
	stopKeeper()
	if diskNeeded != nil && !givesUpCopy(n.fatal()) && (err == nil || errors.Is(err, ErrRemoved)) { // callers treat both as a clean stop
		err = diskNeeded
	}
	if f := n.fatal(); f != nil && !errors.Is(err, f) { // runRoles returns it as well
		err = errors.Join(err, f)
	}
	n.state.close()
	return n.closeStore(err, diskNeeded)
}

// awaitUse blocks until the node should accept clients. While it catches up it could only make them wait, so they are
// better served by other nodes. If it finds no Primary, it accepts clients in order to return that error.
func (n *Node) awaitUse(ctx context.Context) {
	for busy := time.Now(); time.Since(busy) < primaryDiscoveryTimeout; {
		leader, changed := n.state.leader()
		if leader != nil {
			return
		}
		if n.loading.Load() {
			busy = time.Now()
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(primaryDiscoveryTimeout / 10): // n.loading has no change notification
		}
	}
}

// primaryDiscoveryTimeout is how long a starting node waits to learn of a Primary before it accepts clients.
const primaryDiscoveryTimeout = time.Second

func addrOf(l net.Listener) string {
	if l == nil {
		return "none"
	}
	return l.Addr().String()
}

// API returns the node's etcd API, for programs that embed it.
func (n *Node) API() *etcdapi.Server { return n.api }

// PeerServer returns the node's peer API, for programs that embed it.
func (n *Node) PeerServer() pb.PeerServer { return n.peers }

func (n *Node) peerServer() *grpc.Server {
	s := grpc.NewServer(append(peer.ServerOptions(), n.o.PeerServer...)...)
	pb.RegisterPeerServer(s, n.peers)
	pb.RegisterUsageServer(s, n.usage)
	if n.o.PeerServices != nil {
		n.o.PeerServices(s, n.api)
	}
	return s
}

// run waits until runRoles has drained the term, disconnects the clients, ends the node's roles and its vote, and stops
// the peer server.
func (n *Node) shutdown(stopClients func(), peer *grpc.Server, endRoles func()) (err error) {
	n.log.Info("stopping", "event", logevent.NodeStopping)
	n.api.EndContenders()
	n.state.stop()
	n.awaitNoTerm()
	n.departure.startDropTimer()
	if n.alone() {
		n.state.failWaiters()
	}
	n.hub.Close(watch.ErrClosed)
	stopClients()
	n.state.failWaiters()
	endRoles()
	if n.o.StopTimeout > 0 && (n.fatal() == nil || givesUpCopy(n.fatal())) {
		err = n.departure.release()
	}
	n.takeLeave()
	peer.Stop() // the elector's streams never end by themselves
	return err
}

func (n *Node) awaitNoTerm() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*drainTimeout)
	defer cancel()
	for {
		changed := n.state.Changed()
		if _, _, role, _ := n.state.view(); role == pb.PrimaryState_PRIMARY_STATE_REPLICA {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// stopGracefully stops s, giving calls up to drainTimeout to finish.
func stopGracefully(s *grpc.Server) {
	done := make(chan struct{})
	go func() { // Stop also unblocks GracefulStop
		defer close(done)
		s.GracefulStop()
	}()
	t := time.NewTimer(drainTimeout)
	defer t.Stop()
	select {
	case <-done:
	case <-t.C:
		s.Stop()
		<-done
	}
}

func ignoreStopped(err error) error {
	if errors.Is(err, grpc.ErrServerStopped) {
		return nil
	}
	return err
}
