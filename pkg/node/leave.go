package node

import (
	"sync"
	"time"
)

// leaveTimeout bounds the wait for peers to learn that this node is stopping. Those that miss the announcement detect
// it later.
const leaveTimeout = 3 * time.Second

// announce waits until an elector knows that this node is stopping, which saves it a timeout. It also waits until
// replicas have closed their forward streams: a rejected write can be retried, whereas a broken stream leaves its
// outcome unknown.
func (n *Node) takeLeave() {
	t := time.NewTimer(leaveTimeout)
	defer t.Stop()
	if n.recentContact() {
		select {
		case <-n.leaving:
		case <-t.C:
			return
		}
	}
	select {
	case <-n.forwards.none():
	case <-t.C:
	}
}

// sinceContact returns the time since an elector last answered a heartbeat, or since the start if none has.
func (n *Node) sinceContact() time.Duration {
	return time.Since(n.started) - time.Duration(n.lastContact.Load())
}

// recentContact reports whether an elector has answered a heartbeat recently.
func (n *Node) recentContact() bool {
	return n.lastContact.Load() > 0 && n.sinceContact() < 3*n.o.HeartbeatInterval
}

// alone reports whether this is the only known node.
func (n *Node) alone() bool {
	_, _, _, cs := n.state.view()
	for _, m := range cs.Members {
		if m.NodeId != n.o.NodeID {
			return false
		}
	}
	return true
}

// streamCounter counts open streams, and signals when there are none. It is safe for concurrent use.
type streamCounter struct {
	mu   sync.Mutex
	n    int
	idle chan struct{} // closed while n is 0; created by the first call of none
}

func (g *streamCounter) add(d int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	before := g.n
	g.n += d
	switch {
	case g.idle == nil:
	case before == 0 && g.n > 0:
		g.idle = make(chan struct{})
	case before > 0 && g.n == 0:
		close(g.idle)
	}
}

// none returns a channel that is closed once no stream is open.
func (g *streamCounter) none() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.idle == nil {
		g.idle = make(chan struct{})
		if g.n == 0 {
			close(g.idle)
		}
	}
	return g.idle
}
