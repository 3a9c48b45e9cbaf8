package elector

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/fitness"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// conn is the elector's connection to one node, with two goroutines: listen (hears
// heartbeats and answers them) and push (tells the node the state of the cluster).
type conn struct {
	o      *leader
	id     string // of the node
	cancel context.CancelFunc
	ended  chan struct{} // closed when both goroutines have ended
	notify chan struct{} // capacity 1: the state may have changed
	tried  chan struct{} // closed when the node was dialled for the first time
	try    sync.Once

	expired atomic.Bool // the last session failed because a certificate has expired

	// Guarded by leader.mu.
	reg         registry.Node
	client      peerpb.PeerClient    // nil while there is none
	state       *peerpb.NodeState    // as of the last heartbeat; nil while none is heard
	word        *peerpb.NodeState    // as of the last heartbeat, also after the stream ended; nil before the first
	missing     bool                 // a session has failed, and no heartbeat has come since
	lastContact time.Time            // when the last heartbeat came, or reg was first seen
	leaves      bool                 // the last heartbeat since reg was first seen said that the node stops on purpose
	pushed      *peerpb.ClusterState // last state the node is known to have taken on this connection
}

// connect starts a connection that lives until ctx ends or close is called.
func (l *leader) connect(ctx context.Context, n registry.Node) *conn {
	ctx, cancel := context.WithCancel(ctx)
	c := &conn{o: l, id: n.NodeID, cancel: cancel, reg: n, lastContact: time.Now(), ended: make(chan struct{}), notify: make(chan struct{}, 1), tried: make(chan struct{})}
	pushed := make(chan struct{})
	l.wg.Go(func() {
		defer close(pushed)
		c.push(ctx)
	})
	l.wg.Go(func() {
		defer close(c.ended)
		c.listen(ctx)
		<-pushed
	})
	return c
}

func (c *conn) close() {
	c.cancel()
	<-c.ended
}

func (c *conn) nudge() {
	select {
	case c.notify <- struct{}{}:
	default:
	}
}

// listen keeps one heartbeat stream open, and opens it again when it breaks.
func (c *conn) listen(ctx context.Context) {
	var last string
	for ctx.Err() == nil {
		// Without the lock this elector must not call: a node serves one elector, which may be a successor by now.
		if !c.o.e.lock.MayAct() {
			if wait.For(ctx, changePause) != nil {
				return
			}
			continue
		}
		err := c.session(ctx)
		c.lost()
		if ctx.Err() != nil {
			return
		}
		c.expired.Store(identity.SaysExpired(err.Error()))
		if s := failureKind(err); s != last { // a lasting failure is logged once
			last = s
			c.o.e.opt.Logger.Info("node is out of reach", "event", logevent.ElectorNodeLost, "node_id", c.id, "reason", err)
		}
		if wait.For(ctx, c.o.e.opt.RetryEvery) != nil {
			return
		}
	}
}

// failureKind returns the text of err without the connection's local port, which is new at each attempt.
func failureKind(err error) string { return localPort.ReplaceAllString(err.Error(), "->") }

var localPort = regexp.MustCompile(`:\d+->`) // as net.OpError prints it

// lost forgets what was heard: a node that isn't heard counts as gone.
func (c *conn) lost() {
	c.o.mu.Lock()
	heard := c.state != nil
	c.client, c.state, c.pushed, c.missing = nil, nil, nil, true
	c.o.pollNow = c.o.pollNow || heard && c.leaves
	c.o.mu.Unlock()
	if heard {
		c.o.nudge()
	}
}

