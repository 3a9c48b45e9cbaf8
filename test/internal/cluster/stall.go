//go:build linux

package cluster

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"
)

// stallLimit is the shortest standstill of the machine that can make one member take another for dead.
const stallLimit = time.Second

// stallWatch notices when the machine stands still, as a virtual one does while its host is busy.
type stallWatch struct {
	lastTick atomic.Pointer[time.Time]
	longest  atomic.Int64 // between two ticks, as a time.Duration
}

func watchStalls(t testing.TB) *stallWatch {
	w := &stallWatch{}
	w.lastTick.Store(new(time.Now()))
	go w.run(t.Context())
	return w
}

func (w *stallWatch) run(ctx context.Context) {
	tick := time.NewTicker(stallLimit / 10)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			w.longest.Store(int64(w.longestStall()))
			w.lastTick.Store(new(time.Now()))
		case <-ctx.Done():
			return
		}
	}
}

// longestStall includes a stall that has only just ended.
func (w *stallWatch) longestStall() time.Duration {
	return max(time.Since(*w.lastTick.Load()), time.Duration(w.longest.Load()))
}

// ErrorUnlessStalled is t.Errorf for something that Netsy promises only while its processes get to run, such as that a
// healthy Primary isn't replaced. If the machine has stood still during the test, it only logs the message.
// Never use it for what must hold whatever the clocks do. Any goroutine may call it.
func (c *Cluster) ErrorUnlessStalled(format string, args ...any) {
	c.t.Helper()
	if d := c.stalls.longestStall(); d >= stallLimit {
		c.t.Logf("excused, because the machine stood still for %v: %s", d.Round(time.Millisecond), fmt.Sprintf(format, args...))
		return
	}
	c.t.Errorf(format, args...)
}
