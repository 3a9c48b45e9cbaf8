package elector

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/progress"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// conn is the elector's connection to one node. It has two goroutines: listen answers heartbeats, and push sends the
// cluster state.
type conn struct {
	leader *leader
	id     string // node id
	cancel context.CancelFunc
	ended  chan struct{} // closed when both goroutines have exited
	notify signal        // signals that the cluster state may have changed
	tried  chan struct{} // closed when the node was dialled for the first time
	try    sync.Once

	// Guarded by leader.mu.
	contact
	client  peerpb.PeerClient    // nil while disconnected
	refused record.Epoch         // the epoch in which the node, as Primary, last refused a connection
	pushed  *peerpb.ClusterState // the last state delivered on this connection
}

// connect starts a connection that lives until ctx ends or close is called.
func (l *leader) connect(ctx context.Context, n registry.Node) *conn {
	ctx, cancel := context.WithCancel(ctx)
	c := &conn{leader: l, id: n.NodeID, cancel: cancel, ended: make(chan struct{}), notify: make(signal, 1), tried: make(chan struct{})}
	c.contact = contact{reg: n, lastContact: time.Now()}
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

// listen keeps one heartbeat stream open, and opens it again when it breaks.
func (c *conn) listen(ctx context.Context) {
	var last lastFailure
	for ctx.Err() == nil {
		// Don't connect without the lock: a node serves only one elector, which may be a successor by now.
		if !c.leader.e.lock.MayAct() {
			if wait.For(ctx, changePause) != nil {
				return
			}
			continue
		}
		err := c.session(ctx)
		retryNow := c.lost(err)
		if ctx.Err() != nil {
			return
		}
		if last.isNew(failureKind(err)) {
			c.leader.e.opt.Logger.Info("node is unreachable", "event", logevent.ElectorNodeLost, "node_id", c.id, "reason", err)
		}
		if retryNow {
			continue
		}
		if wait.For(ctx, c.leader.e.opt.RetryEvery) != nil {
			return
		}
	}
}

// failureKind returns the text of err without the connection's local port, which is new at each attempt.
func failureKind(err error) string { return localPort.ReplaceAllString(err.Error(), "->") }

var localPort = regexp.MustCompile(`:\d+->`) // matches the format of net.OpError

// lost marks the node as missing after a session has ended. It reports whether to connect again at
// once: only a second attempt tells a dead Primary from a reset connection.
func (c *conn) lost(err error) (retryNow bool) {
	l, silent := c.leader, errors.Is(err, errSilent)
	l.mu.Lock()
	defer l.mu.Unlock()
	heard, primary := c.state != nil, c.id == l.cluster.Primary.NodeID
	// A node that another elector takes over again and again must not make this loop spin.
	retryNow = heard && primary && !silent && time.Since(c.reconnected) > l.e.opt.RetryEvery
	if heard && c.leaves {
		l.requestPoll()
	} else if heard || (primary && !c.unreachable) {
		l.wake.send()
	}
	if c.unreachable = silent || !heard; c.unreachable && primary && !silent {
		c.refused = l.cluster.Epoch
	}
	c.client, c.state, c.pushed, c.missing = nil, nil, nil, true
	c.expired = peer.CauseOf(err).IsExpiry()
	return retryNow
}

// session dials the node and answers its heartbeats, until the stream breaks or too many are missed.
func (c *conn) session(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer c.try.Do(func() { close(c.tried) })
	ctx, connecting := progress.Track(ctx)
	c.leader.mu.Lock()
	reg := c.reg
	c.leader.mu.Unlock()
	if reg.Protocol.TooOld() { // without a connection, the node neither votes nor leads
		return errTooOld
	}
	addr := reg.PeerAddress()
	client, closer, err := c.leader.e.opt.Dialer.Dial(ctx, reg.Ref(), addr)
	if err != nil {
		return fmt.Errorf("elector: connecting to %s: %w", addr, err)
	}
	defer closer.Close()
	c.leader.mu.Lock()
	c.client = client
	if c.id == c.leader.cluster.Primary.NodeID {
		c.leader.wake.send() // an election that is waiting for this node's lease to expire can now query the node
	}
	c.leader.mu.Unlock()
	c.try.Do(func() { close(c.tried) })

	// Each step of the connection restarts the wait for the first heartbeat. Later, a distant node
	// gets the time to repeat a lost packet.
	silent := func() { cancel(errSilent) }
	connected := connecting.AfterIdle(c.leader.e.opt.missedAfter(), silent)
	defer connected()
	silence := time.AfterFunc(math.MaxInt64, silent)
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
		connected()
		silence.Reset(c.leader.e.opt.missedAfter() + 2*peer.RoundTrip(closer))
		reply, err := c.recordHeartbeat(hb.GetState())
		if err == nil {
			reply.Seq = hb.Seq
			err = stream.Send(reply)
		}
		if err != nil {
			return fmt.Errorf("elector: answering %s: %w", addr, err)
		}
	}
}

