package leaderlock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// retryAfter is the pause after a failed renewal. It is short because the holder must succeed before the lock times
// out.
const retryAfter = 500 * time.Millisecond

// renewal keeps the lock for one term. While its loop method runs, no other goroutine accesses the fields held, written
// and pending.
type renewal struct {
	l       *Lock
	held    seen                 // the version last known to be ours
	written time.Time            // when the last successful write was sent
	pending map[string]time.Time // send times of the writes with unknown outcome, by write id
	cancel  context.CancelCauseFunc
	expiry  *time.Timer
	over    bool // the term has ended permanently; guarded by Lock.mu
}

// renewed records that r.held was written successfully, by a request that was sent at the given time.
func (r *renewal) renewed(sent time.Time) {
	r.written, r.pending = sent, map[string]time.Time{}
	r.extend(sent)
}

// extend lets the term continue, counting from the time at which the request that confirmed r.held was sent.
func (r *renewal) extend(sent time.Time) {
	r.l.mu.Lock()
	if !r.over {
		r.l.lastSent, r.l.renewal, r.l.quiet = sent, r.held.WriteID, r.held.Quiet
		r.l.deputies.known(r.held.Standby)
	}
	r.l.mu.Unlock()
	left := limitOf(r.l.o.Timeout) + r.l.o.Overstay - elapsed(sent, time.Now())
	if r.expiry == nil {
		r.expiry = time.AfterFunc(left, func() {
			r.end(fmt.Errorf("%w: %s could not be renewed within %v", ErrLost, r.l.o.Key, r.l.o.Timeout+r.l.o.Overstay))
		})
		return
	}
	// If the timer has already fired, the term stays cancelled, and Reset is harmless.
	r.expiry.Reset(left)
}

// end revokes the right to act, and then cancels the leader's context.
func (r *renewal) end(cause error) {
	r.l.mu.Lock()
	r.over, r.l.lastSent, r.l.renewal, r.l.quiet = true, time.Time{}, "", false
	r.l.mu.Unlock()
	r.cancel(cause)
}

func (r *renewal) stop() { r.expiry.Stop() }

func (r *renewal) loop(ctx context.Context) {
	for err := r.waitUntilDue(ctx); err == nil; {
		switch err = r.renew(ctx); {
		case err == nil:
			err = r.waitUntilDue(ctx)
		case errors.Is(err, ErrLost):
			r.end(err)
			return
		case isPermanent(err):
			r.end(fmt.Errorf("%w: %w", ErrLost, err))
			return
		default:
			r.l.o.Logger.Warn("renewing the leader lock failed, trying again", "event", logevent.LeaderLockRenewalFailed, "key", r.l.o.Key, "error", err)
			err = wait.For(ctx, retryAfter)
		}
	}
}

// waitUntilDue waits for RenewEvery. It returns early if the deputy falls silent, so that the next renewal can drop
// it.
func (r *renewal) waitUntilDue(ctx context.Context) error {
	for due := time.Now().Add(r.l.o.RenewEvery); ; {
		left := r.l.sureFor(time.Until(due))
		if left <= 0 {
			return nil
		}
		if err := wait.For(ctx, left); err != nil {
			return err
		}
	}
}

// renew makes one attempt to renew the lock. It returns ErrLost if the lock is no longer ours. After any other error,
// the renewal is unconfirmed.
func (r *renewal) renew(ctx context.Context) error {
	if r.mayRenewByReading(time.Now()) {
		if err := r.renewByReading(ctx); err != nil || r.l.mayBeQuiet() {
			return err
		}
	}
	b := r.l.holding()
	b.Standby = r.l.nameDeputy()
	b.Quiet = r.l.mayBeQuiet()
	next, sent, err := r.l.swap(ctx, r.held, b)
	if err == nil {
		r.held = next
		r.renewed(sent)
		return nil
	}
	if errors.Is(err, objectstore.ErrUnavailable) || isPermanent(err) {
		return err
	}
	r.pending[next.WriteID] = sent
	return r.resolve(ctx, err)
}

// resolve reads the lock to learn the outcome of the pending writes.
func (r *renewal) resolve(ctx context.Context, cause error) error {
	now, err := r.l.read(ctx)
	if err != nil {
		return fmt.Errorf("%w; reading it back: %w", cause, err)
	}
	switch classify(now, r.held, r.pending) {
	case ours:
		r.held = now
		r.renewed(r.pending[now.WriteID])
		return nil
	case unchanged:
		return cause
	case knockedOn:
		r.adoptKnock(now)
		return r.renew(ctx) // at most once, because nobody knocks on an ordinary version
	}
	return r.lostTo(now)
}

// lostTo returns the error for a lock that another process has changed.
func (r *renewal) lostTo(now seen) error {
	if now.Challenger.Session != "" {
		return fmt.Errorf("%w: %q has asked for %s", ErrLost, now.Challenger.LeaderID, r.l.o.Key)
	}
	return fmt.Errorf("%w: %s is held by %q", ErrLost, r.l.o.Key, now.LeaderID)
}

type verdict int

const (
	lost      verdict = iota
	ours              // one of the pending writes succeeded
	unchanged         // our previous version is still current
	knockedOn         // a waiter has knocked on our previous version, or on a pending one
)

// classify compares the current lock with the holder's own writes. All pending writes are conditional on the same
// version, so at most one of them can succeed.
func classify(now, held seen, pending map[string]time.Time) verdict {
	if now.version == "" {
		return lost
	}
	if _, ok := pending[now.WriteID]; ok {
		return ours
	}
	if now.version == held.version {
		return unchanged
	}
	if _, onPending := pending[now.KnockOn]; onPending || now.KnockOn == held.WriteID {
		return knockedOn
	}
	return lost
}

// release gives the lock up so that a successor needn't wait for the timeout. It
// may fail: the lock then goes stale by itself.
func (l *Lock) release(ctx context.Context, r *renewal, drained bool) {
	l.awaitVacant()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.o.requestTimeout())
	defer cancel()
	from := r.held
	if len(r.pending) > 0 || from.Quiet {
		if now, err := l.read(ctx); err == nil && classify(now, from, r.pending) != lost {
			from = now
		}
	}
	if _, _, err := l.changeHolder(ctx, from, l.releasing(drained)); err != nil {
		l.o.Logger.Info("leader lock not released, it will go stale", "event", logevent.LeaderLockNotReleased, "key", l.o.Key, "reason", err)
		return
	}
	l.note(Holder{})
	l.o.Logger.Info("leadership released", "event", logevent.LeaderLockReleased, "key", l.o.Key)
}
