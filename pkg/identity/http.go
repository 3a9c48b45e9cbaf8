package identity

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
)

// Limits for HTTP on a gRPC port. The first two apply to a connection only until its first authorized request.
const (
	httpConnections = 64               // concurrent connections
	httpLifetime    = 30 * time.Second // a connection's total lifetime
	httpIdle        = 2 * time.Minute  // idle time between requests; longer than clients' own idle timeouts
	httpDrain       = 5 * time.Second  // time for requests to finish when the server stops
	httpHeaderBytes = 16 << 10
)

var (
	errHTTPFull    = fmt.Errorf("identity: %d HTTP connections are already open", httpConnections)
	errHTTPStopped = errors.New("identity: HTTP isn't served any more")
)

// HTTP serves the non-gRPC traffic on a gRPC server's port: connections that don't negotiate HTTP/2 through ALPN, and
// HTTP/2 connections whose first request isn't gRPC. etcd serves both on one port, and some clients depend on that.
// gRPC connections bypass net/http, which would slow down their streams.
type HTTP struct {
	decider decider
	refused *refusals

	conns chan net.Conn // has capacity for one connection per slot, so that a handshake never blocks
	slots chan struct{} // nil on a client listener, which admits every connection and applies no limits
	drain time.Duration // httpDrain, except in tests

	stop    sync.Once
	stopped chan struct{}
	busy    sync.RWMutex // read-locked by each request
}

// SharedPort sets up a port to serve HTTP alongside gRPC, with the same certificates. Pass the returned option after
// those from ServerOptions, whose credentials it replaces, and call Serve on the returned HTTP. In the policy, an HTTP
// request's method is "/http/" followed by the first segment of its path.
func (s *Source) SharedPort(ciphers Ciphers, port Port, p Policy, log hclog.Logger, m *Metrics) (grpc.ServerOption, *HTTP, error) {
	auth, err := NewAuthorizer(s.Identity().ClusterID, p, log, m)
	if err != nil {
		return nil, nil, err
	}
	h := &HTTP{
		decider: auth, refused: auth.refused, drain: httpDrain, stopped: make(chan struct{}),
		conns: make(chan net.Conn, httpConnections), slots: make(chan struct{}, httpConnections),
	}
	shared := &sharedCredentials{
		TransportCredentials: s.ServerCredentials(port), http: h, refused: newRefusals(s.log, s.metrics),
		tls: s.serverTLS(port, sharedProtocols), source: s,
	}
	unrestricted := shared.tls.GetConfigForClient
	shared.tls.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		noteHello(hello)
		config, err := unrestricted(hello)
		if err == nil {
			ciphers.restrict(config)
		}
		return config, err
	}
	return grpc.Creds(shared), h, nil
}

// Serve passes authorized requests to handler until ctx is done, and then gives requests in flight a short time to
// finish. It returns only after all calls to handler have returned.
func (h *HTTP) Serve(ctx context.Context, handler http.Handler) error {
	requests, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	srv := &http.Server{
		Handler: h.admitted(handler), ReadHeaderTimeout: httpLifetime, IdleTimeout: httpIdle, MaxHeaderBytes: httpHeaderBytes,
		Protocols:   new(http.Protocols),
		HTTP2:       &http.HTTP2Config{MaxReceiveBufferPerStream: StreamWindow, MaxReceiveBufferPerConnection: ConnectionWindow},
		BaseContext: func(net.Listener) context.Context { return requests },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(context.WithValue(ctx, connKey{}, c), tlsStateKey{}, c.(*httpConn).state)
		},
		ErrorLog: h.refused.log.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
	}
	srv.Protocols.SetHTTP1(true)
	srv.Protocols.SetUnencryptedHTTP2(true) // TLS is terminated before net/http sees the connection
	drained := make(chan struct{})
	defer context.AfterFunc(ctx, func() {
		defer close(drained)
		drainCtx, cancel := context.WithTimeout(requests, h.drain)
		defer cancel()
		_ = srv.Shutdown(drainCtx) // unfinished requests are cancelled below
		end()
		srv.Close()
	})()
	err := srv.Serve(h)
	if ctx.Err() != nil {
		<-drained
	}
	h.drop()
	h.busy.Lock() // wait for running requests; later ones see h.stopped
	defer h.busy.Unlock()
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

type (
	tlsStateKey struct{}
	connKey     struct{}
)

