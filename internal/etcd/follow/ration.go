package follow

import (
	"fmt"
	"sync"
	"time"
)

const (
	// A follower has rationSize snapshots of etcd to spend, and earns one in refillPasses of its upkeep.
	rationSize    = 4
	refillPasses  = 3
	longestRefill = 15 * time.Minute

	// keptForRepairs is the part of the ration that comparisons leave alone.
	keptForRepairs = 2
)

// ration is a token bucket for snapshots, which are real work for etcd. It is safe for concurrent use.
type ration struct {
	refill time.Duration

	mu   sync.Mutex
	full time.Time // when all that was spent has been earned again
}

// spend takes one snapshot from the ration, unless fewer than keep would remain.
func (r *ration) spend(now time.Time, keep int) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.full.Before(now) {
		r.full = now
	}
	if next := r.full.Add(-time.Duration(rationSize-1-keep) * r.refill); next.After(now) {
		return &rationError{next}
	}
	r.full = r.full.Add(r.refill)
	return nil
}

type rationError struct{ next time.Time }

func (e *rationError) Error() string {
	return fmt.Sprintf("to spare etcd, its next snapshot waits until %s UTC", e.next.UTC().Format(time.TimeOnly))
}
