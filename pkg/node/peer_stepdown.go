package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/record"
)

// handOverTimeout bounds a requested hand-over, which blocks writes. It is half the time that writes wait for a
// Primary, so they still succeed if the hand-over fails.
const handOverTimeout = 5 * time.Second

// StepDown ends this node's term of epoch on request, and tells electors which successor it prefers. The node keeps
// running. A *peer.StepDownRefused means that the request did not end the term.
func (p peerNode) StepDown(ctx context.Context, successor string, epoch record.Epoch) (*pb.StepDownResponse, error) {
	n := p.n
	r, _ := n.state.current()
	if r == nil || r.Epoch() != epoch {
		return nil, p.notPrimary(epoch)
	}
	if err := p.mayStepDown(successor); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	defer n.state.untilStopping(cancel)()

	hint := &pb.Resignation{Epoch: int64(epoch), Successor: successor}
	if !n.state.beginHandOver(r, hint) {
		return nil, refused(pb.StepDownRefusal_REASON_BUSY, errors.New("node: already handing over or stopping"))
	}
	n.log.Info("stepping down on request", "event", logevent.PrimarySteppingDown, "epoch", epoch, "successor", successor)
	if err := r.HandOver(ctx, successor); err != nil {
		now := n.state.endHandOver(r)
		n.log.Warn("did not step down", "event", logevent.PrimaryStepDownFailed, "epoch", epoch, "successor", successor, "error", err)
		return nil, p.handOverFailed(epoch, err, now)
	}
	tail := n.mvcc.Tail()
	return &pb.StepDownResponse{Epoch: int64(epoch), Tail: &pb.Pos{Epoch: int64(tail.Epoch), Revision: int64(tail.Revision)}}, nil
}

// MoveLeader steps down in favour of the given member, and waits until that member is elected.
func (b backend) MoveLeader(ctx context.Context, member uint64) error {
	n := b.n
	r, _ := n.state.current()
	if r == nil {
		return rpctypes.ErrGRPCNotLeader
	}
	cs := n.ClusterState()
	i := slices.IndexFunc(cs.Members, func(m *pb.Member) bool { return m.MemberId == member })
	if i < 0 {
		return rpctypes.ErrGRPCBadLeaderTransferee
	}
	successor := cs.Members[i].NodeId
	if successor == n.o.NodeID {
		return nil
	}
	_, err := peerNode{n}.StepDown(ctx, successor, r.Epoch())
	var no *peer.StepDownRefused
	switch {
	case errors.As(err, &no) && no.Reason == pb.StepDownRefusal_REASON_NOT_PRIMARY:
		return rpctypes.ErrGRPCNotLeader
	case errors.As(err, &no):
		return status.Errorf(codes.FailedPrecondition, "netsy: the leader stays: %v", err)
	case err != nil:
		return err
	}
	elected, err := n.awaitState(ctx, func() (string, <-chan struct{}) { return n.state.primaryAfter(r.Epoch()) })
	if err == nil && elected != successor {
		return status.Errorf(codes.Aborted, "netsy: %s was elected instead of %s", elected, successor)
	}
	return err
}

// primaryAfter returns the Primary of an epoch after the given one, or "" if none is known yet, and a channel that is
// closed at the next change.
func (s *state) primaryAfter(epoch record.Epoch) (nodeID string, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if record.Epoch(s.cluster.Epoch) > epoch {
		nodeID = s.cluster.Primary.GetNodeId()
	}
	return nodeID, s.changed
}

// mayStepDown rejects requests that can't succeed, before any write is blocked.
func (p peerNode) mayStepDown(successor string) error {
	n := p.n
	cs := n.ClusterState()
	known := slices.ContainsFunc(cs.Members, func(m *pb.Member) bool { return m.NodeId == successor })
	switch {
	case successor == n.o.NodeID:
		return refused(pb.StepDownRefusal_REASON_SELF, fmt.Errorf("node: %s is the Primary", successor))
	case successor != "" && !known:
		return refused(pb.StepDownRefusal_REASON_UNKNOWN_NODE, fmt.Errorf("node: %q is not a member of the cluster", successor))
	case n.health.WhyUnfit(successor) != "": // no elector would choose it
		return refused(pb.StepDownRefusal_REASON_UNFIT,
			fmt.Errorf("node: %s is unfit to lead: %s", successor, n.health.WhyUnfit(successor)))
	case n.alone():
		return refused(pb.StepDownRefusal_REASON_ALONE, errors.New("node: no other node is a member of the cluster"))
	case !n.recentContact():
		return refused(pb.StepDownRefusal_REASON_NO_ELECTOR, errors.New("node: no elector has responded recently, so no successor would be elected"))
	}
	return nil
}

