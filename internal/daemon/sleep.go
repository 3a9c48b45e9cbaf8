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

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/server"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/node"
)

// A lone node can stop while no client is connected. The service manager then listens at the client port, and starts
// the node with the next connection. docs/guides/sleep.md is for its operators.

// handed returns the socket that the service manager has opened for this process, by the protocol of
// sd_listen_fds(3); nil: none.
func handed() (*os.File, error) {
	if os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) {
		return nil, nil // they would be another process's
	}
	if n := os.Getenv("LISTEN_FDS"); n != "1" {
		return nil, fmt.Errorf("the service manager hands over %s sockets, and a node takes one, its client port: leave one ListenStream= in netsy-node.socket", n)
	}
	const first = 3 // SD_LISTEN_FDS_START
	return os.NewFile(first, "the service manager's socket"), nil
}

// listenerOf makes a listener of a socket, which must be at bind, NETSY_BIND_CLIENT.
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

// checkSocket refuses a socket at which the node would serve where bind doesn't allow it to. If bind names no host, the
// socket may be on any interface, or on all.
func checkSocket(addr net.Addr, bind string) error {
	host, port, _ := net.SplitHostPort(bind) // checked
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

// mayNotSleep says why a node with these settings could stop but wouldn't come back, or wouldn't be all that goes on.
func mayNotSleep(after time.Duration, handed, withElector bool) error {
	switch {
	case after == 0:
		return nil
	case !handed:
		return errors.New("NETSY_SLEEP_AFTER is set, but nobody would start this node again: let the service manager listen at the client port (systemctl enable --now netsy-node.socket)")
	case !withElector:
		return errors.New("NETSY_SLEEP_AFTER needs the elector inside the node (NETSY_WITH_ELECTOR=true): one of its own would stay up")
	}
	return nil
}

// clientPort takes over the client port from the service manager, if it has it. On a node that is to sleep, rest is
// called when nobody has been connected for so long, and says whether the node stops.
func clientPort(p *config.Process, withElector bool, rest func() bool) (net.Listener, error) {
	f, err := handed()
	if err == nil {
		err = mayNotSleep(p.Sleep(), f != nil, withElector)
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
		return nil, err // the name may be known at the next start
	case err != nil:
		return nil, &server.Misconfigured{Err: err}
	}
	if p.Sleep() == 0 {
		return l, nil
	}
	return newQuietListener(l, p.Sleep(), rest), nil
}

// quietListener notices that nobody has been connected for a while.
//
// The deadline of Accept is the timer. Nobody is accepted after it, so that a connection which comes at that moment
// waits in the socket, which the service manager keeps, and is answered after the next start.
type quietListener struct {
	*net.TCPListener
	after  time.Duration
	rest   func() bool
	closed chan struct{}
	close  func()

	mu   sync.Mutex
	open int // connections
}

func newQuietListener(l *net.TCPListener, after time.Duration, rest func() bool) *quietListener {
	q := &quietListener{TCPListener: l, after: after, rest: rest, closed: make(chan struct{})}
	q.close = sync.OnceFunc(func() { close(q.closed) })
	return q
}

// Accept has one caller at a time.
func (l *quietListener) Accept() (net.Conn, error) {
	for {
		l.count(0)
		c, err := l.AcceptTCP()
		if err == nil {
			l.count(1)
			return &quietConn{TCPConn: c, gone: sync.OnceFunc(func() { l.count(-1) })}, nil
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

// count notes connections that come or go. As long as there is one, Accept has no deadline.
func (l *quietListener) count(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var deadline time.Time
	if l.open += n; l.open == 0 {
		deadline = time.Now().Add(l.after)
	}
	_ = l.SetDeadline(deadline) // it fails once the listener is closed
}

func (l *quietListener) Close() error {
	l.close()
	return l.TCPListener.Close()
}

type quietConn struct {
	*net.TCPConn
	gone func()
}

func (c *quietConn) Close() error {
	defer c.gone()
	return c.TCPConn.Close()
}

var errAsleep = errors.New("asleep: the next client starts this node")

// rests reports whether n, to which no client is connected, is stopped.
func rests(n *node.Node, stop context.CancelCauseFunc, log hclog.Logger) bool {
	if why := n.KeepAwakeReason(); why != "" {
		log.Info("no client is connected, but the node is needed", "event", logevent.NodeKeptAwake, "reason", why)
		return false
	}
	log.Info("no client is connected: the node stops, and the next one starts it", "event", logevent.NodeAsleep)
	stop(errAsleep)
	return true
}