var (
	errSilent = errors.New("too many heartbeats missed")
	errTooOld = errors.New("the node last ran a release before 0.11.0, and is left out until it is upgraded")
)

// registerLocked updates the node's registration. A new start or incarnation counts as contact with the node.
func (c *conn) registerLocked(n registry.Node) (changed bool) {
	if n.Ref() == c.reg.Ref() && n.StartCount == c.reg.StartCount {
		c.reg = n
		return false
	}
	c.reg, c.lastContact, c.leaves = n, time.Now(), false
	return true
}

// recordHeartbeat stores a node's state, and returns the fitness verdict and, if allowed, a read lease.
// It holds mu throughout, so that no lease is granted once an election has begun.
func (c *conn) recordHeartbeat(s *peerpb.NodeState) (reply *peerpb.HeartbeatReply, err error) {
	l := c.leader
	l.mu.Lock()
	defer l.mu.Unlock()
	if s == nil || s.NodeId != c.id || s.Incarnation == "" {
		return nil, fmt.Errorf("the heartbeat is from node %q, not from %q: check advertise addresses", s.GetNodeId(), c.id)
	}
	old, now := c.state, time.Now()
	if c.endsSilence(s) {
		c.reconnected = now
		if c.refused > 0 && c.refused < l.cluster.Epoch {
			l.hasty = now
		}
	}
	c.unreachable, c.refused = false, 0
	c.state, c.lastState, c.lastContact, c.leaves, c.missing = s, s, now, s.Leaving, false
	if old == nil || old.Health != s.Health || old.PrimaryState != s.PrimaryState || old.Incarnation != s.Incarnation ||
		old.GetFollowingEpoch() != s.GetFollowingEpoch() {
		l.wake.send()
	}
	if seq := s.GetHistory().GetSeq(); c.id == l.cluster.Primary.NodeID && seq > l.cluster.Seq && seq != old.GetHistory().GetSeq() {
		l.requestPoll() // read the Primary's change to cluster.json and push it, so that the replicas remember it too
	}
	v := l.viewLocked()
	reply = &peerpb.HeartbeatReply{Verdict: fitness.Verdict(v.conds)}
	if v.testsSuccessors() {
		reply.Verdict.Probe = append(reply.Verdict.Probe, string(fitness.Bucket))
	}
	if v.conds[l.cluster.Primary.NodeID].Flawless() {
		l.replacements.sawFitPrimary(now)
	}
	switch primary := v.replacement(); {
	case primary.Grade.Unfit():
		l.wake.send()
	case primary.Resource == fitness.Disk:
		// Grant no lease while the Primary's disk is suspect. All writes are waiting for that disk anyway, and an
		// election then need not wait for the lease to expire.
	case l.e.opt.LeaseDuration > 0 && l.leases.mayGrant(l.e.lock.MayAct(), &l.cluster, s):
		l.leases.granted(now)
		l.e.opt.Metrics.leases.Inc()
		reply.Lease = &peerpb.ReadLease{Epoch: int64(l.cluster.Epoch), DurationNanos: int64(l.e.opt.LeaseDuration)}
	}
	if old == nil {
		c.notify.send() // the node may have restarted, so push the state again
	}
	return reply, nil
}

