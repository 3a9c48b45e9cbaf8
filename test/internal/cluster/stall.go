//go:build linux

package cluster

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	// stallLimit is the shortest machine stall that can make one member consider another dead.
	stallLimit = time.Second
	// stallEffect is how long a stall can affect a cluster after it ends, which is the duration of an election.
	stallEffect = 3 * time.Second
)

// A Span is a stretch of time.
type Span struct{ From, To time.Time }

// Since returns the span from a moment until now.
func Since(from time.Time) Span { return Span{from, time.Now()} }

// stallWatch detects machine stalls, such as those of a VM on a busy host.
type stallWatch struct {
	mu       sync.Mutex
	lastTick time.Time
	stalls   []Span
	excused  []string // failures
}

func watchStalls(t testing.TB) *stallWatch {
	w := &stallWatch{lastTick: time.Now()}
	go w.run(t.Context())
	t.Cleanup(func() { w.skipIfExcused(t) }) // at the end, so that the test still makes its other checks
	return w
}

func (w *stallWatch) run(ctx context.Context) {
	tick := time.NewTicker(stallLimit / 10)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			w.tick(time.Now())
		case <-ctx.Done():
			return
		}
	}
}

func (w *stallWatch) tick(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Sub(w.lastTick) >= stallLimit {
		w.stalls = append(w.stalls, Span{w.lastTick, now})
	}
	w.lastTick = now
}

// excuse reports whether a stall can have caused a failure that happened during a span. If so, it notes the failure.
func (w *stallWatch) excuse(during Span, failure string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.stalls {
		if s.From.Before(during.To) && s.To.Add(stallEffect).After(during.From) {
			w.excused = append(w.excused, fmt.Sprintf("for %v: %s", s.To.Sub(s.From).Round(time.Millisecond), failure))
			return true
		}
	}
	return false
}

func (w *stallWatch) skipIfExcused(t testing.TB) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.excused) > 0 {
		t.Skipf("NOT FULLY CHECKED, because the machine stood still\n%s", strings.Join(w.excused, "\n"))
	}
}

// ErrorUnlessStalled is t.Errorf for guarantees that depend on processes being scheduled, such as that a healthy
// Primary isn't replaced. during is the narrowest known span of the failure. If the machine stalled in or just before
// that span, the test is skipped, unless it fails for another reason. Never use it for properties that must hold
// regardless of timing. It is safe for concurrent use.
func (c *Cluster) ErrorUnlessStalled(during Span, format string, args ...any) {
	c.t.Helper()
	c.stalls.tick(time.Now()) // a stall may have only just ended
	if failure := fmt.Sprintf(format, args...); !c.stalls.excuse(during, failure) {
		c.t.Error(failure)
	}
}

// KeepsPrimary runs a step of a test, during which no Primary may be elected. what describes the step.
func (c *Cluster) KeepsPrimary(what string, step func()) {
	c.t.Helper()
	began := time.Now()
	before, err := c.State()
	must(c.t, err)
	step()
	after, err := c.State()
	must(c.t, err)
	if after.Epoch != before.Epoch {
		c.ErrorUnlessStalled(Since(began), "epoch %d became epoch %d when %s", before.Epoch, after.Epoch, what)
	}
}
