package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/net/netutil"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

// Client listeners and metrics listeners behave like etcd's. See docs/secure/clients.md#listeners.

// listenerSet opens a node's client listeners and metrics listeners.
type listenerSet struct {
	config       *config.Listeners
	log          hclog.Logger
	handshakes   *identity.Metrics
	measureCalls []grpc.ServerOption
	tls          *identity.ListenerTLS // nil unless one of the listeners uses TLS
}

// newListenerSet loads the listeners' certificate files, if any listener uses TLS.
func newListenerSet(c *config.Listeners, log hclog.Logger, handshakes *identity.Metrics, measureCalls []grpc.ServerOption) (_ *listenerSet, err error) {
	set := &listenerSet{config: c, log: log, handshakes: handshakes, measureCalls: measureCalls}
	if o, ok := c.TLS(); ok {
		o.Logger, o.Metrics = log.Named("identity"), handshakes
		set.tls, err = identity.OpenListenerTLS(o)
	}
	return set, err
}

// checkDefaultListener returns an error if the default listener would refuse every client, while the node looks ready.
func checkDefaultListener(c *config.Listeners) error {
	if !c.IsDefault {
		return nil
	}
	if err := identity.CheckOwnAccount(); err != nil {
		return &Misconfigured{fmt.Errorf("%w: to serve every account on this machine, start the node with --%s %s",
			err, config.ListenClientFlag, c.ClientURLs)}
	}
	return nil
}

// clientListeners describes the client listeners to the node.
func (set *listenerSet) clientListeners() node.Listeners {
	l := set.config
	return node.Listeners{
		Open: set.openClientListeners, Advertise: config.List(l.AdvertiseURLs), PlainText: len(l.Exposed()) > 0,
		HTTP: etcdapi.ListenerOptions{NoGateway: l.Gateway == "false", Origins: config.List(l.CORS), Hosts: config.List(l.HostWhitelist)},
	}
}

func (set *listenerSet) openClientListeners() ([]node.Listener, error) {
	endpoints := set.endpoints(config.ListenClientFlag, config.ListenHTTPFlag)
	sockets, err := listenAt(endpoints)
	if err != nil {
		return nil, err
	}
	var listeners []node.Listener
	for i, e := range endpoints {
		l := set.listener(e)
		if e.Flag == config.ListenHTTPFlag {
			l.NoGRPC = "this listener serves HTTP only: use an address of --" + config.ListenClientFlag
		} else if len(set.endpoints(config.ListenHTTPFlag)) > 0 {
			l.NoHTTP = "this listener serves gRPC only: use an address of --" + config.ListenHTTPFlag
		}
		opts, web := l.Server()
		listeners = append(listeners, node.Listener{
			Listener: sockets[i], MaxConnections: connectionsEach(openFileLimit(), len(endpoints)),
			Server: slices.Concat(set.measureCalls, opts), ServeHTTP: web.Serve, TLS: l.TLS,
		})
	}
	return listeners, nil
}

// endpoints returns the endpoints that the given flags configure.
func (set *listenerSet) endpoints(flags ...string) []config.Endpoint {
	return slices.DeleteFunc(set.config.Endpoints(), func(e config.Endpoint) bool { return !slices.Contains(flags, e.Flag) })
}

// listener logs that an endpoint is open, and returns its configuration.
func (set *listenerSet) listener(e config.Endpoint) *identity.Listener {
	set.log.Info("listening", "event", logevent.ListenerOpen, "setting", e.Variable(), "address", e.Address, "plain", e.Plain, "tls", e.TLS)
	l := &identity.Listener{Plain: e.Plain, BothSchemes: set.config.AdvertisesBothSchemes(), Logger: set.log, Metrics: set.handshakes}
	l.OwnAccount = e.Flag == config.ListenClientFlag && set.config.IsDefault
	if e.TLS {
		l.TLS = set.tls
	}
	return l
}

// reservedFDs is the number of file descriptors that client connections must leave for the node itself.
const reservedFDs = 2048

