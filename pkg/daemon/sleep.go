package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/server"
)

// A single node can stop while no client is connected. The service manager then listens on the client port, and starts
// the node on the next connection. See docs/install/small-clusters.md#sleep-when-idle.

// inheritedSocket returns the socket that the service manager passed to this process as described in sd_listen_fds(3),
// or nil if there is none.
func inheritedSocket() (*os.File, error) {
	if os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) {
		return nil, nil // any sockets are meant for another process
	}
	if n := os.Getenv("LISTEN_FDS"); n != "1" {
		return nil, fmt.Errorf("the service manager passed %s sockets, but a node takes only its client port: leave one ListenStream= in netsy-node.socket", n)
	}
	const first = 3 // SD_LISTEN_FDS_START
	return os.NewFile(first, "the service manager's socket"), nil
}

// listenerOf converts a socket to a listener. Its address must match bind, the value of NETSY_BIND_CLIENT.
func listenerOf(f *os.File, bind string) (*net.TCPListener, error) {
	defer f.Close()
	l, err := net.FileListener(f)
	if err != nil {
		return nil, fmt.Errorf("the socket of the service manager: %w", err)
	}
	if err := checkSocket(l.Addr(), bind); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l.(*net.TCPListener), nil
}

// checkSocket returns an error if the socket's address is not allowed by bind. If bind has no host, any interface is
// allowed.
func checkSocket(addr net.Addr, bind string) error {
	host, port, _ := net.SplitHostPort(bind) // already validated
	if tcp, ok := addr.(*net.TCPAddr); ok && strconv.Itoa(tcp.Port) == port {
		if host == "" {
			return nil
		}
		ips, err := net.LookupIP(host)
		if err != nil {
			return fmt.Errorf("NETSY_BIND_CLIENT is %s: %w", bind, err)
		}
		if slices.ContainsFunc(ips, func(ip net.IP) bool { return ip.IsUnspecified() || ip.Equal(tcp.IP) }) {
			return nil
		}
	}
	return fmt.Errorf("the service manager listens at %s, but NETSY_BIND_CLIENT is %s: "+
		"give ListenStream= in netsy-node.socket the same address and port", addr, bind)
}

// checkSleepSettings returns an error if sleep is enabled but nothing would restart the node, or a separate elector
// would keep running.
func checkSleepSettings(after time.Duration, handed, withElector bool) error {
	switch {
	case after == 0:
		return nil
	case !handed:
		return errors.New("NETSY_SLEEP_AFTER is set, but nothing would restart this node: let the service manager listen on the client port (systemctl enable --now netsy-node.socket)")
	case !withElector:
		return errors.New("NETSY_SLEEP_AFTER needs the elector inside the node (NETSY_WITH_ELECTOR=true): a separate elector would keep running")
	}
	return nil
}

// clientPort returns the client listener inherited from the service manager, or nil if there is none. If sleep is
// enabled, the listener calls the given function after each idle period. That function reports whether the node is
// stopping.
func clientPort(p *config.Process, withElector bool, rest func() bool) (net.Listener, error) {
	f, err := inheritedSocket()
	if err == nil {
		err = checkSleepSettings(p.Sleep(), f != nil, withElector)
	}
	if err != nil {
		return nil, &server.Misconfigured{Err: err}
	}
	if f == nil {
		return nil, nil
	}
	l, err := listenerOf(f, p.BindClient)
	switch {
	case errors.As(err, new(*net.DNSError)):
		return nil, err // not a permanent error, because the host name may resolve at the next start
	case err != nil:
		return nil, &server.Misconfigured{Err: err}
	}
	if p.Sleep() == 0 {
		return l, nil
	}
	return newIdleListener(l, p.Sleep(), rest), nil
}

// idleListener detects that no client has been connected for a given time.
//
// It uses the deadline of Accept as its timer, and accepts nothing once the node has decided to stop. A connection that
// arrives at that moment stays in the socket's backlog, which the service manager keeps open, and is served after the
// next start.
type idleListener struct {
	*net.TCPListener
	after  time.Duration
	rest   func() bool
	closed chan struct{}
	close  func()

	mu   sync.Mutex
	open int // number of open connections
}

func newIdleListener(l *net.TCPListener, after time.Duration, rest func() bool) *idleListener {
	q := &idleListener{TCPListener: l, after: after, rest: rest, closed: make(chan struct{})}
	q.close = sync.OnceFunc(func() { close(q.closed) })
	return q
}

// Accept must not be called concurrently.
func (l *idleListener) Accept() (net.Conn, error) {
	for {
		l.count(0)
		c, err := l.AcceptTCP()
		if err == nil {
			l.count(1)
			return &trackedConn{TCPConn: c, gone: sync.OnceFunc(func() { l.count(-1) })}, nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, err
		}
		if l.rest() {
			<-l.closed
			return nil, net.ErrClosed
		}
	}
}

// count adds n to the number of open connections. Accept has a deadline only while that number is zero.
func (l *idleListener) count(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var deadline time.Time
	if l.open += n; l.open == 0 {
		deadline = time.Now().Add(l.after)
	}
	_ = l.SetDeadline(deadline) // fails only after the listener has been closed
}

func (l *idleListener) Close() error {
	l.close()
	return l.TCPListener.Close()
}

type trackedConn struct {
	*net.TCPConn
	gone func()
}

func (c *trackedConn) Close() error {
	defer c.gone()
	return c.TCPConn.Close()
}

var errAsleep = errors.New("asleep: the next client starts this node")

// trySleep stops the idle node n unless it is still needed, and reports whether it did.
func trySleep(n *node.Node, stop context.CancelCauseFunc, log hclog.Logger) bool {
	if why := n.KeepAwakeReason(); why != "" {
		log.Info("no client is connected, but the node is needed", "event", logevent.NodeKeptAwake, "reason", why)
		return false
	}
	log.Info("no client is connected: the node stops, and the next client starts it", "event", logevent.NodeAsleep)
	stop(errAsleep)
	return true
}
