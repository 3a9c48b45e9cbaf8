package simulation

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node"
)

const clusterID = "simulated"

// machine is the host of one process, a node or an elector, and what starts it again
// when it ends, as systemd would. Its disk outlives the process. One goroutine (the
// nemesis) gives it orders.
type machine struct {
	w    *world
	name string
	run  func(ctx context.Context, p *party) error // one life of the process
	dir  string                                    // of a node; "" for an elector
	disk disk

	defective atomic.Bool // see inject

	member atomic.Bool     // it is to be up, but for faults
	lost   map[string]bool // incarnations whose disk is gone
	life   *life           // nil while down
	node   atomic.Pointer[node.Node]
}

// life is a machine that is switched on: it may go through several processes.
type life struct {
	stop context.CancelFunc // asks the process to stop, and keeps it from starting again
	done chan struct{}
	now  chan *party // of capacity 1: the party of the present process
	exit error       // of the last process, once done is closed
}

// restartAfter is the pause before a process that ended by itself is started again.
const restartAfter = time.Second

func (w *world) newNode(name string) *machine {
	m := &machine{w: w, name: name, dir: filepath.Join(w.dir, name), lost: map[string]bool{}}
	m.run = m.runNode
	return m
}

func (w *world) newElector(name string) *machine {
	m := &machine{w: w, name: name}
	m.run = m.runElector
	return m
}

func (w *world) newCompactor(name string) *machine {
	m := &machine{w: w, name: name}
	m.run = m.runCompactor
	return m
}

func (m *machine) up() bool { return m.life != nil }

// start switches the machine on.
func (m *machine) start() {
	if m.up() {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &life{stop: cancel, done: make(chan struct{}), now: make(chan *party, 1)}
	m.life = l
	role, dir := identity.RoleElector, m.dir
	if m.dir != "" {
		role = identity.RolePeer
	}
	m.w.lives.Go(func() {
		defer close(l.done)
		for ctx.Err() == nil {
			p := m.w.net.join(m.name, role)
			p.dir = dir
			l.now <- p
			err := m.run(ctx, p)
			<-l.now
			l.exit = err
			if p.isDead() {
				return
			}
			p.kill()
			if ctx.Err() == nil {
				m.w.note("%s ended by itself: %v", m.name, err)
				if !m.defective.Load() {
					m.w.endedByItself(m.name, err)
				}
				sleep(ctx, restartAfter)
			}
		}
	})
}

// crash ends the process as kill -9 does: from this moment on nothing that it does
// reaches anybody. What is left of it in this program stops in good order, which takes time
// and writes to its files. So the machine goes on with a copy of the files as they are now.
func (m *machine) crash() {
	if !m.up() {
		return
	}
	time.Sleep(time.Nanosecond) // a process that was just started gets its party
	select {
	case p := <-m.life.now:
		p.kill()
		m.life.now <- p
	default:
	}
	time.Sleep(time.Nanosecond) // time passes only when no goroutine is in the middle of a write
	if old := m.dir; old != "" {
		m.dir = filepath.Join(m.w.dir, fmt.Sprint(m.name, "@", m.w.tick()))
		if err := os.CopyFS(m.dir, os.DirFS(old)); err != nil && !errors.Is(err, os.ErrNotExist) {
			_ = m.w.fail("copying the disk of %s: %v", m.name, err)
		}
	}
	m.life.stop()
	m.life = nil
	m.node.Store(nil)
}

// terminate sends SIGTERM, and kills a process that takes too long. It returns nil for exit status 0.
func (m *machine) terminate() error {
	l := m.life
	l.stop()
	select {
	case <-l.done:
		m.life = nil
		m.node.Store(nil)
		return l.exit
	case <-time.After(stopWithin):
		m.crash()
		return fmt.Errorf("killed after %v", stopWithin)
	}
}

// halt asks the process to stop in good order, and waits.
func (m *machine) halt() {
	if !m.up() {
		return
	}
	m.life.stop()
	<-m.life.done
	m.life = nil
}

// hold stops the process for a while, as SIGSTOP does.
func (m *machine) hold(held bool) {
	if !m.up() {
		return
	}
	select {
	case p := <-m.life.now:
		p.hold(held)
		m.life.now <- p
	default:
	}
}

// wipe takes the disk of a machine that is off away.
func (m *machine) wipe() error {
	if n, err := registry.New(m.w.bucket.view(), clusterID).Node(context.Background(), m.name); err == nil {
		m.lost[n.Incarnation] = true // one that never registered is no voter
	}
	return os.RemoveAll(m.dir)
}

// dialer connects a process to others by the names in their addresses.
type dialer struct{ from *party }

func (d dialer) Dial(_ context.Context, _ registry.NodeRef, address string) (peerpb.PeerClient, io.Closer, error) {
	c := conn{d.from, host(address)}
	if !sameCA(d.from.name, host(address)) {
		c = conn{d.from, "nobody"}
	}
	return peerpb.NewPeerClient(c), c, nil
}

// Probe finds out whether a process lives at an address, and whether it shares the CA.
func (d dialer) Probe(_ context.Context, address string, _ identity.Expect) identity.Presence {
	n := d.from.net
	n.mu.Lock()
	defer n.mu.Unlock()
	switch p := n.parties[host(address)]; {
	case p == nil || p == d.from || p.held:
		return identity.Absent
	case sameCA(p.name, d.from.name):
		return identity.Trusted
	}
	return identity.Stranger
}

func (d dialer) Trust() registry.Trust {
	if d.from.source.Load() != nil {
		return registry.TrustBucket
	}
	return registry.TrustCA
}

func (d dialer) Handshake(ctx context.Context, address string, want identity.Expect) error {
	n := d.from.net
	n.mu.Lock()
	to := n.parties[host(address)]
	refused := to == nil || !to.serves
	n.mu.Unlock()
	if refused {
		return errRefused
	}
	if forth, back, _ := n.ways(&call{client: d.from, server: to}, d.from, to); !forth || !back {
		sleep(ctx, keepalive)
		return errSilent
	}
	return d.from.verify(to, want)
}

// verify returns an error unless p finds the certificate of other in the bucket. It is the check of a TLS handshake,
// made at each call. Parties that have published no certificate take no part in it.
func (p *party) verify(other *party, want identity.Expect) error {
	own, theirs := p.source.Load(), other.source.Load()
	if own == nil || theirs == nil {
		return nil
	}
	return own.ClientTLS(want).VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{theirs.Certificate()}})
}

// sameCA reports whether two parties can talk: those whose names begin with "stranger" have a CA of their own.
func sameCA(a, b string) bool {
	return strings.HasPrefix(a, "stranger") == strings.HasPrefix(b, "stranger")
}

const peerPort = ":2381"

// host is the party's name in an address.
func host(address string) string { return address[:len(address)-len(peerPort)] }

// state is what the node says of itself; nil if there is none to ask.
func (m *machine) state() *peerpb.NodeState {
	n := m.node.Load()
	if n == nil {
		return nil
	}
	s, _ := n.PeerServer().GetNodeState(context.Background(), &peerpb.GetNodeStateRequest{})
	return s
}
