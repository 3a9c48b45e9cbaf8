package keyspace

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/netsy-io/netsy/pkg/base/wait"
)

// A list takes all of whatever is scarce: processors, the disk or the network, here or in a client
// on the same machine. Writes need each of these, so their latency shows when lists must yield.

const (
	// longList is the size of the values to read from which a range yields.
	longList = 256 << 10
	// lateBy is how much longer than usual writes may take before lists yield.
	lateBy = 100 * time.Millisecond
	// yieldingRate is the bytes a second that a node's lists still read while they yield. Writes may
	// be late for another reason, and a list must end before its revision is compacted.
	yieldingRate = 16 << 20
	// yieldStep is how often a waiting list checks whether writes have recovered.
	yieldStep = 10 * time.Millisecond

	recentWrites = 8           // the number of writes that make the recent latency
	recentFor    = time.Second // how long that latency counts after the last write
	usualOver    = time.Minute // the period that makes the usual latency
)

// writeLatency has two moving averages of the time that writes take. Only their difference counts,
// because a distant bucket or a slow disk makes all writes slow.
type writeLatency struct {
	recent, usual time.Duration
	last          time.Time
}

func (l *writeLatency) add(now time.Time, took time.Duration) {
	weight := float64(min(now.Sub(l.last), recentFor)) / float64(usualOver)
	l.usual += time.Duration(float64(took-l.usual) * weight)
	l.recent += (took - l.recent) / recentWrites
	l.last = now
}

func (l *writeLatency) late(now time.Time) bool {
	return now.Sub(l.last) < recentFor && l.recent > l.usual+lateBy
}

// yielder slows long lists down while writes are late.
type yielder struct {
	turn   chan struct{} // held by the one reader that is waiting out its bytes
	waited prometheus.Counter

	mu     sync.Mutex
	writes writeLatency
}

func newYielder(waited prometheus.Counter) *yielder {
	return &yielder{turn: make(chan struct{}, 1), waited: waited}
}

// ObserveWrite tells the keyspace how long a client of this node has waited for a successful write.
// Long lists slow down while writes take longer than usual.
func (k *Keyspace) ObserveWrite(took time.Duration) {
	y := k.values.yielder
	y.mu.Lock()
	defer y.mu.Unlock()
	y.writes.add(time.Now(), took)
}

func (y *yielder) late() bool {
	y.mu.Lock()
	defer y.mu.Unlock()
	return y.writes.late(time.Now())
}

// yield returns when a list may read the given number of bytes.
func (y *yielder) yield(ctx context.Context, bytes int64) error {
	runtime.Gosched() // otherwise a heartbeat or an event waits 10 ms for each reader ahead of it
	if !y.late() {
		return nil
	}
	select {
	case y.turn <- struct{}{}:
		defer func() { <-y.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for left := time.Duration(bytes) * time.Second / yieldingRate; left > 0 && y.late(); left -= yieldStep {
		step := min(left, yieldStep)
		if err := wait.For(ctx, step); err != nil {
			return err
		}
		y.waited.Add(step.Seconds())
	}
	return nil
}
