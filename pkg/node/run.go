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

// Run serves until ctx ends or the node can't go on, and closes everything, in
// the reverse order of need: first the term is handed over, so that what was taken is
// answered; then clients are let go, while the node goes on following, so that what
// they still wait for is done by the next Primary; electors and replicas are told last.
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
		n.departure.limit()
		return nil
	})
	if n.o.Peer != nil {
		g.Go(func() error {
			defer stopped() // one that falls takes the others along
			return ignoreStopped(peer.Serve(n.o.Peer))
		})
	}
	letClientsGo := n.serveClients(stop, &g, clientHealth, stopped)
	g.Go(func() error { return n.recoverLoop(stop) })
	g.Go(func() error { n.watchVitals(stop); return nil })
	g.Go(func() error { n.mvcc.Scrub(stop); return nil })
	g.Go(func() error { n.mvcc.NoteCommitted(late); return nil })
	g.Go(func() error { n.healer.Run(stop); return nil })
	g.Go(func() error { n.reportWaits(stop); return nil })
	g.Go(func() error { return n.tellHealth(stop, clientHealth) })
	g.Go(func() error { return n.stayRegistered(stop) })
	stopKeeper := n.startKeeper()
	g.Go(func() error { return n.missElectors(stop) })
	g.Go(func() error { return n.history.watch(stop) })
	g.Go(func() error { return n.history.scrubBucket(stop) })
	g.Go(func() error { return n.history.keepSaved(late) })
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
		diskNeeded = n.shutdown(letClientsGo, peer, func() { end(); <-rolesEnded; <-n.ahead })
		n.api.Wait()
		return nil
	})
	err := g.Wait()
	stopKeeper()
	if diskNeeded != nil && !givesUpCopy(n.fatal()) && (err == nil || errors.Is(err, ErrRemoved)) { // callers take both for a clean stop
		err = diskNeeded
	}
	if f := n.fatal(); f != nil && !errors.Is(err, f) { // runRoles returns it as well
		err = errors.Join(err, f)
	}
	n.state.close()
	return n.closeStore(err, diskNeeded)
}

// awaitUse returns once clients should be let in. While this node catches up, all that it could do is let them wait, and
// clients that know other nodes use those meanwhile. Who knows of no Primary says so.
func (n *Node) awaitUse(ctx context.Context) {
	for busy := time.Now(); time.Since(busy) < alone; {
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
		case <-time.After(alone / 10): // not all that is looked at tells of a change
		}
	}
}

// alone is how long a node that starts looks for a Primary to catch up with.
const alone = time.Second

func addrOf(l net.Listener) string {
	if l == nil {
		return "none"
	}
	return l.Addr().String()
}

// API is the etcd API of this node, for who embeds it.
func (n *Node) API() *etcdapi.Server { return n.api }

// PeerServer is this node as electors and other nodes call it, for who embeds it.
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

// shutdown waits for the term to end (runRoles hands it over), lets clients go,
// ends the node's roles and its vote, and stops the servers.
func (n *Node) shutdown(letClientsGo func(), peer *grpc.Server, endRoles func()) (err error) {
	n.log.Info("stopping", "event", logevent.NodeStopping)
	n.api.EndContenders()
	n.state.stop()
	n.awaitNoTerm()
	n.departure.begin()
	if n.alone() {
		n.state.orphan()
	}
	n.hub.Close(watch.ErrClosed)
	letClientsGo()
	n.state.orphan()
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

// gracefully lets calls finish for a while, then cuts them off.
func gracefully(s *grpc.Server) {
	done := make(chan struct{})
	go func() { // ends with GracefulStop, which Stop ends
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
