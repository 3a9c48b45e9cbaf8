package keyspace

import (
	"context"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
)

// A cache hit saves some tens of microseconds, which is worth the value's memory only if hits are frequent. So unused
// values expire, and the size of the cache follows the load instead of the data.
const (
	expiryTick = 5 * time.Second
	// expiryTicks keeps a value for 15 to 20 s, which covers the 10 s between two renewals of a kubelet's Lease.
	expiryTicks = 4
	// expiryStep limits how many values are examined each time the cache is locked, because Publish needs the same
	// lock.
	expiryStep = 1024
)

// ExpireValues evicts unused values from the cache until ctx ends. An unbounded cache keeps all values.
func (k *Keyspace) ExpireValues(ctx context.Context) { k.values.cache.run(ctx) }

func (v *valueCache) run(ctx context.Context) {
	if v.bound <= 0 {
		return
	}
	for wait.For(ctx, expiryTick) == nil {
		v.now.Add(1)
		for v.expire() {
		}
	}
}

// expire examines the values that were queued expiryTicks ago. It requeues the values that have been read since then,
// and evicts the others. It reports whether more values may be due to expire.
func (v *valueCache) expire() (more bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	defer v.observe()
	for range expiryStep {
		c := v.oldest
		if c == nil || uint8(v.now.Load())-c.queuedAt < expiryTicks {
			return false
		}
		v.unlink(c)
		if c.used.Swap(false) {
			v.link(c)
		} else {
			v.evict(c)
		}
	}
	return true
}