// handOverFailed converts the error of a hand-over into a refusal, unless the outcome is unknown.
func (p peerNode) handOverFailed(epoch record.Epoch, err error, now afterHandOver) error {
	switch {
	case errors.Is(err, primary.ErrMayEnd):
		return err
	case now == isOver:
		return p.notPrimary(epoch) // the term ended for another reason
	case now == stops:
		return refused(pb.StepDownRefusal_REASON_BUSY, fmt.Errorf("node: the node is stopping, which hands over anyway: %w", err))
	}
	for is, reason := range map[error]pb.StepDownRefusal_Reason{
		primary.ErrNoSuccessor: pb.StepDownRefusal_REASON_ALONE, primary.ErrSuccessorUnhealthy: pb.StepDownRefusal_REASON_UNFIT,
		primary.ErrSuccessorBehind: pb.StepDownRefusal_REASON_BEHIND, primary.ErrNotFlushed: pb.StepDownRefusal_REASON_STORAGE_AWAY,
	} {
		if errors.Is(err, is) {
			return refused(reason, err)
		}
	}
	return refused(pb.StepDownRefusal_REASON_BUSY, err) // another hand-over is running, or this one never started
}

func (p peerNode) notPrimary(epoch record.Epoch) error {
	n := p.n
	cs := n.ClusterState()
	e := refused(pb.StepDownRefusal_REASON_NOT_PRIMARY, fmt.Errorf("%w of epoch %d", primary.ErrNotPrimary, epoch))
	if cs.Primary.GetNodeId() != n.o.NodeID {
		e.Primary = cs.Primary
	}
	return e
}

func refused(reason pb.StepDownRefusal_Reason, err error) *peer.StepDownRefused {
	return &peer.StepDownRefused{Reason: reason, Err: err}
}

// beginHandOver marks r as draining, and publishes the hint so that electors have it before the term ends.
func (s *state) beginHandOver(r *primary.Term, hint *pb.Resignation) (ok bool) {
	s.update(func(s *state) {
		if ok = s.term == r && s.role == pb.PrimaryState_PRIMARY_STATE_ACTIVE && !s.isStopping(); ok {
			s.role, s.steppedDown, s.handing = pb.PrimaryState_PRIMARY_STATE_DRAINING, hint, true
		}
	})
	return ok
}

// afterHandOver is the state of a term after a failed hand-over.
type afterHandOver string

const (
	continues afterHandOver = "it continues"
	stops     afterHandOver = "the node stops"
	isOver    afterHandOver = "it is over"
)

// endHandOver withdraws the hint, and makes r active again if it is still running.
func (s *state) endHandOver(r *primary.Term) (now afterHandOver) {
	s.update(func(s *state) {
		s.steppedDown = nil
		switch {
		case s.stops():
			now = stops
		case s.term != r || r.Err() != nil:
			now = isOver
		default:
			now, s.role, s.handing = continues, pb.PrimaryState_PRIMARY_STATE_ACTIVE, false
		}
	})
	return now
}

// ending reports whether the node is stopping, or only stepping down as Primary.
func (s *state) ending() (stopping, handsOver bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stops(), s.handing && !s.stops()
}

// stops reports whether a shutdown has begun. It also checks the role, because runRoles may start draining before
// s.stop is called. The caller holds mu.
func (s *state) stops() bool {
	return s.isStopping() || (s.role == pb.PrimaryState_PRIMARY_STATE_DRAINING && !s.handing)
}

// resignation returns a copy of steppedDown.
func (s *state) resignation() *pb.Resignation {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.steppedDown == nil {
		return nil
	}
	return proto.CloneOf(s.steppedDown)
}
