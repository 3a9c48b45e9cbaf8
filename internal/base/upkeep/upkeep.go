// Package upkeep slows a job of many requests down while a bucket throttles, so that the job succeeds and leaves room
// for commits and locks.
//
// A job halves its request rate whenever the bucket refuses more than about a tenth of its requests. The rate then
// doubles at a fixed interval, without bound. Each job adapts by itself, so it doesn't matter which roles share a process.
//
// How far a job slows down, and for how long, depends on the refusal and on who waits for the job: see priority. The
// compactor's TestThrottling has a row for each situation that these rules must handle.
//
// The waiting happens above the Store. Within it, the time would count as the bucket's latency, and could make a node
// look unfit.
package upkeep

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/netsy-io/netsy/internal/base/wait"
)

var (
	// ErrThrottled marks a response that asks for fewer requests: a 429, or a provider's code for that.
	ErrThrottled = errors.New("throttled")
	// ErrMaybeThrottled marks a plain 503. A proxy's rate limit answers so, but so does a broken gateway, at any rate.
	ErrMaybeThrottled = errors.New("unavailable or throttled")
)

// Mark returns err, the error of a response with the given HTTP status, with the mark that the response deserves.
// namesLimit reports whether the provider's error code asks for fewer requests.
func Mark(err error, status int, namesLimit bool) error {
	switch {
	case namesLimit, status == http.StatusTooManyRequests:
		return fmt.Errorf("%w: %w", ErrThrottled, err)
	case status == http.StatusServiceUnavailable:
		return fmt.Errorf("%w: %w", ErrMaybeThrottled, err)
	}
	return err
}

func isRefusal(err error) bool {
	return errors.Is(err, ErrThrottled) || errors.Is(err, ErrMaybeThrottled)
}

// A priority says how a job reacts to refusals.
type priority struct {
	// gapInDoubt is the longest gap between two requests to which plain 503s can slow the job down. It is 0 if somebody waits for the
	// job, because a broken gateway refuses the same share of requests at any rate.
	gapInDoubt time.Duration
	// gapHalfLife is the time in which a job that has slowed down doubles its rate.
	gapHalfLife time.Duration
}

var (
	// A half-life of ten seconds leaves the bucket room for commits most of the time.
	background = priority{gapInDoubt: longestGapInDoubt, gapHalfLife: 10 * time.Second}
	attended   = priority{gapHalfLife: 10 * time.Second}
	// With the longer half-life, five seconds of refusals would keep a new node from serving for a minute.
	urgent = priority{gapHalfLife: time.Second}
)

// slowestGap returns the longest gap between two requests to which a refusal can slow the job down.
func (p priority) slowestGap(refusal error) time.Duration {
	if errors.Is(refusal, ErrThrottled) {
		return longestGap
	}
	return p.gapInDoubt
}

type (
	jobKey     struct{}
	attemptKey struct{}
)

// Job returns a context for background work, whose calls of Do share one request rate. Its other requests never wait.
func Job(ctx context.Context) context.Context {
	return context.WithValue(ctx, jobKey{}, newPace(background))
}

// Attended is like Job, for a check or a copy that a person waits for. If ctx already belongs to a job, the work is part of that.
func Attended(ctx context.Context) context.Context { return joinOrBegin(ctx, attended) }

// Urgent is like Attended, for reading the log while a store may be down: a node's start, a restore or an undo.
func Urgent(ctx context.Context) context.Context { return joinOrBegin(ctx, urgent) }

func joinOrBegin(ctx context.Context, p priority) context.Context {
	if ctx.Value(jobKey{}) != nil {
		return ctx
	}
	return context.WithValue(ctx, jobKey{}, newPace(p))
}

// Do makes one of a job's many concurrent requests. It repeats a refused request, unless the bucket has stopped
// admitting any, so send must be idempotent. Outside a job it just calls send.
func Do(ctx context.Context, send func(context.Context) error) error {
	p, ok := ctx.Value(jobKey{}).(*pace)
	if !ok {
		return send(ctx)
	}
	ctx = context.WithValue(ctx, attemptKey{}, true)
	backoff := wait.Backoff{First: 50 * time.Millisecond, Longest: time.Second}
	for {
		if err := p.awaitTurn(ctx); err != nil {
			return err
		}
		sent := time.Now()
		err := send(ctx)
		if !isRefusal(err) {
			p.admitted()
			return err
		}
		if outage := p.refused(sent, p.slowestGap(err)); outage {
			return err
		}
		if cause := backoff.Wait(ctx); cause != nil {
			return errors.Join(cause, err)
		}
	}
}

// Repeats reports whether Do handles err. The layers below must then return it, and not retry.
func Repeats(ctx context.Context, err error) bool {
	return isRefusal(err) && ctx.Value(attemptKey{}) != nil
}
