package compactor

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
)

// LockKey is the key of the compactors' lock.
const LockKey = "leader/compactor.json"

// lockWaitTimeout is how long a pass waits for the lock. It is long enough for a dead holder's lock to go stale.
const lockWaitTimeout = leaderlock.DefaultTimeout + 4*time.Second

// lockOverstay is how long a pass goes on while it can't renew the lock. Behind a rate limit, a merge's own reads crowd
// out most renewals, and a pass that stopped for that would never finish.
const lockOverstay = time.Minute

var (
	errBusy = errors.New("compactor: another compactor has the lock")
	errLost = errors.New("compactor: the lock was lost")
)

func randomSuffix() string { return strings.ToLower(rand.Text()[:8]) }

// quiet demotes Info messages to Debug, because a compactor's lock changes hands in every pass.
type quiet struct{ hclog.Logger }

func (l quiet) Info(msg string, args ...any) { l.Debug(msg, args...) }

// locked runs the pass while holding the lock. The lock only avoids duplicate work; correctness does not depend on it.
func (c *Compactor) locked(ctx context.Context, p *pass) error {
	lock, err := leaderlock.New(leaderlock.Options{
		Store: c.o.Store, Keys: encryption.Of(c.o.Store), Key: LockKey, ClusterID: c.o.ClusterID,
		LeaderID: c.leaderID, Overstay: lockOverstay, Logger: quiet{c.logger.Named("lock")},
	})
	if err != nil {
		return err
	}
	competing, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(lockWaitTimeout, func() { cancel(errBusy) })
	defer timer.Stop()
	err = lock.Run(competing, func(ctx context.Context) error {
		if !timer.Stop() {
			return errBusy
		}
		err := p.run(ctx)
		if errors.Is(context.Cause(ctx), leaderlock.ErrLost) {
			cancel(errLost) // otherwise lock.Run would acquire the lock again and start another pass
		}
		return err
	})
	cause, holder := context.Cause(competing), lock.Holder().LeaderID
	if errors.Is(cause, errLost) { // find the new holder
		h, readErr := leaderlock.Read(ctx, c.o.Store, LockKey, c.o.ClusterID)
		if readErr != nil {
			return errors.Join(err, readErr)
		}
		holder = h.LeaderID
	}
	return p.lockOutcome(cause, holder, err)
}

// lockOutcome interprets the cause for which competing for the lock stopped. Losing to another compactor is recorded as
// an Outcome. A failure of object storage is an error.
func (p *pass) lockOutcome(cause error, holder string, err error) error {
	switch {
	case errors.Is(cause, errBusy) && holder != "":
		p.report.Outcome, p.report.Holder = Busy, holder
		return nil
	case errors.Is(cause, errLost) && holder != p.leaderID:
		p.report.Outcome, p.report.Holder = LockLost, holder
		return nil
	case errors.Is(cause, errBusy):
		return fmt.Errorf("compactor: no lock within %v: %s could not be read or written (the log has the reasons)", lockWaitTimeout, LockKey)
	case errors.Is(cause, errLost):
		return fmt.Errorf("compactor: the pass stopped, because %s could not be renewed in time (the log has the reasons)", LockKey)
	default:
		return err
	}
}
