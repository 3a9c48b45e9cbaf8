package primary

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
)

// Reasons why a hand-over failed, leaving this node Primary.
var (
	// ErrBusy means that a hand-over is already in progress.
	ErrBusy = errors.New("primary: already handing over")
	// ErrNoSuccessor means that no other node can take over now.
	ErrNoSuccessor = errors.New("primary: no other node could take over")
	// ErrSuccessorUnhealthy means that the requested successor can't take over now.
	ErrSuccessorUnhealthy = errors.New("primary: the node can't take over")
	// ErrSuccessorBehind means that no eligible successor caught up in time.
	ErrSuccessorBehind = errors.New("primary: no eligible successor caught up in time")
	// ErrNotFlushed means that the backlog was not uploaded in time.
	ErrNotFlushed = errors.New("primary: the uploads to object storage did not finish in time")
)

// ErrMayEnd means that the outcome of a hand-over is unknown: the term may still end.
var ErrMayEnd = errors.New("primary: handing over, with unknown outcome")

// HandOver is like Drain, but the node remains a voter. It ends the term only once successor has durably stored every
// record, so that the election can prefer it to this node. An empty successor means any eligible node.
//
// Writes fail with ErrDraining meanwhile. If the hand-over is impossible or ctx ends first, the term continues and
// accepts writes again. That is the case after every error except ErrNotPrimary and ErrMayEnd.
func (t *Term) HandOver(ctx context.Context, successor string) error {
	select {
	case t.handing <- struct{}{}:
		defer func() { <-t.handing }()
	default:
		return ErrBusy
	}
	if over, err := t.request(ctx, request{kind: askSuccessor, successor: successor}); over {
		return ErrNotPrimary
	} else if err != nil {
		return fmt.Errorf("primary: finding a successor: %w", err)
	}
	if b := t.space.overdueBacklog(); b != nil && time.Since(b.loggedAt) > overdueAfter { // an election needs the bucket
		return fmt.Errorf("%w: %w", ErrNotFlushed, errBacklog)
	}
	t.draining.Store(true)
	err := t.answerAll(ctx)
	if err == nil {
		_, err = t.request(ctx, request{kind: handOver, successor: successor})
	}
	if err == nil {
		<-t.over
		return t.handedOver()
	}
	return t.cancelHandOver(successor, err)
}

// handedOver returns nil if the hand-over ended the term, and an error if something else did.
func (t *Term) handedOver() error {
	if err := t.Err(); ReasonOf(err) != HandedOver {
		return fmt.Errorf("%w: %w", ErrNotPrimary, err)
	}
	return nil
}

// withdrawTimeout bounds a withdraw request. The committer never blocks, so it should not expire.
const withdrawTimeout = 10 * time.Second

// cancelHandOver withdraws a hand-over after an error, which is passed as cause. The hand-over may turn out to have
// succeeded in the meantime.
func (t *Term) cancelHandOver(successor string, cause error) error {
	ctx, cancel := context.WithTimeout(context.Background(), withdrawTimeout)
	defer cancel()
	over, why := t.request(ctx, request{kind: withdraw, successor: successor})
	if over {
		<-t.over
		return t.handedOver()
	}
	t.draining.Store(false)
	if ctx.Err() != nil {
		return fmt.Errorf("%w: %w", ErrMayEnd, cause)
	}
	return fmt.Errorf("%w (%w)", why, cause)
}

// mayLeave reports whether a leaving Primary may end its term. Its writes must be in the object
// log, with mode object-storage recorded, or else pass to a successor. In a hand-over, the
// successor must have every record in either case.
func (c *committer) mayLeave(now time.Time) bool {
	switch q := c.leaving; {
	case q == nil || len(c.inFlight) > 0 || c.swapping:
		return false
	case c.mode() != byLog:
		return c.mayPassBacklog(now)
	case len(c.unlogged) > 0 || c.logging || !c.known || c.recorded.Mode != registry.ModeObjectStorage:
		return false
	default:
		return q.kind == leave || c.successorCaughtUp(q.successor)
	}
}

// mayPassBacklog reports whether the backlog is too long for writes to wait for, and a successor
// can be elected and upload it. An election needs the bucket, and a stopping node gives no promise.
func (c *committer) mayPassBacklog(now time.Time) bool {
	if !c.backlogTakesLong() || !c.successorCaughtUp(c.leaving.successor) {
		return false
	}
	var promises []registry.NodeRef
	for _, f := range c.successors("") {
		promises = append(promises, f.Ref)
	}
	if c.leaving.kind == handOver {
		promises = append(promises, c.term.cfg.Self)
	}
	if !quorum.EnoughPromises(c.recorded, promises) {
		return false
	}
	if !c.swapWindow.isOpen(now) {
		c.probeBucket(now)
		return false
	}
	return !c.swapWindow.awaitsDeletion() // an ended term would wait for it too, but serve no reads
}

// successors returns the replicas that could take over now. If the argument named is not empty, only the node with
// that id is considered. In mode quorum only voters qualify, because other nodes may lack acknowledged writes.
func (c *committer) successors(named string) []Replica {
	s := c.ruleInputs()
	var out []Replica
	for _, f := range c.replicas {
		if (named == "" || f.Ref.NodeID == named) && f.Ref != c.term.cfg.Self && s.mayInherit(f, c.recorded) {
			out = append(out, f)
		}
	}
	return out
}

// noSuccessor returns the reason why no successor is available, or nil if one is.
func (c *committer) noSuccessor(named string) error {
	switch {
	case len(c.successors(named)) > 0:
		return nil
	case named == "":
		return ErrNoSuccessor
	}
	for _, f := range c.replicas {
		if f.Ref.NodeID != named || !f.Connected {
			continue
		}
		return fmt.Errorf("%w: %s follows; in time: %t, up to revision %d, the object log is at %d, voter: %t",
			ErrSuccessorUnhealthy, f.Ref, f.Healthy, f.Receipt, c.ledger.logged, votes(c.recorded, f.Ref))
	}
	return fmt.Errorf("%w: %s doesn't follow this Primary", ErrSuccessorUnhealthy, named)
}

// successorCaughtUp reports whether an eligible successor has every assigned revision.
func (c *committer) successorCaughtUp(named string) bool {
	for _, f := range c.successors(named) {
		if f.Receipt >= c.ledger.assigned {
			return true
		}
	}
	return false
}

// withdrawHandOver cancels any hand-over in progress, and returns an error that describes what it was waiting for.
func (c *committer) withdrawHandOver(named string) error {
	if q := c.leaving; q != nil && q.kind == handOver {
		c.leaving = nil
		c.cancelFallback()
	}
	if flushed := len(c.inFlight)+len(c.unlogged) == 0 && !c.logging; flushed && !c.successorCaughtUp(named) {
		return ErrSuccessorBehind
	}
	return fmt.Errorf("%w: it is at revision %d of %d", ErrNotFlushed, c.ledger.logged, c.ledger.assigned)
}