// ConnOf returns the connection of a request that HTTP.Serve has passed to its handler, and otherwise nil.
func ConnOf(r *http.Request) net.Conn {
	c, _ := r.Context().Value(connKey{}).(net.Conn)
	return c
}

// admitted authorizes each HTTP request in the same way as the gRPC interceptors.
func (h *HTTP) admitted(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
			refuseMixed(w)
			return
		}
		state, _ := r.Context().Value(tlsStateKey{}).(tls.ConnectionState)
		first, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		method := "/http/" + first
		id, err := h.decider.decideTLS(state, method)
		if err != nil {
			h.refused.report("server", err, "method", method, "peer", r.RemoteAddr)
			http.Error(w, fmt.Sprintf("netsy: %s: %v", r.URL.Path, err), http.StatusForbidden)
			return
		}
		h.busy.RLock()
		defer h.busy.RUnlock()
		select {
		case <-h.stopped:
			http.Error(w, "stopping", http.StatusServiceUnavailable) // only HTTP/2 clients can still receive this
			return
		default:
		}
		if c, ok := r.Context().Value(connKey{}).(*httpConn); ok {
			c.admit()
		}
		r = r.WithContext(context.WithValue(r.Context(), contextKey{}, id))
		if state.HandshakeComplete {
			r.TLS = &state
		}
		next.ServeHTTP(w, r)
	})
}

// refuseMixed answers a gRPC call on a connection that began with another request. To serve both
// orders, every connection would have to pass through net/http, or have all its frames inspected.
func refuseMixed(w http.ResponseWriter) {
	w.Header().Set("Connection", "close") // net/http sends GOAWAY, so a retry gets a new connection
	w.Header().Set("Content-Type", "application/grpc")
	w.Header().Set("Grpc-Status", strconv.Itoa(int(codes.Unavailable)))
	w.Header().Set("Grpc-Message", "netsy: gRPC and HTTP requests can't share a connection: "+
		"give them separate backends in the proxy (docs/secure/clients.md#proxies)")
}

// give transfers ownership of a connection to the HTTP server.
func (h *HTTP) give(c net.Conn, state tls.ConnectionState) error {
	if h.slots == nil {
		select {
		case h.conns <- &httpConn{Conn: c, state: state}:
			return nil
		case <-h.stopped:
			return errHTTPStopped
		}
	}
	select {
	case <-h.stopped:
		return errHTTPStopped
	default:
	}
	select {
	case h.slots <- struct{}{}:
	default:
		return errHTTPFull
	}
	hc := &httpConn{Conn: c, state: state, done: func() { <-h.slots }}
	// Use a timer rather than a deadline, because gRPC clears the connection's deadline at some point after this.
	hc.mu.Lock()
	hc.limit = time.AfterFunc(httpLifetime, func() { hc.Close() })
	hc.mu.Unlock()
	h.conns <- hc // never blocks, because we hold a slot
	select {
	case <-h.stopped:
		h.drop() // Serve may have exited without accepting hc
	default:
	}
	return nil
}

// drop closes the connections that were never accepted.
func (h *HTTP) drop() {
	for {
		select {
		case c := <-h.conns:
			c.Close()
		default:
			return
		}
	}
}

// Accept, Close and Addr implement net.Listener, for use by Serve.
func (h *HTTP) Accept() (net.Conn, error) {
	select {
	case c := <-h.conns:
		return c, nil
	case <-h.stopped:
		return nil, net.ErrClosed
	}
}

func (h *HTTP) Close() error {
	h.stop.Do(func() { close(h.stopped) })
	return nil
}

func (h *HTTP) Addr() net.Addr { return httpAddr{} }

type httpAddr struct{}

func (httpAddr) Network() string { return "tcp" }
func (httpAddr) String() string  { return "the gRPC server's" }

// httpConn is a connection that closes itself and releases its slot after httpLifetime, unless it is admitted first.
type httpConn struct {
	net.Conn
	state tls.ConnectionState

	mu    sync.Mutex
	limit *time.Timer
	done  func()
}

func (c *httpConn) Close() error {
	c.admit()
	return c.Conn.Close()
}

// admit exempts the connection from the limits on lifetime and number of connections. An authorized client could do the
// same work over gRPC, which has no such limits.
func (c *httpConn) admit() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done != nil {
		c.limit.Stop()
		c.done()
		c.done = nil
	}
}

// A decider identifies the caller on a connection, or rejects it. It is an *Authorizer or a *Listener.
type decider interface {
	decideTLS(state tls.ConnectionState, method string) (Identity, error)
}
