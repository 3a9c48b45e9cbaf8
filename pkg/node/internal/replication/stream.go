package replication

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// stream is the Primary's end of one replica's stream. Three goroutines share it: a receiver, a sender that starts
// after the handshake, and the RPC handler. The handler does no I/O, so it can always return and thereby unblock the
// others.
type stream struct {
	feed   *Feed
	rpc    peerpb.Peer_FollowServer
	peer   string // the node id in the replica's certificate
	ctx    context.Context
	cancel context.CancelCauseFunc
	wake   chan struct{} // signals that there may be something to send; capacity 1

	// Guarded by feed.mu.
	lastContact time.Time
	agreed      bool
	unhealthy   bool // the result of the last call of checkSilence
	state       streamState
	noted       note
}

// note holds the metadata of an Append message, that is, everything except the records.
type note struct {
	committed, compaction record.Revision
	round                 uint64
	query                 compactionQuery
	writesWait            string
}

// Serve serves one replica's stream until it ends. peer is the node id in the replica's certificate.
func (f *Feed) Serve(peer string, rpc peerpb.Peer_FollowServer) error {
	s := &stream{feed: f, rpc: rpc, peer: peer, wake: make(chan struct{}, 1), lastContact: time.Now()}
	s.ctx, s.cancel = context.WithCancelCause(rpc.Context())
	defer s.cancel(errReturned)
	defer context.AfterFunc(f.ctx, func() { s.cancel(context.Cause(f.ctx)) })()
	if !f.goFunc(func() { s.cancel(s.receive()) }) {
		return status.Errorf(codes.FailedPrecondition, "replication: epoch %d is over: %v", f.cfg.Epoch, context.Cause(f.ctx))
	}
	err := s.watch()
	s.cancel(err) // cancel first, so that f.enter can't register the stream after f.leave has run
	f.leave(s)
	return s.status(err)
}

// watch waits until the stream ends or the replica has been silent for too long.
func (s *stream) watch() error {
	for {
		select {
		case <-s.ctx.Done():
			return context.Cause(s.ctx)
		case now := <-wait.Tick(s.feed.cfg.HeartbeatInterval):
			if s.feed.checkSilence(s, now) {
				return fmt.Errorf("%w: more than %v", ErrSilent, s.feed.silence())
			}
		}
	}
}

// checkSilence signals a change in the replica's health, and reports whether the stream has timed out.
func (f *Feed) checkSilence(s *stream, now time.Time) (giveUp bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if c := f.copies[s.state.ref.NodeID]; c != nil && c.stream == s && s.agreed {
		if unhealthy := !f.healthyLocked(c, now); unhealthy != s.unhealthy {
			s.unhealthy = unhealthy
			notify(f.changed)
		}
	}
	return now.Sub(s.lastContact) > f.silence()
}

// leave unregisters the stream, but keeps the replica's acks.
func (f *Feed) leave(s *stream) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if c := f.copies[s.state.ref.NodeID]; c != nil && c.stream == s {
		c.stream, c.left = nil, time.Now()
		f.countLocked()
		notify(f.changed)
		f.tellWaitersLocked()
	}
}

func (f *Feed) countLocked() {
	n := 0
	for _, c := range f.copies {
		if c.connected() {
			n++
		}
	}
	f.cfg.Metrics.followers.Set(float64(n))
}

// status logs the end of the stream, and converts err to the status for the replica.
func (s *stream) status(err error) error {
	log := s.feed.cfg.Logger.With("node", s.peer)
	if _, ok := status.FromError(err); ok || errors.Is(err, errLeft) || errors.Is(err, errBehind) {
		log.Debug("follower's stream ended", "event", logevent.FollowerLeft, "reason", err)
		if ok {
			return err
		}
		return nil
	}
	log.Info("follower's stream ended", "event", logevent.FollowerLeft, "reason", err)
	switch {
	case s.feed.ctx.Err() != nil:
		return status.Errorf(codes.FailedPrecondition, "replication: epoch %d is over: %v", s.feed.cfg.Epoch, err)
	case errors.Is(err, ErrProtocol):
		return status.Error(codes.InvalidArgument, err.Error())
	case errors.Is(err, errReplaced):
		return status.Error(codes.Aborted, err.Error())
	}
	return status.Error(codes.Unavailable, err.Error())
}

