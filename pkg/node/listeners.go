package node

import (
	"context"
	"net"
	"net/http"
	"sync"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/netsy-io/netsy/pkg/identity"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/etcdapi/lockpb"
)

// Listeners configures a node's client listeners, which it has in addition to its client port. They apply etcd's access
// rules.
type Listeners struct {
	// Open opens the listeners. It is called right after Network.Listen, and Run closes them.
	Open func() ([]Listener, error)
	// Advertise holds this node's URLs in the member list, as seen by callers on client listeners.
	Advertise []string
	// PlainText tells netsyctl status that a listener accepts unencrypted connections from other machines.
	PlainText bool
	HTTP      etcdapi.ListenerOptions
}

// Listener is one client listener. The values of its fields Server and ServeHTTP come from identity.Listener.
type Listener struct {
	net.Listener
	Server    []grpc.ServerOption
	ServeHTTP func(ctx context.Context, h http.Handler) error

	MaxConnections int                   // 0 means no limit
	TLS            *identity.ListenerTLS // the TLS configuration of Server, or nil
}

// clientServer serves one socket of etcd's clients: the client port, or a client listener.
type clientServer struct {
	Listener // has no socket if the node is embedded, and no ServeHTTP if it serves only gRPC
	grpc     *grpc.Server
	handler  http.Handler
}

func (n *Node) clientServers(hs *health.Server) []clientServer {
	server := func(l Listener) clientServer {
		s := grpc.NewServer(append(append(n.o.API.Limits.GRPCOptions(), n.api.CountBytes()), l.Server...)...)
		n.api.Register(s)
		healthpb.RegisterHealthServer(s, hs)
		lockpb.RegisterReflection(s)
		return clientServer{Listener: l, grpc: s}
	}
	port := server(Listener{Listener: n.sockets.client, Server: n.o.Network.ClientServer, ServeHTTP: n.o.Network.ClientHTTP})
	port.handler = n.o.Network.Listeners.HTTP.Guard(n.api.HTTP(port.grpc))
	all := []clientServer{port}
	for _, l := range n.sockets.listeners {
		s := server(l)
		s.handler = n.api.ListenerHTTP(s.grpc, etcdapi.MetricsHandler(n.o.Metrics), n.o.Network.Listeners.HTTP)
		all = append(all, s)
	}
	return all
}

// serveClients starts all client servers in the group g, and runs the given callback when one of the servers exits. It
// returns a function that stops the servers.
func (n *Node) serveClients(ctx context.Context, g *errgroup.Group, hs *health.Server, failed func()) (stopClients func()) {
	web, endWeb := context.WithCancel(context.Background())
	servers := n.clientServers(hs)
	var answering sync.WaitGroup
	for _, s := range servers {
		if s.Listener.Listener != nil {
			g.Go(func() error {
				defer failed()
				n.awaitUse(ctx)
				return ignoreStopped(s.grpc.Serve(n.activity.clients.Track(s.Listener.Listener, s.MaxConnections, n.log)))
			})
		}
		if s.ServeHTTP != nil {
			answering.Add(1)
			g.Go(func() error {
				defer answering.Done()
				defer failed()
				return s.ServeHTTP(web, s.handler)
			})
		}
	}
	return func() {
		endWeb()
		answering.Wait() // gRPC's server can't wait for the calls that came by HTTP
		var stopping sync.WaitGroup
		for _, s := range servers {
			stopping.Go(func() { stopGracefully(s.grpc) })
		}
		stopping.Wait()
	}
}

// clientURLs returns m's URLs for the kind of socket that the caller is using. Clients replace their endpoints with
// these, so this node's own URLs are always included, even if the elector's version predates client listeners.
func (o *Options) clientURLs(ctx context.Context, m *pb.Member) []string {
	switch {
	case !identity.IsGuest(ctx):
		return m.ClientUrls
	case m.NodeId == o.NodeID:
		return o.Network.Listeners.Advertise
	}
	return m.ListenerUrls
}
