package lease

import (
	"context"
	"math"
	"time"
)

const (
	// maxUnproven is how long the time of leases goes on after the last proof that renewals can be answered. It is
	// the most that an outage takes from a lease, and half of the shortest TTL.
	maxUnproven = time.Second
	// proofInterval leaves a proof time to arrive before the clock stops.
	proofInterval = maxUnproven / 2
	// forever is longer than any term, and can be added to a reading.
	forever = time.Duration(math.MaxInt64 / 2)
)

// clock is the time by which leases run out, counted from the start of the term. It follows the monotonic clock, but
// only for lead beyond the last proof. So it stands still while the process is paused or cut off, when no holder could
// renew a lease, and it never runs faster than real time.
type clock struct {
	lead    time.Duration
	proven  time.Time     // when the last proof came
	reading time.Duration // at that moment
}

// at returns the reading at t.
func (c clock) at(t time.Time) time.Duration { return c.reading + min(t.Sub(c.proven), c.lead) }

// limit returns the reading at which the clock stops unless another proof comes.
func (c clock) limit() time.Duration { return c.reading + c.lead }

// prove lets the clock go on from t.
func (c *clock) prove(t time.Time) { c.proven, c.reading = t, c.at(t) }

// WithProof makes leases run out only while prove succeeds, which it must do when a renewal could be answered.
func WithProof(prove func(context.Context) error) Option {
	return func(e *Expirer) { e.prove, e.clock.lead = prove, maxUnproven }
}

// keepTime keeps the clock going until ctx ends. A proof may cost a request, so it asks for none while there is no
// lease that could be renewed.
func (e *Expirer) keepTime(ctx context.Context) {
	tick := time.NewTicker(proofInterval)
	defer tick.Stop()
	for {
		if !e.Recorded() || e.Len() == 0 || e.prove(ctx) == nil {
			e.mu.Lock()
			e.clock.prove(time.Now())
			e.mu.Unlock()
			e.wakeRun()
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