// push sends the cluster state to the node after each change and each reconnection, retrying until it succeeds.
func (c *conn) push(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.notify:
		}
		c.leader.mu.Lock()
		s, heard := c.leader.state, c.state != nil
		c.leader.mu.Unlock()
		if !heard {
			continue // the first heartbeat triggers another push
		}
		if err := c.tell(ctx, s); err != nil {
			c.leader.e.opt.Logger.Debug("could not push the cluster state, trying again", "node_id", c.id, "error", err)
			if wait.For(ctx, c.leader.e.opt.RetryEvery) != nil {
				return
			}
			c.notify.send()
		}
	}
}

// tell makes one attempt to push the cluster state s, unless the node has already received s on this connection.
func (c *conn) tell(ctx context.Context, s *peerpb.ClusterState) error {
	c.leader.mu.Lock()
	client, done := c.client, c.pushed != nil && proto.Equal(c.pushed, s)
	c.leader.mu.Unlock()
	if done {
		return nil
	}
	if client == nil {
		return errNoConnection
	}
	ctx, cancel := context.WithTimeout(ctx, c.leader.e.opt.RequestTimeout)
	defer cancel()
	if _, err := client.PushClusterState(ctx, s); err != nil {
		return fmt.Errorf("elector: sending %s the cluster state: %w", c.id, err)
	}
	c.leader.mu.Lock()
	defer c.leader.mu.Unlock()
	if c.client == client {
		c.pushed = s
	}
	return nil
}

var errNoConnection = errors.New("elector: no connection to the node")

// askState requests the node's current state, because the last heartbeat may be stale.
func (c *conn) askState(ctx context.Context, timeout time.Duration) (*peerpb.NodeState, error) {
	return c.ask(ctx, min(timeout, c.leader.e.opt.RequestTimeout), func(ctx context.Context, p peerpb.PeerClient) (*peerpb.NodeState, error) {
		return p.GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
	})
}

// askPromise asks the node to promise epoch. The returned state comes from the same transaction as the promise.
func (c *conn) askPromise(ctx context.Context, epoch record.Epoch, adoptFrom string) (*peerpb.NodeState, error) {
	s, err := c.ask(ctx, c.leader.e.opt.RequestTimeout, func(ctx context.Context, p peerpb.PeerClient) (*peerpb.NodeState, error) {
		r, err := p.PrepareEpoch(ctx, &peerpb.PrepareEpochRequest{Epoch: int64(epoch), AdoptFrom: adoptFrom})
		return r.GetState(), err
	})
	if err == nil && record.Epoch(s.PromisedEpoch) != epoch {
		return nil, fmt.Errorf("elector: %s was asked to promise epoch %d and answers with %d", s.NodeId, epoch, s.PromisedEpoch)
	}
	return s, err
}

func (c *conn) ask(ctx context.Context, timeout time.Duration, call func(context.Context, peerpb.PeerClient) (*peerpb.NodeState, error)) (*peerpb.NodeState, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select { // wait for the first dial, so that a newly discovered node isn't skipped
	case <-c.tried:
	case <-ctx.Done():
	}
	c.leader.mu.Lock()
	client := c.client
	c.leader.mu.Unlock()
	if client == nil {
		return nil, errNoConnection
	}
	c.leader.e.opt.Metrics.contacts.Inc()
	s, err := call(ctx, client)
	if err != nil && context.Cause(ctx) == errLate {
		err = errLate
	}
	if err != nil {
		return nil, fmt.Errorf("elector: asking %s: %w", c.id, err)
	}
	if s == nil || s.NodeId != c.id || s.Incarnation == "" {
		return nil, fmt.Errorf("elector: asked %s, and %q answers", c.id, s.GetNodeId())
	}
	return s, nil
}
