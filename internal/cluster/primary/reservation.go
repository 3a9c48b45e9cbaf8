package primary

import (
	"context"
	"errors"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

// reservation is the part of the committer that keeps revisions reserved in cluster.json while the bucket works, so
// that a quorum can use them while it doesn't. See "The jump" in DESIGN.md.
type reservation struct {
	busy      bool
	connected int  // the number of replicas when reserveNext last ran
	recheck   bool // a replica has connected since the last attempt began, and may be of an earlier version
	retry     time.Time
	backoff   wait.Backoff
}

func newReservation() reservation {
	return reservation{backoff: wait.Backoff{First: time.Second, Longest: time.Minute}}
}

// reserveNext starts a job that reserves revisions, if one is due.
func (c *committer) reserveNext(now time.Time) {
	r, connected := &c.reservation, 0
	for i := range c.followers {
		if c.followers[i].Connected {
			connected++
		}
	}
	if connected > r.connected {
		r.recheck, r.retry = true, time.Time{}
	}
	r.connected = connected

	logged := c.ledger.logged
	due := r.recheck || registry.NextReservation(c.ledger.reserved, logged) > c.ledger.reserved
	if !due || r.busy || c.mode() != byVoters || c.lossWindow() > 0 || now.Before(r.retry) || now.Before(c.pause) {
		return
	}
	r.busy, r.recheck = true, false
	c.job(func(ctx context.Context) func() error {
		upTo, err := c.r.cfg.ClusterRecord.Reserve(ctx, logged)
		return func() error { return c.reserved(upTo, err) }
	})
}

// reserved handles the result of reserveNext's job. It returns an error only if the term must end.
func (c *committer) reserved(upTo record.Revision, err error) error {
	r := &c.reservation
	r.busy = false
	switch {
	case errors.Is(err, ErrDeposed):
		return err
	case err == nil:
		c.ledger.reserved = upTo
		r.backoff.Reset()
	case errors.As(err, new(*OldNodesError)):
		c.ledger.reserved = 0
		fallthrough
	default:
		r.recheck, r.retry = true, time.Now().Add(r.backoff.Next())
		c.r.cfg.Logger.Info("could not reserve revisions for an outage of the bucket", "event", logevent.ReservationFailed, "error", err)
	}
	c.r.nodesCurrent.Store(c.ledger.reserved > 0)
	return nil
}

// checkVersions runs a check for nodes of earlier versions, which reads the bucket. If the bucket doesn't answer, it
// relies on the check that preceded the reservation.
func (t *Term) checkVersions(ctx context.Context, check func(context.Context) error) error {
	if !t.nodesCurrent.Load() {
		return check(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.QuorumTimeout)
	defer cancel()
	if err := check(ctx); errors.As(err, new(*OldNodesError)) {
		return err
	}
	return nil
}