// session dials, and hears and answers heartbeats until the stream breaks or so
// many heartbeats are missed that the node counts as gone.
func (c *conn) session(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer c.try.Do(func() { close(c.tried) })
	reg := c.registration()
	addr := reg.PeerAddress()
	client, closer, err := c.o.e.opt.Dialer.Dial(ctx, reg.Ref(), addr)
	if err != nil {
		return fmt.Errorf("elector: connecting to %s: %w", addr, err)
	}
	defer closer.Close()
	c.o.mu.Lock()
	c.client = client
	if c.id == c.o.cluster.Primary.NodeID {
		c.o.nudge() // whoever waits for its lease to run out can ask it again
	}
	c.o.mu.Unlock()
	c.try.Do(func() { close(c.tried) })

	silence := time.AfterFunc(c.o.e.opt.missedAfter(), func() { cancel(errSilent) })
	defer silence.Stop()
	stream, err := client.Heartbeats(ctx)
	if err != nil {
		return fmt.Errorf("elector: opening heartbeats from %s: %w", addr, err)
	}
	for {
		hb, err := stream.Recv()
		if err != nil {
			if cause := context.Cause(ctx); cause != nil {
				err = cause
			}
			return fmt.Errorf("elector: heartbeats from %s: %w", addr, err)
		}
		silence.Reset(c.o.e.opt.missedAfter())
		if err := c.answer(stream, hb); err != nil {
			return fmt.Errorf("elector: answering %s: %w", addr, err)
		}
	}
}

var errSilent = errors.New("too many heartbeats missed")

// register takes the registration as it is now. A new one is a sign of life: the
// node has started since. mu is held.
func (c *conn) register(n registry.Node) (changed bool) {
	if n.Ref() == c.reg.Ref() && n.StartCount == c.reg.StartCount {
		c.reg = n
		return false
	}
	c.reg, c.lastContact, c.leaves = n, time.Now(), false
	return true
}

func (c *conn) registration() registry.Node {
	c.o.mu.Lock()
	defer c.o.mu.Unlock()
	return c.reg
}

// answer takes note of a heartbeat and replies with the verdict on all nodes, and with a read lease if it may.
func (c *conn) answer(stream grpc.BidiStreamingClient[peerpb.HeartbeatReply, peerpb.Heartbeat], hb *peerpb.Heartbeat) error {
	reply, first, err := c.hear(hb.GetState())
	if err != nil {
		return err
	}
	if first {
		c.nudge() // whatever it knew, it may have restarted
	}
	reply.Seq = hb.Seq
	return stream.Send(reply)
}

// hear stores a node's state and decides about its lease, in one step under mu:
// an election that has begun before grants nothing after.
func (c *conn) hear(s *peerpb.NodeState) (reply *peerpb.HeartbeatReply, first bool, err error) {
	l := c.o
	l.mu.Lock()
	defer l.mu.Unlock()
	if s == nil || s.NodeId != c.id || s.Incarnation == "" {
		return nil, false, fmt.Errorf("the heartbeat is of node %q, not of %q: check advertise addresses", s.GetNodeId(), c.id)
	}
	old, now := c.state, time.Now()
	c.state, c.word, c.lastContact, c.leaves, c.missing = s, s, now, s.Leaving, false
	if old == nil || old.Health != s.Health || old.PrimaryState != s.PrimaryState || old.Incarnation != s.Incarnation {
		l.nudge()
	}
	if seq := s.GetHistory().GetSeq(); c.id == l.cluster.Primary.NodeID && seq > l.cluster.Seq && seq != old.GetHistory().GetSeq() {
		l.pollNow = true // the replicas are to remember the Primary's write, too
		l.nudge()
	}
	conds := l.assess()
	reply = &peerpb.HeartbeatReply{Verdict: fitness.Verdict(conds)}
	if conds[l.cluster.Primary.NodeID].Grade == fitness.Fit {
		l.replacements.sawFitPrimary(now)
	}
	switch primary := l.outranked(conds); {
	case primary.Grade.Unfit():
		l.nudge()
	case primary.Resource == fitness.Disk:
		// All writes wait for a suspect disk. Its lease expires meanwhile, so that an election need not wait for that too.
	case l.e.opt.LeaseDuration > 0 && l.leases.mayGrant(l.e.lock.MayAct(), &l.cluster, s):
		l.leases.granted(now)
		l.e.opt.Metrics.leases.Inc()
		reply.Lease = &peerpb.ReadLease{Epoch: int64(l.cluster.Epoch), DurationNanos: int64(l.e.opt.LeaseDuration)}
	}
	return reply, old == nil, nil
}

