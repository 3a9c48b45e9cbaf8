// Package wait provides delays that a context can cancel.
package wait

import (
	"context"
	"time"
)

// For returns nil after d, or the cause for which ctx ended if that happens first.
func For(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-t.C:
		return nil
	}
}
