// Package connection gives a gRPC handler access to its underlying connection, so that it can close it or detect that
// it was closed. gRPC supports neither, but it does expose the connection's local address, so this package embeds the
// connection in that address.
package connection

import (
	"context"
	"crypto/x509"
	"net"
	"sync/atomic"

	"google.golang.org/grpc/peer"
)

// A Conn is a server-side connection that a gRPC handler can retrieve with [Of].
type Conn struct {
	net.Conn
	open    context.Context
	closed  context.CancelFunc
	written atomic.Int64
}

// Wrap wraps c so that handlers can retrieve it with [Of]. A server's transport credentials must return the wrapped
// connection from their handshake.
func Wrap(c net.Conn) *Conn {
	open, closed := context.WithCancel(context.Background())
	return &Conn{Conn: c, open: open, closed: closed}
}

// Of returns the connection of the call that ctx belongs to, or nil if that connection was not wrapped.
func Of(ctx context.Context) *Conn {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	a, _ := p.LocalAddr.(addr)
	return a.conn
}

type addr struct {
	net.Addr
	conn *Conn
}

// LocalAddr returns the local address. The address also carries a reference to c, which [Of] extracts.
func (c *Conn) LocalAddr() net.Addr { return addr{c.Conn.LocalAddr(), c} }

func (c *Conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.written.Add(int64(n))
	return n, err
}

// Written returns the bytes that all calls have sent on the connection.
func (c *Conn) Written() int64 { return c.written.Load() }

// Close closes the connection, which ends all its calls.
func (c *Conn) Close() error {
	c.closed()
	return c.Conn.Close()
}

// AfterClose calls f once the connection is closed, as context.AfterFunc does for a context.
func (c *Conn) AfterClose(f func()) (stop func() bool) { return context.AfterFunc(c.open, f) }

// An Observer is an accepted connection that is told how its handshake ended.
type Observer interface {
	// HandshakeRefused gets a cause that doesn't identify the client.
	HandshakeRefused(cause string)
	// Authenticated gets the client's certificate and its issuers, without the root.
	Authenticated(chain []*x509.Certificate)
}
