package buckettest

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/internal/base/upkeep"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
)

// Throttle imitates a bucket that is 40 ms away, and admits rate requests a second. It counts the others.
func Throttle(rate int, refused *atomic.Int64) fault.Fault {
	var mu sync.Mutex
	var busyUntil time.Time
	admit := func() bool {
		mu.Lock()
		defer mu.Unlock()
		backlog := max(time.Until(busyUntil), 0)
		if backlog >= time.Second {
			return false
		}
		busyUntil = time.Now().Add(backlog + time.Second/time.Duration(rate))
		return true
	}
	return func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
		time.Sleep(40 * time.Millisecond)
		if admit() {
			return next(ctx, r)
		}
		refused.Add(1)
		return fault.Response{}, objectstore.Errorf(objectstore.ErrUnavailable, r.Op, r.Key, "%w", upkeep.ErrThrottled)
	}
}
