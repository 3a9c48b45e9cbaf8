// Package transport is the HTTP transport for all object stores and their credentials. A request
// fails when it stops advancing, however long it has taken.
//
// It speaks only HTTP/1.1, which every store accepts. Each request then has a connection to itself:
// the connection's bytes are that request's progress, and a dead connection costs one request.
package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/base/dial"
)

const (
	// DefaultTimeout is how long a request may go without progress. It allows for three losses of
	// the same packet, or for one dead name server.
	DefaultTimeout = 10 * time.Second
	// maxConns bounds the connections to a store. A reader of the object log has up to 128 requests
	// in flight, and the renewal of a lock must not queue behind them.
	maxConns = 192
	// idleConn is how long an idle connection is kept. It is shorter than S3's idle timeout, because
	// a write on a connection that the server is closing has an unknown outcome.
	idleConn = 10 * time.Second
	// continueTimeout is how long a large upload waits for the server's consent before it proceeds.
	continueTimeout = time.Second
)

// Transport is an http.RoundTripper. Set its fields before the first request.
type Transport struct {
	// Timeout is how long a request may go without progress. The default is DefaultTimeout.
	Timeout time.Duration
	// CABundle is a PEM file that replaces the system's authorities. Changes to either take effect
	// while the process runs.
	CABundle string
	// Dial opens a connection. The default is dial.Default.
	Dial func(ctx context.Context, address string) (net.Conn, error)

	mu    sync.Mutex
	pool  *http.Transport
	roots roots
}

// RoundTrip sends a request to the store.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := abandoned(r.Context()); err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	return t.send(r, cmp.Or(t.Timeout, DefaultTimeout))
}

type repeatKey struct{}

// Repeat marks a request that is sent because an earlier one got no answer. It takes a new
// connection, since the idle ones may have died together with the earlier request's.
func Repeat(ctx context.Context) context.Context { return context.WithValue(ctx, repeatKey{}, true) }

type dateKey struct{}

// OnDate returns a context whose requests pass the time of each response, by the server's clock, to f. The functions of
// earlier calls for ctx get it too, so that a layer which wraps a store doesn't hide the time from its caller.
func OnDate(ctx context.Context, f func(time.Time)) context.Context {
	earlier, ok := ctx.Value(dateKey{}).(func(time.Time))
	if !ok {
		return context.WithValue(ctx, dateKey{}, f)
	}
	return context.WithValue(ctx, dateKey{}, func(date time.Time) {
		f(date)
		earlier(date)
	})
}

func (t *Transport) send(r *http.Request, timeout time.Duration) (*http.Response, error) {
	pool := t.poolFor(r)
	if r.Context().Value(repeatKey{}) != nil {
		pool.CloseIdleConnections()
	}
	w := watch(r, timeout)
	resp, err := pool.RoundTrip(r.WithContext(w.ctx))
	if err != nil {
		if w.suspect() {
			pool.CloseIdleConnections()
		}
		return nil, w.fail(err)
	}
	if f, ok := r.Context().Value(dateKey{}).(func(time.Time)); ok {
		if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
			f(date)
		}
	}
	resp.Body = w.answered(resp.Body)
	return resp, nil
}

// poolFor returns the connection pool, which it replaces if the authorities have changed.
func (t *Transport) poolFor(r *http.Request) *http.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()
	changed := r.URL.Scheme == "https" && t.roots.refresh(t.CABundle)
	if t.pool != nil && !changed {
		return t.pool
	}
	if t.pool != nil {
		t.pool.CloseIdleConnections()
	}
	t.pool = &http.Transport{
		Proxy:       http.ProxyFromEnvironment,
		DialContext: t.connect,
		// A dial outlives its request, to serve a later one. This bounds it.
		TLSHandshakeTimeout:   cmp.Or(t.Timeout, DefaultTimeout),
		TLSClientConfig:       &tls.Config{RootCAs: t.roots.pool},
		Protocols:             new(http.Protocols),
		MaxConnsPerHost:       maxConns,
		MaxIdleConnsPerHost:   maxConns,
		IdleConnTimeout:       idleConn,
		ExpectContinueTimeout: continueTimeout,
	}
	t.pool.Protocols.SetHTTP1(true)
	return t.pool
}

func (t *Transport) connect(ctx context.Context, _, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(t.Timeout, DefaultTimeout))
	defer cancel()
	connect := t.Dial
	if connect == nil {
		connect = dial.Default.Dial
	}
	c, err := connect(ctx, address)
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c}, nil
}

// CloseIdleConnections closes the connections that no request uses, and ends their dials.
func (t *Transport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pool != nil {
		t.pool.CloseIdleConnections()
	}
}
