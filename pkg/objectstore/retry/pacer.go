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
	// A response counts as late once it has taken lateFactor times the usual latency, but no less than pause.Hedge.
	lateFactor = 3

	// A bucket is considered down after outageFailures consecutive failures that span at least outageAfter. The
	// callers' own backoff handles shorter disruptions.
	outageFailures = 10
	outageAfter    = 5 * time.Second
	// outageSpacing is the least time between two requests to a bucket that is down.
	outageSpacing = 600 * time.Millisecond
	// maxTurnWait is how long a request waits for its turn before failing with the most recent error.
	maxTurnWait = 2 * time.Second
)

// Pacer decides when the requests of one process go to one bucket. It repeats a request whose response is late, and
// spaces requests out during an outage, however many loops are retrying. If only writes fail, reads are not delayed. The
// providers send their requests through Read, Get, Put and Delete. The zero value is ready, and safe for concurrent use.
type Pacer struct {
	reads, writes latency

	mu            sync.Mutex
	all, ofWrites streak
	nextTurn      time.Time
}

// streak counts consecutive failures.
type streak struct {
	failures int
	since    time.Time // the time of the first failure
	last     error
	down     chan struct{} // non-nil during an outage, and closed when the outage ends
}

func (s *streak) end() {
	if s.down != nil {
		close(s.down)
	}
	*s = streak{}
}

func (s *streak) add(err error) {
	if s.failures == 0 {
		s.since = time.Now()
	}
	s.failures, s.last = s.failures+1, err
	if s.down == nil && s.failures >= outageFailures && time.Since(s.since) >= outageAfter {
		s.down = make(chan struct{})
	}
}

func isWrite(op string) bool { return op == "put" || op == "delete" }

// latency is a moving average of the time until a response starts to arrive.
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

// answered reports whether a request has a final result: either success or a definite rejection.
func answered(err error) bool {
	return !objectstore.Retryable(err) && !errors.Is(err, objectstore.ErrUnknownOutcome)
}

// observe records the result of a request.
func (p *Pacer) observe(op string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	refused := errors.Is(err, objectstore.ErrPermanent)
	switch {
	case refused && isWrite(op): // this doesn't indicate an outage, because a policy or a retention lock may forbid just this write
	case refused || !answered(err):
		p.all.add(err)
	default:
		p.all.end()
	}
	switch {
	case !isWrite(op):
	case answered(err):
		p.ofWrites.end()
	default:
		p.ofWrites.add(err)
	}
}

func (p *Pacer) isDown() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.all.down != nil
}

// tryTurn returns a nil error if a request may be sent now. Otherwise it returns the time until the next turn, a channel
// that is closed when the outage ends, and the last failure.
func (p *Pacer) tryTurn(op string) (wait time.Duration, recovered <-chan struct{}, last error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := &p.all
	if s.down == nil && isWrite(op) {
		s = &p.ofWrites
	}
	if s.down == nil {
		return 0, nil, nil
	}
	if wait = time.Until(p.nextTurn); wait > 0 {
		return wait, s.down, s.last
	}
	p.nextTurn = time.Now().Add(outageSpacing)
	return 0, nil, nil
}

// awaitTurn blocks until the Pacer allows a request to be sent, and returns an error if it gives up waiting.
func (p *Pacer) awaitTurn(ctx context.Context, op, key string) error {
	for began := time.Now(); ; {
		wait, recovered, last := p.tryTurn(op)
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

// notSent returns the error for a request that the Pacer never sent. The error repeats the most recent failure, but
// never reports an unknown outcome.
func notSent(ctx context.Context, op, key string, last error) error {
	if errors.Is(last, objectstore.ErrPermanent) {
		return last
	}
	cause := errors.Join(errors.New("not sent during an outage"), ctx.Err())
	return &objectstore.Error{Kind: objectstore.ErrUnavailable, Op: op, Key: key, Err: cause, Hint: last.Error()}
}
