package peer

import (
	"context"
	"io"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"

	"github.com/netsy-io/netsy/pkg/base/dial"
	"github.com/netsy-io/netsy/pkg/base/progress"
	"github.com/netsy-io/netsy/pkg/identity"
)

const (
	// stepTimeout bounds TCP's handshake, and then TLS's. Each takes one round trip, and a new
	// attempt finds a machine that has come back sooner than TCP's backoff would.
	stepTimeout = 2 * time.Second
	// lookupTimeout bounds the first lookup of a name. It allows for two dead name servers.
	lookupTimeout = 12 * time.Second
	// lookupBeat is how often a running lookup counts as progress.
	lookupBeat = 200 * time.Millisecond
	// nearby is the round trip below which a measurement shows the CPU's load, not a distance.
	nearby = 100 * time.Millisecond
)

// Conn is a client of another process that knows how far away that process is.
//
// The steps of its first connection count as progress (see package progress) of the context that
// it was made for. So a timeout without progress needs to allow for only one round trip.
type Conn struct {
	*grpc.ClientConn
	address string
	// lookedUp means that the server reads the bucket to verify this client. Only the caller's own
	// timeout then bounds the wait for the server's first message.
	lookedUp bool

	mu        sync.Mutex
	watcher   context.Context // gets the reports; nil once the first connection is established
	steps     int64
	stepped   time.Time
	roundTrip time.Duration
	failure   error  // of the last handshake
	onFar     func() // called once, if the process is not nearby; may be nil
}

// Open returns a Conn, without waiting for the connection.
func Open(ctx context.Context, address string, creds credentials.TransportCredentials, opts ...grpc.DialOption) (*Conn, error) {
	c := &Conn{address: address, watcher: ctx}
	var err error
	c.ClientConn, err = identity.Dial(address, handshakes{creds, c}, append([]grpc.DialOption{
		grpc.WithContextDialer(c.dial),
		grpc.WithUnaryInterceptor(c.unary),
		grpc.WithStreamInterceptor(c.stream),
		grpc.WithConnectParams(grpc.ConnectParams{
			// Reconnect quickly to a restarted process. gRPC's default backoff grows to two minutes.
			Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: lookupTimeout + 2*stepTimeout,
		}),
	}, opts...)...)
	return c, err
}

// RoundTrip returns the round trip of a connection that a dialer has returned. It is 0 if the
// other process is nearby, or has not answered yet.
func RoundTrip(conn io.Closer) time.Duration {
	c, _ := conn.(*Conn)
	if c == nil {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.roundTrip < nearby {
		return 0
	}
	return c.roundTrip
}

// Advancing reports whether the connection has made a step towards being established lately.
func (c *Conn) Advancing() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.stepped) < stepTimeout
}

func (c *Conn) step() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.steps, c.stepped = c.steps+1, time.Now()
	if c.watcher != nil {
		progress.Report(c.watcher, c.steps)
	}
}

func (c *Conn) dial(ctx context.Context, address string) (net.Conn, error) {
	c.mu.Lock()
	c.stepped = time.Now()
	c.mu.Unlock()
	learned := dial.Default.Learn(address)
	for began := time.Now(); learned != nil && time.Since(began) < lookupTimeout; c.step() {
		select {
		case <-learned:
			learned = nil
		case <-time.After(lookupBeat):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return dial.Default.Dial(ctx, address)
}

// measured records the two round trips that follow TCP's handshake. The shorter one counts, because
// each includes the other side's work.
func (c *Conn) measured(first, second time.Duration) {
	c.mu.Lock()
	c.roundTrip, c.watcher = min(first, second), nil
	onFar := c.onFar
	c.onFar = nil
	if c.roundTrip < nearby {
		onFar = nil
	}
	c.mu.Unlock()
	if onFar != nil {
		onFar()
	}
}

// handshakes reports a client's handshakes to its Conn.
type handshakes struct {
	credentials.TransportCredentials
	conn *Conn
}

func (h handshakes) Clone() credentials.TransportCredentials {
	return handshakes{h.TransportCredentials.Clone(), h.conn}
}

func (h handshakes) ClientHandshake(
	ctx context.Context, authority string, raw net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	h.conn.step()
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var hello time.Duration
	raw = &awaited{raw, time.Now(), func(took time.Duration) { hello = took }}
	conn, info, err := h.TransportCredentials.ClientHandshake(ctx, authority, raw)
	h.conn.mu.Lock()
	h.conn.failure = err
	h.conn.mu.Unlock()
	if err != nil {
		return nil, nil, err
	}
	h.conn.step()
	// The server's first message follows its check of the client's certificate. A failure to set a
	// deadline means that the connection is closed, which Read reports.
	if !h.conn.lookedUp {
		_ = conn.SetReadDeadline(time.Now().Add(stepTimeout))
	}
	return &awaited{conn, time.Now(), func(took time.Duration) {
		_ = conn.SetReadDeadline(time.Time{})
		h.conn.step()
		h.conn.measured(hello, took)
	}}, info, nil
}

// awaited times the first bytes that arrive on a connection with a single reader.
type awaited struct {
	net.Conn
	since   time.Time
	arrived func(took time.Duration) // nil once it has been called
}

func (a *awaited) Read(p []byte) (int, error) {
	n, err := a.Conn.Read(p)
	if n > 0 && a.arrived != nil {
		a.arrived(time.Since(a.since))
		a.arrived = nil
	}
	return n, err
}
