package s3

import (
	"context"
	"net"
	"net/http"
)

// Close closes the store's connections. The store can't be used afterwards.
func (s *Store) Close() error {
	s.connections.close()
	return nil
}

// connections tracks a store's connections so that Close can close them. The SDK doesn't expose the transport that
// holds them.
type connections struct {
	open  context.Context
	close context.CancelFunc
}

func newConnections() (c connections) {
	c.open, c.close = context.WithCancel(context.Background())
	return c
}

func (c connections) track(t *http.Transport) {
	dial := t.DialContext
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &trackedConn{conn, context.AfterFunc(c.open, func() { _ = conn.Close() })}, nil
	}
}

type trackedConn struct {
	net.Conn
	forget func() bool
}

func (c *trackedConn) Close() error {
	c.forget()
	return c.Conn.Close()
}
