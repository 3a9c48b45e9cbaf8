package identity

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc"
)

// Bounds of HTTP on a gRPC port. The first two end with the first request that is admitted.
const (
	httpConnections = 64               // open at once
	httpLifetime    = 30 * time.Second // of a connection
	httpIdle        = 2 * time.Minute  // between requests: longer than clients keep a connection for
	httpDrain       = 5 * time.Second  // for requests to be answered when the server stops
	httpHeaderBytes = 16 << 10
)

var (
	errHTTPFull    = fmt.Errorf("identity: %d HTTP connections are open already", httpConnections)
	errHTTPStopped = errors.New("identity: HTTP isn't served any more")
)

// HTTP is what isn't gRPC on a gRPC server's port: the connections of clients that, in
// the TLS handshake (ALPN), don't ask for HTTP/2, and HTTP/2 requests that aren't gRPC's (http2Conn).
// etcd has both on one port, and so some clients expect. gRPC's own connections are not served by
// net/http, which would slow its streams down.
type HTTP struct {
	decider decider
	refused *refusals

	conns chan net.Conn // with room for each slot, so that a handshake never waits
	slots chan struct{} // nil on a client listener, where every connection is admitted and so has no bounds
	drain time.Duration // httpDrain, but for tests

	stop    sync.Once
	stopped chan struct{}
	busy    sync.RWMutex // read-locked by each request
}

// SharedPort is for a port on which HTTP/1.1 is served beside gRPC, once Serve is called,
// by the same certificates: the option goes behind those of ServerOptions and replaces
// their credentials. The policy knows an HTTP request as "/http/" and the first part of its path.
func (s *Source) SharedPort(port Port, p Policy, log hclog.Logger, m *Metrics) (grpc.ServerOption, *HTTP, error) {
	return s.SharedPortWith(Ciphers{}, port, p, log, m)
}

// SharedPortWith is SharedPort for a port that allows only the given versions and cipher suites of TLS.
func (s *Source) SharedPortWith(ciphers Ciphers, port Port, p Policy, log hclog.Logger, m *Metrics) (grpc.ServerOption, *HTTP, error) {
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
		config, err := unrestricted(hello)
		if err == nil {
			ciphers.restrict(config)
		}
		return config, err
	}
	return grpc.Creds(shared), h, nil
}

// Serve answers the admitted requests by handler until ctx ends, and a moment longer those it has. Nothing of handler
// runs any more when it returns.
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
	srv.Protocols.SetUnencryptedHTTP2(true) // as net/http sees it: TLS ends before
	drained := make(chan struct{})
	defer context.AfterFunc(ctx, func() {
		defer close(drained)
		drainCtx, cancel := context.WithTimeout(requests, h.drain)
		defer cancel()
		_ = srv.Shutdown(drainCtx) // whoever isn't done is cut off
		end()
		srv.Close()
	})()
	err := srv.Serve(h)
	if ctx.Err() != nil {
		<-drained
	}
	h.drop()
	h.busy.Lock() // the last request is done, and others find that this has stopped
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

// admitted decides about each request as the interceptors do about calls.
func (h *HTTP) admitted(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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
			http.Error(w, "stopping", http.StatusServiceUnavailable) // read by nobody but HTTP/2's clients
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

// give hands a connection over, which then is not the caller's any more.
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
	// gRPC takes its own deadline off the connection after this, at some time: a timer
	// can't be lost so.
	hc.mu.Lock()
	hc.limit = time.AfterFunc(httpLifetime, func() { hc.Close() })
	hc.mu.Unlock()
	h.conns <- hc // there is room: a slot for each
	select {
	case <-h.stopped:
		h.drop() // nobody may have seen it
	default:
	}
	return nil
}

// drop closes what nobody accepted.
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

// Accept, Close and Addr make HTTP a listener, for Serve.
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

// httpConn is a connection that ends by itself after a while, and gives its slot back, unless it is admitted.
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

// admit lifts the bounds: the client may do by gRPC what it does here, and has none there.
func (c *httpConn) admit() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done != nil {
		c.limit.Stop()
		c.done()
		c.done = nil
	}
}

// A decider says who calls on a connection, or why the caller is refused. It is an *Authorizer or a *Listener.
type decider interface {
	decideTLS(state tls.ConnectionState, method string) (Identity, error)
}
