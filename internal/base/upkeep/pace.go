package upkeep

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/netsy-io/netsy/internal/base/wait"
)

const (
	// Healthy buckets refuse a request now and then, so only a cluster of refusals slows a job down.
	// Each adds refusalStrain, and each admitted request takes away one.
	refusalStrain = 10
	maxStrain     = 8 * refusalStrain

	// After a slowdown, the gap between two requests lies within these bounds.
	firstGap   = 2 * time.Millisecond
	longestGap = 250 * time.Millisecond
	// longestGapInDoubt allows 50 requests a second. That is below a proxy's usual rate limit, and still enough for a
	// merge to keep up with the log while one gateway of several is broken.
	longestGapInDoubt = 20 * time.Millisecond
	// timerSlack lets requests make up for late timers, which would otherwise cap the rate.
	timerSlack = 5 * time.Millisecond

	// outageAfter is how long a bucket must refuse every request before the job gets the error.
	outageAfter = 10 * time.Second
)

// pace is the request rate of one job.
type pace struct {
	priority

	turn chan struct{} // held by the request that goes next
	due  time.Time     // when the latest request was due; guarded by turn

	mu           sync.Mutex
	strain       int
	slowedAt     time.Time
	slowedTo     time.Duration // the gap at slowedAt
	refusedSince time.Time     // zero if the latest request was admitted
}

func newPace(p priority) *pace { return &pace{priority: p, turn: make(chan struct{}, 1)} }

func (p *pace) gapLocked() time.Duration {
	halvings := float64(time.Since(p.slowedAt)) / float64(p.gapHalfLife)
	return time.Duration(float64(p.slowedTo) * math.Exp2(-halvings))
}

// awaitTurn lets requests go in their order of arrival. They reserve no time in advance, so a
// slowdown also applies to those that are already waiting.
func (p *pace) awaitTurn(ctx context.Context) error {
	p.turn <- struct{}{} // a holder keeps it for at most longestGap
	defer func() { <-p.turn }()
	p.mu.Lock()
	gap := p.gapLocked()
	p.mu.Unlock()
	delay := max(time.Until(p.due.Add(gap)), -timerSlack)
	due := time.Now().Add(delay)
	if delay > 0 {
		if err := wait.For(ctx, delay); err != nil {
			return err
		}
	}
	p.due = due
	return nil
}

func (p *pace) admitted() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.strain = max(p.strain-1, 0)
	p.refusedSince = time.Time{}
}

// refused records that the request sent at the given time was refused. The job then slows down, but not beyond the
// given gap.
func (p *pace) refused(sent time.Time, slowest time.Duration) (outage bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if sent.After(p.slowedAt) { // an earlier request says nothing about the current rate
		p.strain += refusalStrain
	}
	if p.strain >= maxStrain {
		gap := p.gapLocked()
		doubled := max(2*gap, firstGap)
		p.slowedTo = max(gap, min(doubled, slowest)) // another kind of refusal may have slowed it down further
		p.slowedAt = time.Now()
		p.strain = 0
	}
	if p.refusedSince.IsZero() {
		p.refusedSince = time.Now()
	}
	return time.Since(p.refusedSince) >= outageAfter
}
