package identity

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// http2Conn is an HTTP/2 connection that is initially served by gRPC. gRPC responds with 415 to other clients, such as
// curl, so http2Conn inspects the first request and hands the connection to net/http if it isn't gRPC. Later requests
// aren't inspected.
type http2Conn struct {
	net.Conn
	state tls.ConnectionState
	http  *HTTP

	// These fields are used only by the reading goroutine.
	in     *bufio.Reader // nil once inspection is over and the buffer is drained
	pass   int           // bytes that gRPC may read before the next frame begins
	repeat bool          // whether those bytes must also be saved in c.before
	before []byte        // bytes to replay to net/http
	seen   bool          // inspection is over, normally because the first request has arrived

	taken atomic.Bool // net/http owns the connection, so gRPC's Write and Close are ignored
	mu    sync.Mutex  // serializes writes
	acked bool        // gRPC has acknowledged the client's settings
}

// Flow control windows on a shared port, which limit how much unread data a client may send. The gRPC server advertises
// them, so net/http must use the same values.
const (
	StreamWindow     = 2 << 20
	ConnectionWindow = 4<<20 - 1 // the maximum that net/http supports
)

const (
	frameHeader = 9
	// maxRequestFrame is HTTP/2's default maximum frame size, including the header. The connection stays with gRPC if
	// the first request, or the frames before it, exceed this size.
	maxRequestFrame = frameHeader + 16<<10
)

func newHTTP2Conn(c net.Conn, state tls.ConnectionState, h *HTTP) *http2Conn {
	return &http2Conn{Conn: c, state: state, http: h, in: bufio.NewReaderSize(c, maxRequestFrame), pass: len(http2.ClientPreface), repeat: true}
}

// Read passes data to gRPC one frame at a time until the first request arrives. If that is a gRPC request, Read passes
// all further data through without inspecting it.
func (c *http2Conn) Read(p []byte) (int, error) {
	if c.in == nil {
		return c.Conn.Read(p)
	}
	if !c.seen && c.pass == 0 {
		if err := c.inspectFrame(); err != nil {
			return 0, err
		}
	}
	if c.seen {
		c.before = nil
		if c.in.Buffered() > 0 {
			return c.in.Read(p)
		}
		c.in = nil
		return c.Conn.Read(p)
	}
	n, err := c.in.Read(p[:min(len(p), c.pass)])
	c.pass -= n
	if c.repeat {
		c.before = append(c.before, p[:n]...)
	}
	return n, err
}

// inspectFrame peeks at the next frame. It returns io.EOF if it handed the connection to net/http.
func (c *http2Conn) inspectFrame() error {
	h, err := c.in.Peek(frameHeader)
	if err != nil {
		return err
	}
	size := frameHeader + int(h[0])<<16 + int(h[1])<<8 + int(h[2])
	if kind := http2.FrameType(h[3]); kind != http2.FrameHeaders {
		c.pass, c.repeat = size, kind != http2.FramePing // pings aren't replayed, because gRPC answers them
		c.seen = c.repeat && len(c.before)+size > maxRequestFrame
		return nil
	}
	c.seen = true
	if size > maxRequestFrame {
		return nil
	}
	frame, err := c.in.Peek(size)
	if err != nil {
		return err
	}
	fr := http2.NewFramer(nil, bytes.NewReader(frame))
	fr.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	f, err := fr.ReadFrame()
	req, ok := f.(*http2.MetaHeadersFrame)
	if err != nil || !ok || isGRPC(req) {
		return nil // gRPC handles the request, or reports that it is malformed
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	taken := &takenConn{Conn: c.Conn, in: io.MultiReader(bytes.NewReader(c.before), c.in), greeting: true, acked: c.acked}
	if err := c.http.give(taken, c.state); err != nil {
		return err
	}
	c.taken.Store(true)
	return io.EOF
}

func isGRPC(f *http2.MetaHeadersFrame) bool {
	for _, h := range f.RegularFields() {
		if h.Name == "content-type" {
			return strings.HasPrefix(h.Value, "application/grpc")
		}
	}
	return false
}

func (c *http2Conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.taken.Load() {
		return len(p), nil
	}
	if !c.acked { // gRPC sends its SETTINGS ack early, in a write that consists of whole frames
		_, c.acked = greeting(p)
	}
	return c.Conn.Write(p)
}

// Close doesn't take mu, because it must be able to interrupt a blocked Write.
func (c *http2Conn) Close() error {
	if c.taken.Load() {
		return nil
	}
	return c.Conn.Close()
}

// takenConn presents a connection to net/http as if it were new. It suppresses net/http's initial frames, because the
// client has already received gRPC's.
type takenConn struct {
	net.Conn
	in       io.Reader
	greeting bool // net/http hasn't finished writing its initial frames
	acked    bool // gRPC has acknowledged the client's settings
}

func (c *takenConn) Read(p []byte) (int, error) { return c.in.Read(p) }

func (c *takenConn) Write(p []byte) (int, error) {
	rest := p
	if c.greeting {
		n, ended := greeting(p)
		rest = p[n:]
		if ended {
			c.greeting = false
			if !c.acked {
				rest = p[n-frameHeader:]
			}
		}
	}
	n, err := c.Conn.Write(rest)
	return len(p) - len(rest) + n, err
}

// greeting returns the length of a server's initial SETTINGS and WINDOW_UPDATE frames at the start of p. It also
// reports whether they include the last such frame, which acknowledges the client's settings.
func greeting(p []byte) (n int, ended bool) {
	for len(p)-n >= frameHeader {
		f := p[n:]
		kind, ack := http2.FrameType(f[3]), http2.Flags(f[4]).Has(http2.FlagSettingsAck)
		if kind != http2.FrameSettings && kind != http2.FrameWindowUpdate {
			break
		}
		n += frameHeader + int(f[0])<<16 + int(f[1])<<8 + int(f[2])
		if kind == http2.FrameSettings && ack {
			return n, true
		}
	}
	return n, false
}
