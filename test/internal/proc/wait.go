//go:build linux

package proc

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// PollEvery is the polling interval.
const PollEvery = 20 * time.Millisecond

// Until polls cond until it returns nil. what describes the condition in the failure message.
func Until(t testing.TB, ctx context.Context, what string, cond func(context.Context) error) {
	t.Helper()
	ctx, cancel := WithTimeout(ctx, EventTimeout)
	defer cancel()
	if err := Poll(ctx, cond); err != nil {
		t.Fatalf("waiting until %s: %v", what, err)
	}
}

// Await is like Until, but fails immediately if the process exits.
func (p *Proc) Await(ctx context.Context, what string, cond func(context.Context) error) {
	p.t.Helper()
	Until(p.t, ctx, p.Name+" "+what, func(ctx context.Context) error {
		if !p.Running() {
			p.t.Fatalf("waiting until %s %s: it has ended: %v", p.Name, what, p.State())
		}
		return cond(ctx)
	})
}

// Poll is like Until, but has no timeout of its own and returns an error.
func Poll(ctx context.Context, cond func(context.Context) error) error {
	tick := time.NewTicker(PollEvery)
	defer tick.Stop()
	for {
		err := cond(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; last: %w", context.Cause(ctx), err)
		case <-tick.C:
		}
	}
}

// Rest pauses for d, or until ctx ends.
func Rest(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}
