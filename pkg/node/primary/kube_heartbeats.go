package primary

import (
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
)

// Nearly all writes of an idle Kubernetes cluster are heartbeats, for which nobody waits. While each
// batch costs an upload, one that holds nothing else stays open for Settings.HeartbeatDelay.

// maxHeartbeats is the number of heartbeats that closes a batch. Each holds a seat of kube-apiserver,
// which by default has about 25 for leader elections.
const maxHeartbeats = 16

// usualLease is the duration with which Kubernetes' own controllers elect their leaders. They allow ten seconds for a
// renewal. The holder of a shorter Lease may allow only one, and would give up its leadership if that had to wait.
const usualLease = 15 * time.Second

// isHeartbeat reports whether a change only renews one of Kubernetes' leases, whose holder can afford to wait.
func isHeartbeat(c *keyspace.Change) bool {
	if c == nil || len(c.Events) != 1 {
		return false
	}
	kv := c.Events[0].Kv
	return kv.Version > 1 && kube.LeaseDuration(kv.Key, kv.Value) >= usualLease
}

func (b *batch) onlyHeartbeats() bool { return b.heartbeats > 0 && b.heartbeats == len(b.proposals) }

// awaitHeartbeats returns a channel that fires when b has waited long enough for more heartbeats. It
// returns nil if b need not wait.
func (t *Term) awaitHeartbeats(b *batch) <-chan time.Time {
	if !b.onlyHeartbeats() || b.heartbeats >= maxHeartbeats || b.largeEnough() {
		return nil
	}
	left := t.cfg.live().Durability.HeartbeatDelay - time.Since(b.opened)
	if left <= 0 {
		return nil
	}
	b.held = true
	return time.After(left)
}

// HeartbeatUploads returns how many uploads a minute have recently held nothing but heartbeats. It
// returns 0 if they already share uploads.
func (t *Term) HeartbeatUploads() int64 {
	if t.cfg.live().Durability.HeartbeatDelay > 0 {
		return 0
	}
	return t.heartbeatUploads.add(0)
}

// rateWindow is the time over which a minuteRate counts.
const rateWindow = 20 * time.Second

// minuteRate measures how often something happens. It is safe for concurrent use.
type minuteRate struct {
	mu    sync.Mutex
	since time.Time
	count int64
	rate  int64
}

// add counts n events, and returns the events a minute in the last complete window.
func (r *minuteRate) add(n int64) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if elapsed := time.Since(r.since); elapsed >= rateWindow {
		r.rate = int64(float64(r.count) / elapsed.Minutes())
		r.since = time.Now()
		r.count = 0
	}
	r.count += n
	return r.rate
}