// connectionsEach returns the connection limit of each client listener. A listener may be open to anyone, and its
// clients must not use up the file descriptors that the node needs for its disk, its peers and the bucket.
func connectionsEach(files, listeners int) int {
	return max(1, (files-min(reservedFDs, files/2))/listeners)
}

func openFileLimit() int {
	limit := unix.Rlimit{Cur: 1024}
	_ = unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) // it fails only for an unknown resource
	return int(min(limit.Cur, 1<<20))
}

// metricsListeners answer throughout startup, for the same reason as healthPort.
type metricsListeners struct {
	metrics http.Handler
	handler atomic.Pointer[http.Handler]
	close   func() error
}

// openMetricsListeners opens the metrics listeners. They report that the node is starting until metricsListeners.use is
// called.
func (set *listenerSet) openMetricsListeners(metrics *prometheus.Registry, startingReason func() string) (*metricsListeners, error) {
	endpoints := set.endpoints(config.ListenMetricsFlag)
	sockets, err := listenAt(endpoints)
	if err != nil {
		return nil, err
	}
	m := &metricsListeners{metrics: etcdapi.MetricsHandler(metrics)}
	starting := etcdapi.StartingProbes(m.metrics, startingReason)
	m.handler.Store(&starting)

	var g errgroup.Group
	ctx, stop := context.WithCancel(context.Background())
	m.close = func() error {
		stop()
		return g.Wait()
	}
	for i, e := range endpoints {
		l := set.listener(e)
		l.NoGRPC = "this listener serves metrics and probes only: use an address of --" + config.ListenClientFlag
		opts, web := l.Server()
		// This server has no services. It accepts the connections, and points gRPC clients to the right address.
		s := grpc.NewServer(slices.Concat(etcdapi.GRPCOptions(), opts, []grpc.ServerOption{grpc.UnknownServiceHandler(noService)})...)
		g.Go(func() error {
			defer s.Stop()
			return web.Serve(ctx, m)
		})
		g.Go(func() error {
			if err := s.Serve(netutil.LimitListener(sockets[i], healthConnections)); !errors.Is(err, grpc.ErrServerStopped) {
				return err
			}
			return nil
		})
	}
	return m, nil
}

func noService(any, grpc.ServerStream) error { return nil }

// use lets a node's API answer the probes.
func (m *metricsListeners) use(api *etcdapi.Server) {
	h := api.Probes(m.metrics)
	m.handler.Store(&h)
}

func (m *metricsListeners) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	(*m.handler.Load()).ServeHTTP(w, r)
}

// listenAt opens all endpoints. If one fails, it closes the others.
func listenAt(endpoints []config.Endpoint) ([]net.Listener, error) {
	var sockets []net.Listener
	for _, e := range endpoints {
		l, err := listenAtOne(e)
		if err != nil {
			return nil, errors.Join(err, closeAll(sockets))
		}
		sockets = append(sockets, l)
	}
	return sockets, nil
}

func listenAtOne(e config.Endpoint) (net.Listener, error) {
	l, err := net.Listen(e.Network, e.Address)
	if e.Network == "unix" && errors.Is(err, syscall.EADDRINUSE) && isStaleSocket(e.Address) {
		if err = os.Remove(e.Address); err == nil {
			l, err = net.Listen(e.Network, e.Address)
		}
	}
	switch {
	case err == nil:
		return l, nil
	case e.Network != "unix":
		return nil, port{e.Variable(), e.Address}.explain(err)
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("%s: %s is another process's socket, or a file of another kind: stop that process, or choose another path",
			e.Variable(), e.Address)
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s: the directory of the socket %s doesn't exist: create it", e.Variable(), e.Address)
	}
	return nil, fmt.Errorf("%s: %w: choose a directory in which this user may create the socket", e.Variable(), err)
}

// isStaleSocket reports whether path is a socket that a killed process has left behind.
func isStaleSocket(path string) bool {
	if st, err := os.Lstat(path); err != nil || st.Mode().Type() != fs.ModeSocket {
		return false
	}
	conn, err := net.Dial("unix", path)
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}