// receive handles the replica's messages: the Hello, the rest of the handshake, then acks.
func (s *stream) receive() error {
	hello, err := s.recv()
	if err != nil {
		return err
	}
	held, err := s.greet(hello.GetHello())
	if err != nil {
		return err
	}
	if err := s.agree(held); err != nil {
		return err
	}
	for {
		msg, err := s.recv()
		if err != nil {
			return err
		}
		if err := s.feed.handleAck(s, msg.GetReceipt()); err != nil {
			return err
		}
	}
}

func (s *stream) recv() (*peerpb.FollowRequest, error) {
	msg, err := s.rpc.Recv()
	switch {
	case errors.Is(err, io.EOF):
		return nil, errLeft
	case err != nil:
		return nil, err
	}
	s.feed.mu.Lock()
	s.lastContact = time.Now()
	s.feed.mu.Unlock()
	return msg, nil
}

// greet validates the Hello, and registers s as the node's only stream.
func (s *stream) greet(h *peerpb.Hello) (tail record.Pos, err error) {
	f := s.feed
	if h == nil || h.Node == nil || h.Node.NodeId == "" || h.Node.Incarnation == "" {
		return tail, fmt.Errorf("%w: a stream begins with a hello that names the node and its incarnation", ErrProtocol)
	}
	ref := registry.NodeRef{NodeID: h.Node.NodeId, Incarnation: h.Node.Incarnation}
	tail = position(h.Tail)
	if ref.NodeID != s.peer {
		return tail, status.Errorf(codes.PermissionDenied, "replication: hello of node %q with the certificate of node %q", ref.NodeID, s.peer)
	}
	if ref.NodeID == f.cfg.Self.NodeID {
		return tail, status.Errorf(codes.FailedPrecondition, "replication: %v is the Primary itself", f.cfg.Self)
	}
	if seen := max(record.Epoch(h.Epoch), tail.Epoch); seen > f.cfg.Epoch {
		f.cfg.HigherEpoch(seen)
		return tail, status.Errorf(codes.FailedPrecondition, "replication: this Primary's epoch is %d, not %d", f.cfg.Epoch, seen)
	}
	if record.Epoch(h.Epoch) != f.cfg.Epoch {
		return tail, status.Errorf(codes.FailedPrecondition, "replication: this Primary's epoch is %d, not %d", f.cfg.Epoch, h.Epoch)
	}
	if !h.Compressed { // releases before 0.6.0 would misread the records
		return tail, status.Error(codes.FailedPrecondition, "replication: a release before 0.6.0 can't follow this Primary: upgrade it")
	}
	return tail, f.enter(s, ref)
}

// enter registers s as the node's stream, replacing any older one, unless s is already cancelled. It discards the acks
// of another incarnation, whose disk is gone.
func (f *Feed) enter(s *stream, ref registry.NodeRef) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.ctx.Err() != nil {
		return context.Cause(s.ctx)
	}
	s.state = streamState{ref: ref, epoch: f.cfg.Epoch, stream: rand.Uint64()}
	c := f.copies[ref.NodeID]
	if c != nil && c.stream != nil {
		c.stream.cancel(errReplaced)
	}
	if c == nil || c.ref != ref {
		c = &replicaCopy{ref: ref}
		f.copies[ref.NodeID] = c
	}
	c.stream = s
	maps.DeleteFunc(f.copies, func(_ string, c *replicaCopy) bool { return c.stream == nil && time.Since(c.left) > rememberLeft })
	f.cfg.Metrics.streamsServed.Inc()
	f.countLocked()
	notify(f.changed)
	return nil
}

