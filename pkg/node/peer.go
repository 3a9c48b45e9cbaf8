package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/internal/forward"
	"github.com/netsy-io/netsy/pkg/node/internal/peerapi"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/record"
)

// peerNode implements the calls of the peer port for package peerapi.
type peerNode struct{ n *Node }

// State returns the node's current state.
func (p peerNode) State() *pb.NodeState {
	return p.nodeState(p.n.mvcc.ElectionState())
}

// Changed returns a channel that is closed when the state changes, to trigger a heartbeat.
func (p peerNode) Changed() <-chan struct{} { return p.n.state.Changed() }

// PrepareEpoch promises epoch, and immediately ends any term of a lower epoch.
func (p peerNode) PrepareEpoch(ctx context.Context, epoch record.Epoch) (*pb.NodeState, error) {
	if mismatch := p.n.witness.Mismatch(); mismatch != nil && mismatch.Kind.StopsNode() {
		return nil, mismatch
	}
	p.n.endTermBelow(epoch) // end the term first, because the promise may block on the same faulty disk that caused the election
	es, err := p.n.mvcc.Promise(ctx, epoch)
	if higher, ok := errors.AsType[*disklog.PromisedError](err); ok {
		return nil, fmt.Errorf("%w: epoch %d was requested, but %d is promised", peerapi.ErrPromised, epoch, higher.Promised)
	}
	if err != nil {
		p.n.storeFailed(err)
		return nil, err
	}
	p.n.endTermBelow(epoch)
	return p.nodeState(es), nil
}

// ClusterState records the elector's cluster state and wakes runRoles, unless the state belongs to another history.
func (p peerNode) ClusterState(cs *pb.ClusterState) {
	if p.n.witness.ObserveElector(cs) {
		p.n.learn(cs)
	}
}

// ReadLease passes a read lease to the active term.
func (p peerNode) ReadLease(epoch record.Epoch, sent time.Time, d time.Duration) {
	if r, _ := p.n.state.current(); r != nil {
		r.RenewLease(primary.ReadLease{Epoch: epoch, Sent: sent, Duration: d})
	}
}

// Answered records an elector's reply to a heartbeat: its verdict, and whether it knows that the node is stopping.
func (p peerNode) Answered(leaving bool, verdict *pb.Verdict) {
	p.n.health.Answered(verdict)
	if !leaving {
		return
	}
	select {
	case p.n.leaving <- struct{}{}:
	default:
	}
}

// Follow serves a replica's stream if this node is the active Primary, or a starting Primary that needs acks to become
// active.
func (p peerNode) Follow(peer string, stream pb.Peer_FollowServer) error {
	feed := p.n.startingFeed.Load()
	if term, _ := p.n.state.current(); term != nil {
		feed = term.Feed()
	}
	if feed == nil {
		return primary.ErrNotPrimary
	}
	return feed.Serve(peer, stream)
}

// Forward serves a replica's requests. Each goes to the term that is active when it arrives.
func (p peerNode) Forward(stream pb.Peer_ForwardServer) error {
	p.n.forwards.add(1)
	defer p.n.forwards.add(-1)
	if r, _ := p.n.state.current(); r == nil && p.n.state.isStopping() {
		return primary.ErrNotPrimary // shutdown.announce may have stopped waiting for streams, so this one could break in mid-request
	}
	return forward.Serve(stream, func(context.Context) (forward.Primary, error) {
		r, _ := p.n.state.current()
		if r == nil {
			return nil, primary.ErrNotPrimary
		}
		return local{r, p.n}, nil
	})
}

// local adapts this node's term to forward.Primary.
type local struct {
	*primary.Term
	n *Node
}

// ReadIndex proves the term, and returns the committed and compaction revisions. The latter makes a completed
// compaction visible to later reads on every node.
func (l local) ReadIndex(ctx context.Context, asker forward.Asker) (forward.ReadIndex, error) {
	sn, err := l.SnapshotFor(ctx, asker.Node, asker.Promised)
	if err != nil {
		return forward.ReadIndex{}, err
	}
	return forward.ReadIndex{Revision: sn.Revision(), Compaction: min(l.n.mvcc.CompactRevision(), sn.Revision())}, nil
}

// RemoveVoter passes an elector's request on to the term. A node that is asked to remove itself leaves, if members.json
// says that it was removed.
func (p peerNode) RemoveVoter(ctx context.Context, ref registry.NodeRef) error {
	if p.n.members != nil && ref == p.n.ref() {
		if err := p.n.members.CheckRemoved(ctx); !errors.Is(err, ErrRemoved) {
			return err
		}
		return nil
	}
	r, _ := p.n.state.current()
	if r == nil {
		return primary.ErrNotPrimary
	}
	return r.RemoveVoter(ctx, ref)
}

// streamCounter counts open streams, and signals when there are none. It is safe for concurrent use.
type streamCounter struct {
	mu   sync.Mutex
	n    int
	idle chan struct{} // closed while the count is 0; created by the first call of streamCounter.none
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
