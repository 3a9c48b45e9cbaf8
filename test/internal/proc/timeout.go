package proc

import (
	"context"
	"time"
)

// EventTimeout bounds every wait for an expected event, with a wide margin for busy machines. The slowest event is the
// expiry of the elector's lock after 10 s.
const EventTimeout = 60 * time.Second

// WithTimeout is [context.WithTimeout] on a clock that runs only while this process does. A virtual machine can stand
// still for minutes, and a wait must not fail because of that. The context has no deadline; when the time is up, its
// cause is [context.DeadlineExceeded].
func WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	const step = 250 * time.Millisecond
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		tick := time.NewTicker(step) // it drops the ticks that were missed
		defer tick.Stop()
		for ; d > 0; d -= step {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
		cancel(context.DeadlineExceeded)
	}()
	return ctx, func() { cancel(nil) }
}
