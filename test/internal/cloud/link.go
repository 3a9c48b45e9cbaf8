package cloud

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Link is the network between a [Front] and its clients.
type Link struct {
	net.Listener
	uploaded, rate, largest atomic.Int64

	mu    sync.Mutex
	conns map[*conn]bool
	free  time.Time // when the limited link will have carried all that it has taken
}

func newLink(l net.Listener) *Link { return &Link{Listener: l, conns: map[*conn]bool{}} }

// Limit makes all uploads share the given bytes a second, until restore is called.
func (l *Link) Limit(rate int) (restore func()) {
	l.rate.Store(int64(rate))
	return func() { l.rate.Store(0) }
}

// DropLarge silences each connection on which a request exceeds size bytes, as a wrong MTU does.
func (l *Link) DropLarge(size int) (restore func()) {
	l.largest.Store(int64(size))
	return func() { l.largest.Store(0) }
}

// DropConnections silences the open connections, as a NAT gateway does that has forgotten them.
func (l *Link) DropConnections() { l.each(func(c *conn) { c.dead.Store(true) }) }

// Uploaded returns the bytes that clients have sent so far.
func (l *Link) Uploaded() int64 { return l.uploaded.Load() }

func (l *Link) closeConnections() { l.each(func(c *conn) { _ = c.Conn.Close() }) }

func (l *Link) each(f func(*conn)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.conns {
		f(c)
	}
}

// Accept implements net.Listener.
func (l *Link) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	// A larger buffer would acknowledge a whole upload, however slow the link.
	_ = accepted.(*net.TCPConn).SetReadBuffer(64 << 10)
	c := &conn{Conn: accepted, link: l}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[c] = true
	return c, nil
}

// carry waits for as long as n bytes need on the link.
func (l *Link) carry(n int) {
	l.uploaded.Add(int64(n))
	rate := l.rate.Load()
	if rate == 0 {
		return
	}
	l.mu.Lock()
	wait := max(time.Until(l.free), 0) + time.Duration(n)*time.Second/time.Duration(rate)
	l.free = time.Now().Add(wait)
	l.mu.Unlock()
	time.Sleep(wait)
}

type conn struct {
	net.Conn
	link    *Link
	request atomic.Int64 // the bytes received since the last answer
	dead    atomic.Bool
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if size, largest := c.request.Add(int64(n)), c.link.largest.Load(); largest > 0 && size > largest {
		c.dead.Store(true)
	}
	if c.dead.Load() {
		if _, err = io.Copy(io.Discard, c.Conn); err == nil {
			err = io.EOF
		}
		return 0, err
	}
	c.link.carry(n)
	return n, err
}

func (c *conn) Write(p []byte) (int, error) {
	if c.request.Store(0); c.dead.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *conn) Close() error {
	c.link.mu.Lock()
	defer c.link.mu.Unlock()
	delete(c.link.conns, c)
	return c.Conn.Close()
}