// push tells the node the state of the cluster whenever it changed and whenever a
// new connection was made, until it has taken it.
func (c *conn) push(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.notify:
		}
		c.o.mu.Lock()
		s, heard := c.o.state, c.state != nil
		c.o.mu.Unlock()
		if !heard {
			continue // its first heartbeat brings us back here
		}
		if err := c.tell(ctx, s); err != nil {
			c.o.e.opt.Logger.Debug("state not taken, trying again", "node_id", c.id, "error", err)
			if wait.For(ctx, c.o.e.opt.RetryEvery) != nil {
				return
			}
			c.nudge()
		}
	}
}

// tell pushes s once, unless the node has it on this connection already.
func (c *conn) tell(ctx context.Context, s *peerpb.ClusterState) error {
	c.o.mu.Lock()
	client, done := c.client, c.pushed != nil && proto.Equal(c.pushed, s)
	c.o.mu.Unlock()
	if done {
		return nil
	}
	if client == nil {
		return errNoConnection
	}
	ctx, cancel := context.WithTimeout(ctx, c.o.e.opt.RequestTimeout)
	defer cancel()
	if _, err := client.PushClusterState(ctx, s); err != nil {
		return fmt.Errorf("elector: telling %s the state of the cluster: %w", c.id, err)
	}
	c.o.mu.Lock()
	defer c.o.mu.Unlock()
	if c.client == client {
		c.pushed = s
	}
	return nil
}

var errNoConnection = errors.New("elector: no connection to the node")

// askState asks a node for its state now; heartbeats may be old.
func (c *conn) askState(ctx context.Context) (*peerpb.NodeState, error) {
	return c.ask(ctx, func(ctx context.Context, p peerpb.PeerClient) (*peerpb.NodeState, error) {
		return p.GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
	})
}

// askPromise asks a node to promise epoch; the state is of the same transaction.
func (c *conn) askPromise(ctx context.Context, epoch record.Epoch) (*peerpb.NodeState, error) {
	s, err := c.ask(ctx, func(ctx context.Context, p peerpb.PeerClient) (*peerpb.NodeState, error) {
		r, err := p.PrepareEpoch(ctx, &peerpb.PrepareEpochRequest{Epoch: int64(epoch)})
		return r.GetState(), err
	})
	if err == nil && record.Epoch(s.PromisedEpoch) != epoch {
		return nil, fmt.Errorf("elector: %s was asked to promise epoch %d and answers with %d", s.NodeId, epoch, s.PromisedEpoch)
	}
	return s, err
}

func (c *conn) ask(ctx context.Context, call func(context.Context, peerpb.PeerClient) (*peerpb.NodeState, error)) (*peerpb.NodeState, error) {
	ctx, cancel := context.WithTimeout(ctx, c.o.e.opt.RequestTimeout)
	defer cancel()
	select { // a node just discovered is not left out because it isn't dialled yet
	case <-c.tried:
	case <-ctx.Done():
	}
	c.o.mu.Lock()
	client, id := c.client, c.id
	c.o.mu.Unlock()
	if client == nil {
		return nil, errNoConnection
	}
	c.o.e.opt.Metrics.contacts.Inc()
	s, err := call(ctx, client)
	if err != nil && context.Cause(ctx) == errLate {
		err = errLate
	}
	if err != nil {
		return nil, fmt.Errorf("elector: asking %s: %w", id, err)
	}
	if s == nil || s.NodeId != id || s.Incarnation == "" {
		return nil, fmt.Errorf("elector: asked %s, and %q answers", id, s.GetNodeId())
	}
	return s, nil
}
