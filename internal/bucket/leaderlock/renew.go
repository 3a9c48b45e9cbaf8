package leaderlock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// retryAfter is the pause after a renewal that failed: short, since a holder that
// can't renew has only the rest of the timeout.
const retryAfter = 500 * time.Millisecond

// renewal keeps the lock for one term of its holder. Its loop is the only user of held and
// pending until it has ended.
type renewal struct {
	l       *Lock
	held    seen                 // the version last known to be ours
	pending map[string]time.Time // writes on top of held whose fate is unknown, by write id, with when they were sent
	cancel  context.CancelCauseFunc
	expiry  *time.Timer
	over    bool // guarded by Lock.mu: the term has ended, nothing revives it
}

// renewed records that held was written, sent when its request was, and lets the term last
// until then plus the limit.
func (r *renewal) renewed(sent time.Time) {
	r.pending = map[string]time.Time{}
	r.l.mu.Lock()
	if !r.over {
		r.l.lastSent, r.l.renewal = sent, r.held.WriteID
		r.l.standbys.known(r.held.Standby)
	}
	r.l.mu.Unlock()
	left := limitOf(r.l.o.Timeout) - elapsed(sent, time.Now())
	if r.expiry == nil {
		r.expiry = time.AfterFunc(left, func() {
			r.end(fmt.Errorf("%w: %s could not be renewed within %v", ErrLost, r.l.o.Key, r.l.o.Timeout))
		})
		return
	}
	// Reset fails to matter if the timer has fired: the ctx has ended for good.
	r.expiry.Reset(left)
}

// end ends the right to act, whatever the clock says, and then the leader's ctx.
func (r *renewal) end(cause error) {
	r.l.mu.Lock()
	r.over, r.l.lastSent, r.l.renewal = true, time.Time{}, ""
	r.l.mu.Unlock()
	r.cancel(cause)
}

func (r *renewal) stop() { r.expiry.Stop() }

func (r *renewal) loop(ctx context.Context) {
	for err := r.rest(ctx); err == nil; {
		switch err = r.renew(ctx); {
		case err == nil:
			err = r.rest(ctx)
		case errors.Is(err, ErrLost):
			r.end(err)
			return
		case hopeless(err):
			r.end(fmt.Errorf("%w: %w", ErrLost, err))
			return
		default:
			r.l.o.Logger.Warn("renewing the leader lock failed, trying again", "event", logevent.LeaderLockRenewalFailed, "key", r.l.o.Key, "error", err)
			err = wait.For(ctx, retryAfter)
		}
	}
}

// rest waits until the next renewal is due: after RenewEvery, or as soon as the standby isn't heard, to go on without it.
func (r *renewal) rest(ctx context.Context) error {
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

// renew tries once. ErrLost: the lock is someone else's. Any other error: not
// known to be renewed.
func (r *renewal) renew(ctx context.Context) error {
	next, sent, err := r.l.swap(ctx, r.held, r.l.o.LeaderID, r.l.nameStandby())
	if err == nil {
		r.held = next
		r.renewed(sent)
		return nil
	}
	if errors.Is(err, objectstore.ErrUnavailable) || hopeless(err) {
		return err
	}
	r.pending[next.WriteID] = sent
	return r.resolve(ctx, err)
}

// resolve looks at what became of the pending writes.
func (r *renewal) resolve(ctx context.Context, cause error) error {
	now, err := r.l.look(ctx)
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
	}
	if now.Challenger.Session != "" {
		return fmt.Errorf("%w: %q has asked for %s", ErrLost, now.Challenger.LeaderID, r.l.o.Key)
	}
	return fmt.Errorf("%w: %s is held by %q", ErrLost, r.l.o.Key, now.LeaderID)
}

type verdict int

const (
	lost      verdict = iota
	ours              // one of the pending writes is there
	unchanged         // what was held before is still there
)

// classify tells by write id what the lock as it is now means for a holder. All
// pending writes are conditional on the same version, so at most one of them ever lands.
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
	return lost
}

// release gives the lock up so that a successor needn't wait for the timeout. It
// may fail: the lock then goes stale by itself.
func (l *Lock) release(ctx context.Context, r *renewal) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.o.requestTimeout())
	defer cancel()
	from := r.held
	if len(r.pending) > 0 {
		now, err := l.look(ctx)
		if err == nil && classify(now, from, r.pending) == ours {
			from = now
		}
	}
	if _, _, err := l.changeHolder(ctx, from, ""); err != nil {
		l.o.Logger.Info("leader lock not released, it will go stale", "event", logevent.LeaderLockNotReleased, "key", l.o.Key, "reason", err)
		return
	}
	l.note(Holder{})
	l.o.Logger.Info("leadership released", "event", logevent.LeaderLockReleased, "key", l.o.Key)
}
