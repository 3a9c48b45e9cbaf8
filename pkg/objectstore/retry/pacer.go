package retry

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/pause"
)

const (
	// An answer is late after lateFactor times the usual latency, and never before pause.Hedge.
	lateFactor = 3

	// A bucket is down once outageFailures requests in a row have failed, over at least outageAfter. Shorter trouble is
	// left to the callers' own pauses.
	outageFailures = 10
	outageAfter    = 5 * time.Second
	// outageSpacing is the least time between two requests to a bucket that is down.
	outageSpacing = 600 * time.Millisecond
	// maxTurnWait is how long a request waits for its turn. Then it fails as the last request did.
	maxTurnWait = 2 * time.Second
)

// Pacer decides when the requests of one process go to one bucket. It repeats a request whose answer is late, and spaces
// all requests out while the bucket is down, however many loops are retrying. The providers send their requests through
// Read, Get, Put and Delete. The zero value is ready, and safe for concurrent use.
type Pacer struct {
	reads, writes latency

	mu       sync.Mutex
	failures int           // in a row
	since    time.Time     // of the first of them
	last     error         // the last of them
	down     chan struct{} // nil unless the bucket is down; closed when it answers again
	nextTurn time.Time
}

// latency is a moving average of the time until an answer begins.
type latency struct {
	mu    sync.Mutex
	usual time.Duration
}

func (l *latency) observe(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.usual += (d - l.usual) / 8
}

func (l *latency) deadline() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(pause.Hedge, lateFactor*l.usual)
}

// answered reports whether a result shows a bucket that works. A refusal does.
func answered(err error) bool {
	return !objectstore.Retryable(err) && !errors.Is(err, objectstore.ErrUnknownOutcome)
}

// observe notes the result of a request.
func (p *Pacer) observe(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if answered(err) {
		if p.down != nil {
			close(p.down)
		}
		p.failures, p.last, p.down = 0, nil, nil
		return
	}
	if p.failures == 0 {
		p.since = time.Now()
	}
	p.failures, p.last = p.failures+1, err
	if p.down == nil && p.failures >= outageFailures && time.Since(p.since) >= outageAfter {
		p.down = make(chan struct{})
	}
}

func (p *Pacer) isDown() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.down != nil
}

// tryTurn returns a nil error if a request may be sent now. Otherwise it returns the time until the next turn, a channel
// that the end of the outage closes, and the last failure.
func (p *Pacer) tryTurn() (wait time.Duration, recovered <-chan struct{}, last error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if wait = time.Until(p.nextTurn); p.down != nil && wait > 0 {
		return wait, p.down, p.last
	}
	p.nextTurn = time.Now().Add(outageSpacing)
	return 0, nil, nil
}

// awaitTurn returns nil when a request may be sent.
func (p *Pacer) awaitTurn(ctx context.Context, op, key string) error {
	for began := time.Now(); ; {
		wait, recovered, last := p.tryTurn()
		if last == nil {
			return nil
		}
		select {
		case <-recovered:
			return nil
		case <-time.After(wait):
		case <-ctx.Done():
		}
		if ctx.Err() != nil || time.Since(began) >= maxTurnWait {
			return notSent(ctx, op, key, last)
		}
	}
}

// notSent returns the error of a request that got no turn. It has the words of the last failure, but not its kind.
func notSent(ctx context.Context, op, key string, last error) error {
	cause := errors.Join(errors.New("not sent during an outage"), ctx.Err())
	return &objectstore.Error{Kind: objectstore.ErrUnavailable, Op: op, Key: key, Err: cause, Hint: last.Error()}
}
