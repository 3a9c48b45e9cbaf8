package primary

import (
	"context"
	"errors"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

// reservation is the part of the committer that keeps revisions reserved in cluster.json while the bucket works, so
// that a quorum can use them while it doesn't. See "The jump" in DESIGN.md.
type reservation struct {
	busy    bool
	retry   time.Time
	backoff wait.Backoff
}

func newReservation() reservation {
	return reservation{backoff: wait.Backoff{First: time.Second, Longest: time.Minute}}
}

// reserveNext starts a job that reserves revisions, if one is due.
func (c *committer) reserveNext(now time.Time) {
	r, logged := &c.reservation, c.ledger.logged
	due := registry.NextReservation(c.ledger.reserved, logged) > c.ledger.reserved
	if !due || r.busy || c.mode() != byVoters || c.ledger.lossWindow() > 0 || now.Before(r.retry) || now.Before(c.pause) {
		return
	}
	r.busy = true
	c.job(func(ctx context.Context) func() error {
		upTo, err := c.term.cfg.ClusterRecord.Reserve(ctx, logged)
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
	default:
		r.retry = time.Now().Add(r.backoff.Next())
		c.term.cfg.Logger.Info("could not reserve revisions for an outage of the bucket", "event", logevent.ReservationFailed, "error", err)
	}
	return nil
}