// agree proposes agreement points until the replica accepts one with its first ack, and then starts the sender.
func (s *stream) agree(held record.Pos) error {
	for first, last := true, (record.Pos{}); ; first = false {
		pos, known, err := s.feed.common(held)
		if err != nil {
			return err
		}
		if !known || s.feed.behind(pos.Revision) {
			return s.sendBehind()
		}
		if !first && !descends(last, pos) {
			return fmt.Errorf("%w: it holds %v instead of %v", ErrProtocol, held, last)
		}
		last = pos
		msg := &peerpb.Agreement{Stream: s.state.stream, Pos: &peerpb.Pos{Epoch: int64(pos.Epoch), Revision: int64(pos.Revision)}}
		if err := s.rpc.Send(&peerpb.FollowResponse{Message: &peerpb.FollowResponse_Agreement{Agreement: msg}}); err != nil {
			return err
		}
		answer, err := s.recv()
		if err != nil {
			return err
		}
		if r := answer.GetReceipt(); r != nil {
			return s.begin(pos, r)
		}
		if held = position(answer.GetHeld()); held.Revision != pos.Revision {
			return fmt.Errorf("%w: requested revision %d, got %v", ErrProtocol, pos.Revision, held)
		}
	}
}

// common applies history.commonWith to the current history.
func (f *Feed) common(held record.Pos) (record.Pos, bool, error) {
	f.mu.Lock()
	h := history{starts: f.starts, end: record.Pos{Epoch: f.cfg.Epoch, Revision: f.last}}
	f.mu.Unlock()
	return h.commonWith(held)
}

// begin checks that the first ack matches pos, and starts sending the records after it.
func (s *stream) begin(pos record.Pos, first *peerpb.Receipt) error {
	f := s.feed
	f.mu.Lock()
	s.state.sent = pos.Revision
	f.mu.Unlock()
	if record.Revision(first.Revision) != pos.Revision {
		return fmt.Errorf("%w: first receipt of revision %d, agreed on %v", ErrProtocol, first.Revision, pos)
	}
	if err := f.handleAck(s, first); err != nil {
		return err
	}
	f.cfg.Logger.Info("follower agreed", "event", logevent.FollowerJoined, "node", s.state.ref, "agreed", pos)
	if !f.goFunc(func() { s.cancel(s.send()) }) {
		return context.Cause(f.ctx)
	}
	return nil
}

// handleAck processes an ack that arrived on stream s. The ack counts only if s is still the node's newest stream.
func (f *Feed) handleAck(s *stream, r *peerpb.Receipt) error {
	if r == nil {
		return fmt.Errorf("%w: expected a receipt after the agreement", ErrProtocol)
	}
	if seen := record.Epoch(r.Epoch); seen > f.cfg.Epoch {
		f.cfg.HigherEpoch(seen)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	c := f.copies[s.state.ref.NodeID]
	if c == nil || c.stream != s {
		return errReplaced
	}
	answered := s.state.answer.number
	if err := s.state.accept(r); err != nil {
		return err
	}
	if !s.agreed {
		s.agreed = true
		f.countLocked()
	}
	c.ack = max(c.ack, s.state.ack)
	f.trimLocked()
	c.published, c.needed = record.Revision(r.PublishedRevision), record.Revision(r.NeededRevision)
	if r.Round > c.round || s.state.answer.number > answered {
		c.round = max(c.round, r.Round)
		f.tellWaitersLocked()
	}
	f.cfg.Metrics.acks.Inc()
	notify(f.changed)
	return nil
}

func (s *stream) sendBehind() error {
	s.feed.cfg.Metrics.behind.Inc()
	if err := s.rpc.Send(&peerpb.FollowResponse{Message: &peerpb.FollowResponse_Behind{Behind: &peerpb.Behind{}}}); err != nil {
		return err
	}
	return errBehind
}

func position(p *peerpb.Pos) record.Pos {
	return record.Pos{Epoch: record.Epoch(p.GetEpoch()), Revision: record.Revision(p.GetRevision())}
}
