package primary

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Why a Primary that was asked to hand over remains Primary.
var (
	// ErrBusy: it hands over already.
	ErrBusy = errors.New("primary: handing over already")
	// ErrNoSuccessor: no other node could take over now.
	ErrNoSuccessor = errors.New("primary: no other node could take over")
	// ErrSuccessorUnhealthy: the node that is to take over can't now.
	ErrSuccessorUnhealthy = errors.New("primary: the node can't take over")
	// ErrSuccessorBehind: none that may take over came to hold everything in time.
	ErrSuccessorBehind = errors.New("primary: no node that may take over came to hold everything in time")
	// ErrNotFlushed: object storage did not take everything in time.
	ErrNotFlushed = errors.New("primary: object storage did not take everything in time")
)

// ErrMayEnd: the term was to be handed over, and whether it goes on is not known: it may
// end, now or later.
var ErrMayEnd = errors.New("primary: handing over, with unknown outcome")

// HandOver is Drain for a Primary that stays: it keeps its place among the voters, and
// ends the term only once the node named successor, or if successor is empty any that could take
// over, holds everything durably, so that it can be chosen rather than this one. If that
// can't be, or not before ctx ends, the term goes on and takes writes again: those that
// came meanwhile were refused with ErrDraining. Any error but ErrNotPrimary and ErrMayEnd
// says so.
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
		return fmt.Errorf("primary: looking for who could take over: %w", err)
	}
	if t.overdueBacklog() != nil { // writes would wait for all of it
		return fmt.Errorf("%w: %w", ErrNotFlushed, errBacklog)
	}
	t.draining.Store(true)
	err := t.answerAll(ctx)
	if err == nil {
		_, err = t.request(ctx, request{kind: handOver, successor: successor})
	}
	if err == nil {
		t.Stop(ErrStopped)
		return t.handedOver()
	}
	return t.cancelHandOver(successor, err)
}

// handedOver: the term is over, which is a hand-over only if nothing else ended it.
func (t *Term) handedOver() error {
	if err := t.Err(); !errors.Is(err, ErrStopped) {
		return fmt.Errorf("%w: %w", ErrNotPrimary, err)
	}
	return nil
}

// withdrawTimeout bounds a question to the committer, which never waits for anything.
const withdrawTimeout = 10 * time.Second

// cancelHandOver takes the hand-over to successor back, which failed for cause, unless it has succeeded
// by now.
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

// handing is the part of the committer that hands over.

// successors lists the followers that could take over now; only the one named, if one is. Where
// acks may have committed writes, they are voters: others may lack what is acknowledged.
func (c *committer) successors(named string) []Follower {
	s := c.ruleInputs()
	var out []Follower
	for _, f := range c.followers {
		if (named == "" || f.Ref.NodeID == named) && f.Ref != c.r.cfg.Self && s.mayInherit(f, c.recorded) {
			out = append(out, f)
		}
	}
	return out
}

// noSuccessor says why there is none, or nil.
func (c *committer) noSuccessor(named string) error {
	switch {
	case len(c.successors(named)) > 0:
		return nil
	case named == "":
		return ErrNoSuccessor
	}
	for _, f := range c.followers {
		if f.Ref.NodeID != named || !f.Connected {
			continue
		}
		return fmt.Errorf("%w: %s follows; in time: %t, up to revision %d, the object log is at %d, voter: %t",
			ErrSuccessorUnhealthy, f.Ref, f.Healthy, f.Receipt, c.ledger.logged, votes(c.recorded, f.Ref))
	}
	return fmt.Errorf("%w: %s doesn't follow this Primary", ErrSuccessorUnhealthy, named)
}

// inherited: one that may take over holds everything that was assigned.
func (c *committer) inherited(named string) bool {
	for _, f := range c.successors(named) {
		if f.Receipt >= c.ledger.assigned {
			return true
		}
	}
	return false
}

// withdrawHandOver forgets that this term was to end, if it was told so far, and says what
// a hand-over to the one named waited for.
func (c *committer) withdrawHandOver(named string) error {
	if q := c.leaving; q != nil && q.kind == handOver {
		c.leaving = nil
		c.stay()
	}
	if flushed := len(c.inFlight)+len(c.unlogged) == 0 && !c.logging; flushed && !c.inherited(named) {
		return ErrSuccessorBehind
	}
	return fmt.Errorf("%w: it is at revision %d of %d", ErrNotFlushed, c.ledger.logged, c.ledger.assigned)
}
