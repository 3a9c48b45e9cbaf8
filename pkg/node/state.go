package node

import (
	"context"
	"sync"
	"time"

	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/record"
)

// state is the node's shared view of itself and of the cluster. The channel state.changed is closed and replaced on
// every update.
type state struct {
	mu      sync.Mutex
	changed chan struct{}

	serving bool // the node has begun to serve its ports
	role    pb.PrimaryState
	term    *primary.Term // set only while the node is an active or draining Primary
	remote  *remote       // set only while this node follows a Primary
	waits   string        // why the Primary's writes are blocked, as reported to this replica; empty if they are not
	cluster *pb.ClusterState

	steppedDown *pb.Resignation // the last resignation that was not withdrawn, or nil
	handing     bool            // the term is draining for a step-down, not for a shutdown

	stopping      chan struct{} // closed when the node begins to stop
	waitersFailed chan struct{} // closed when requests can no longer reach any Primary through this node

	leaderless time.Time     // when the node lost its leader; zero while it has one
	lost       chan struct{} // see Lost
}

func newState() *state {
	s := &state{
		changed: make(chan struct{}),
		lost:    make(chan struct{}),
		role:    pb.PrimaryState_PRIMARY_STATE_REPLICA,
		cluster: &pb.ClusterState{}, stopping: make(chan struct{}), waitersFailed: make(chan struct{}),
	}
	s.loseLeader()
	return s
}

// update calls f with the lock held, and wakes all waiters.
func (s *state) update(f func(*state)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s)
	close(s.changed)
	s.changed = make(chan struct{})
}

// wake wakes all waiters, after a change of something outside the state that they also look at.
func (s *state) wake() { s.update(func(*state) {}) }

// Changed returns a channel that is closed at the next change.
func (s *state) Changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

func (s *state) setRole(role pb.PrimaryState, term *primary.Term) {
	s.update(func(s *state) {
		s.role, s.term, s.handing = role, term, false
		if term != nil {
			s.gainLeader()
		} else if s.leaderless.IsZero() {
			s.loseLeader()
		}
	})
}

// setCutOff records whether the given term has lost contact with the voters, the bucket and the electors. The Primary
// can't tell whether it has a successor. So the term continues, but clients that require a leader are sent to other
// nodes.
func (s *state) setCutOff(term *primary.Term, cutOff bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.term != term:
	case !cutOff:
		s.gainLeader()
	case s.leaderless.IsZero():
		s.loseLeader()
	}
}

// setRemote records the Primary that this node follows, or nil.
func (s *state) setRemote(r *remote) {
	s.update(func(s *state) {
		s.remote, s.waits = r, ""
		if r != nil {
			s.gainLeader()
		} else if s.leaderless.IsZero() {
			s.loseLeader()
		}
	})
}

// followedEpoch returns the epoch of the Primary that this node follows, or 0.
func (s *state) followedEpoch() record.Epoch {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.remote == nil || s.remote.over() {
		return 0
	}
	return s.remote.epoch
}

// setWritesWait records why the followed Primary's writes are blocked, or "" if they are not.
func (s *state) setWritesWait(why string) { s.update(func(s *state) { s.waits = why }) }

func (s *state) writesWait() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.waits
}

// start marks the node as serving its ports.
func (s *state) start() { s.update(func(s *state) { s.serving = true }) }

// stop marks the node as stopping, so that it is never elected again. Call it only once.
func (s *state) stop() { s.update(func(s *state) { close(s.stopping) }) }

// failWaiters fails all current and future waits for a Primary.
func (s *state) failWaiters() {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.waitersFailed:
	default:
		close(s.waitersFailed)
	}
}

func (s *state) isStopping() bool {
	select {
	case <-s.stopping:
		return true
	default:
		return false
	}
}

// gainLeader and loseLeader are called with the lock held (or before the state is shared).
func (s *state) gainLeader() {
	s.leaderless = time.Time{}
	select {
	case <-s.lost:
		s.lost = make(chan struct{})
	default:
	}
}

func (s *state) loseLeader() { s.leaderless = time.Now() }

// giveUpOnLeader closes the channel of Lost, unless the node has found a leader meanwhile.
func (s *state) giveUpOnLeader() {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.lost:
	default:
		if !s.leaderless.IsZero() {
			close(s.lost)
		}
	}
}

// HasLeader reports whether there is a Primary.
func (s *state) HasLeader() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leaderless.IsZero()
}

// Lost returns a channel that is closed when requests that require a leader should stop waiting.
func (s *state) Lost() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lost
}

// current returns the active term, or nil and a channel that is closed at the next change.
func (s *state) current() (*primary.Term, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.term != nil && s.term.Err() == nil {
		return s.term, nil
	}
	return nil, s.changed
}

// leader returns the Primary that requests go to, which is this node's own term or the Primary that this node follows.
// If there is neither, it returns nil and a channel that is closed at the next change.
func (s *state) leader() (etcdapi.Primary, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.term != nil && s.term.Err() == nil:
		return s.term, nil
	case s.remote != nil && !s.remote.over():
		return s.remote, nil
	}
	return nil, s.changed
}

// leaderlessSince returns when the node lost its Primary, or zero if it has one.
func (s *state) leaderlessSince() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leaderless
}

// withMembers returns the cluster's state if it lists any member, or nil and a channel that is closed at the next change.
func (s *state) withMembers() (*pb.ClusterState, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.cluster.Members) > 0 {
		return s.cluster, nil
	}
	return nil, s.changed
}

// started reports whether the node has begun to serve its ports.
func (s *state) started() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.serving
}

func (s *state) currentRole() pb.PrimaryState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.role
}

// ClusterState returns the last state received from an elector. Its Seq is 0 if there was none. The caller must not
// modify it.
func (n *Node) ClusterState() *pb.ClusterState { return n.state.clusterState() }

func (s *state) clusterState() *pb.ClusterState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cluster
}

// alone reports whether this is the only known node.
func (n *Node) alone() bool {
	cs := n.ClusterState()
	for _, m := range cs.Members {
		if m.NodeId != n.o.NodeID {
			return false
		}
	}
	return true
}

// signal wakes the receiver of c, which has capacity 1, unless an earlier signal is still pending.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// until returns a context that ends as soon as over returns true. It checks over at each change of
// the node's state. The returned function cancels the context, and waits for the checks to end.
func (s *state) until(ctx context.Context, over func(*pb.ClusterState) bool) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			changed := s.Changed()
			if over(s.clusterState()) {
				cancel(primary.ErrDeposed)
			}
			select {
			case <-ctx.Done():
			case <-changed:
			}
		}
	})
	return ctx, func() { cancel(nil); watching.Wait() }
}

// untilStopping calls f if the node begins to stop. Calling the returned function cancels that.
func (s *state) untilStopping(f func()) (end func()) {
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case <-s.stopping:
			f()
		case <-done:
		}
	}()
	return func() { close(done); <-ended }
}
