// Package pause holds the waits between attempts that package retry and objectstore.Probe share.
package pause

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/netsy-io/netsy/internal/base/sleep"
)

const (
	// First and Longest bound the wait before an operation is tried again: long enough for a
	// throttled bucket, short against an election.
	First   = 50 * time.Millisecond
	Longest = 2 * time.Second
)

// Before waits before attempt n+1 (n counts from 1), with full jitter so that nodes
// that failed together don't come back together. It returns the context's error if
// that ends first.
func Before(ctx context.Context, n int) error {
	backoff := sleep.Backoff{First: First, Longest: Longest}
	d := backoff.After(n)
	return sleep.For(ctx, d/2+rand.N(d/2+1))
}
