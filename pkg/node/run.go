package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime/pprof"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

// Run serves until ctx ends or a fatal error occurs, and then shuts down. It first drains its term, so that accepted
// writes are answered. It then stops serving clients, while still following, so that the next Primary can complete
// their pending requests. The peer port closes last.
//
// If Run returns nil, the data directory may be deleted. See ErrDiskNeeded.
func (n *Node) Run(ctx context.Context) error {
	clientHealth := health.NewServer()
	peer := n.peerServer()
	n.state.start()
	n.log.Info("serving", "event", logevent.NodeServing, "client", addrOf(n.sockets.client), "peer", addrOf(n.sockets.peer),
		"store", n.o.Store.String(), "incarnation", n.mvcc.Incarnation(), "tail", n.mvcc.Tail().String())

	// The contexts of the three phases are cancelled in this order: the first when the shutdown begins, the second when
	// the clients are disconnected, and the third when the shutdown finishes or times out.
	serving, stop := context.WithCancel(ctx)
	defer stop()
	following, stopFollowing := context.WithCancel(context.Background())
	defer stopFollowing()
	releasing, stopReleasing := context.WithCancel(context.Background())
	defer stopReleasing()
	n.shutdown = shutdown{n: n, ctx: releasing}

	var g errgroup.Group
	essential := func(run func() error) { // the node stops when any essential task returns
		g.Go(func() error {
			defer stop()
			return run()
		})
	}
	if n.sockets.peer != nil {
		essential(func() error { return ignoreStopped(peer.Serve(n.sockets.peer)) })
	}
	stopClients := n.serveClients(serving, &g, clientHealth, stop)
	stopHealth := n.publishHealth(serving, clientHealth) // outlives g, to report a shutdown that hangs
	for _, l := range n.loops(serving, following) {
		g.Go(func() error {
			pprof.Do(l.phase, pprof.Labels("loop", l.name), l.run)
			return nil
		})
	}
	if n.members != nil {
		essential(func() error { return n.members.AwaitRemoval(serving) })
	}
	unlinked := make(chan struct{})
	essential(func() error { return n.awaitUnlinked(serving, unlinked) })
	rolesEnded := make(chan struct{})
	essential(func() error {
		defer close(rolesEnded)
		return n.runRoles(serving, following)
	})

	select {
	case <-serving.Done():
	case <-n.failedCh:
		stop()
	}
	g.Go(func() error {
		defer stopReleasing()
		select {
		case <-unlinked: // no restart can finish the upload, so only the caller may give it up
			n.shutdown.awaitCaller(ctx)
		default:
		}
		n.shutdown.awaitTimeout()
		return nil
	})
	diskNeeded := n.shutdown.run(stopClients, peer, func() { stopFollowing(); <-rolesEnded; <-n.loader.preloaded })
	n.api.Wait()
	stopReleasing()
	err := g.Wait()
	stopHealth()

	if diskNeeded != nil && errors.Is(err, disklog.ErrUnlinked) {
		err = fmt.Errorf("%w; writes that only this node had may be lost: %v", err, diskNeeded)
	}
	// Callers treat nil and ErrRemoved as a clean stop, so replace both if the disk is still needed.
	if diskNeeded != nil && !givesUpCopy(n.fatal()) && (err == nil || errors.Is(err, ErrRemoved)) {
		err = diskNeeded
	}
	if f := n.fatal(); f != nil && !errors.Is(err, f) { // runRoles may already have returned the fatal error
		err = errors.Join(err, f)
	}
	return n.closeStore(err, diskNeeded)
}

// loop is a background task of a node. It handles its own errors, or passes them to Node.fail.
type loop struct {
	name  string          // labels the task's goroutines in profiles
	phase context.Context // the task must return when this context ends, and may return earlier
	run   func(context.Context)
}

// loops lists the node's background tasks. DESIGN.md describes each of them.
func (n *Node) loops(serving, following context.Context) []loop {
	return []loop{
		{"health", serving, n.health.Probe},
		{"scrub-disk", serving, n.mvcc.Scrub},
		{"resync", serving, n.healer.Run},
		{"registration", serving, n.registrar.Run},
		{"find-primary", serving, n.findPrimary},
		{"check-bucket", serving, n.witness.Watch},
		{"scrub-bucket", serving, func(ctx context.Context) { n.repairer.run(ctx, n.o.Handoff) }},
		{"preload", serving, n.loader.loadAhead},
		{"usage", serving, n.usage.Run},
		{"expire-values", serving, n.mvcc.ExpireValues},
		{"save-committed", following, n.mvcc.NoteCommitted},
		{"save-bucket-state", following, n.witness.KeepSaved},
	}
}

// awaitUse blocks until the node should accept clients. A node that is catching up could only make clients wait, so
// they are better served by other nodes. A node that finds no Primary does accept clients, in order to tell them that
// there is no Primary.
func (n *Node) awaitUse(ctx context.Context) {
	for busy := time.Now(); time.Since(busy) < primaryDiscoveryTimeout; {
		leader, changed := n.state.leader()
		if leader != nil {
			return
		}
		if n.loader.loading.Load() {
			busy = time.Now()
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(primaryDiscoveryTimeout / 10): // n.loader.loading has no change notification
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
	s := grpc.NewServer(append(peer.ServerOptions(), n.o.Network.PeerServer...)...)
	pb.RegisterPeerServer(s, n.peers)
	pb.RegisterUsageServer(s, n.usage)
	if n.o.Network.PeerServices != nil {
		n.o.Network.PeerServices(s, n.api)
	}
	return s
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

// Deregister marks the node as gone, so that a successor neither lists it nor waits for it. Call it only after Run has
// returned nil. If it fails, the next elector deregisters the node after its timeout.
func (n *Node) Deregister(ctx context.Context) {
	if n.o.Network.Sleeps || n.o.Stop.Timeout <= 0 { // stay registered if the node only sleeps, or has not given up its vote
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	n.registrar.Deregister(ctx)
}
