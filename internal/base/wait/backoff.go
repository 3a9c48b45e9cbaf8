package wait

import (
	"context"
	"time"
)

// Backoff gives the pauses of a retry loop. They double from First up to Longest.
type Backoff struct {
	First, Longest time.Duration

	failures int
}

// After returns the pause after the given number of failures in a row, which counts from 1.
func (b *Backoff) After(failures int) time.Duration {
	pause := b.First
	for ; failures > 1 && pause < b.Longest; failures-- {
		pause *= 2
	}
	return min(pause, b.Longest)
}

// Next counts a failure, and returns the pause after it.
func (b *Backoff) Next() time.Duration {
	b.failures++
	return b.After(b.failures)
}

// Wait is For with the next pause.
func (b *Backoff) Wait(ctx context.Context) error { return For(ctx, b.Next()) }

// Reset makes First the next pause again.
func (b *Backoff) Reset() { b.failures = 0 }
