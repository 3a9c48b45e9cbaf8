// Package pause holds the waits between attempts that package retry and objectstore.Probe share.
package pause

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/netsy-io/netsy/internal/base/wait"
)

const (
	// First and Longest bound the wait before an operation is tried again: long enough for a
	// throttled bucket, short against an election.
	First   = 50 * time.Millisecond
	Longest = 2 * time.Second

	// Hedge is the shortest wait before an unanswered request is sent again.
	Hedge = time.Second
)

// After returns the wait after attempt n (which counts from 1), with jitter so that nodes that failed together don't
// come back together.
func After(n int) time.Duration {
	backoff := wait.Backoff{First: First, Longest: Longest}
	d := backoff.After(n)
	return d/2 + rand.N(d/2+1)
}

// Before waits before attempt n+1. It returns the context's error if that ends first.
func Before(ctx context.Context, n int) error { return wait.For(ctx, After(n)) }
