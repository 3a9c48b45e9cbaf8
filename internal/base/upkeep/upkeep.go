// Package upkeep slows background work down while a bucket throttles, so that the work succeeds and
// leaves room for commits and locks.
//
// A job halves its request rate whenever the bucket refuses more than about a tenth of its requests.
// The rate then doubles every ten seconds, without bound. Each job adapts by itself, so it doesn't
// matter which roles share a process.
//
// The waiting happens above the Store. Within it, the time would count as the bucket's latency, and
// could make a node look unfit.
package upkeep

import (
	"context"
	"errors"
	"time"

	"github.com/netsy-io/netsy/internal/base/wait"
)

// ErrThrottled marks a response that asks for fewer requests: a 429, or a provider's code for that. A
// plain 503 doesn't, because a broken gateway answers so at any rate.
var ErrThrottled = errors.New("throttled")

type (
	jobKey     struct{}
	attemptKey struct{}
)

// Job returns a context whose calls of Do share one request rate. Its other requests never wait.
func Job(ctx context.Context) context.Context {
	return context.WithValue(ctx, jobKey{}, &pace{turn: make(chan struct{}, 1)})
}

// Do makes one of a job's many concurrent requests. It repeats a throttled request, unless the bucket
// has stopped admitting any, so send must be idempotent. Outside a Job it just calls send.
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
		if !errors.Is(err, ErrThrottled) {
			p.admitted()
			return err
		}
		if outage := p.refused(sent); outage {
			return err
		}
		if cause := backoff.Wait(ctx); cause != nil {
			return errors.Join(cause, err)
		}
	}
}

// Repeats reports whether Do handles err. The layers below must then return it, and not retry.
func Repeats(ctx context.Context, err error) bool {
	return errors.Is(err, ErrThrottled) && ctx.Value(attemptKey{}) != nil
}
