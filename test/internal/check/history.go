package check

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// History records the operations of all clients. It is safe for concurrent use.
type History struct {
	began time.Time
	acked atomic.Int64

	mu     sync.Mutex
	ops    []Op
	leases []LeaseOp
	writes int64
	ids    int64 // counter for lease ids
	wake   chan struct{}
}

// NewHistory returns an empty history. Its times are relative to this call, on the monotonic clock.
func NewHistory() *History {
	return &History{began: time.Now(), wake: make(chan struct{})}
}

func (h *History) now() time.Duration { return time.Since(h.began) }

// When returns the times at which a call began and ended.
func (h *History) When(o Op) struct{ From, To time.Time } {
	return struct{ From, To time.Time }{h.began.Add(o.Call), h.began.Add(o.Return)}
}

// Do times and records one call. f makes the call, and stores the outcome and the response in the op. The outcome of a
// failed write is derived from its error.
func (h *History) Do(o Op, f func(*Op)) Op {
	o.Call = h.now()
	f(&o)
	o.Return = h.now()
	if o.Err != nil && o.Write() {
		o.Outcome = Judge(o.Err)
	}
	h.Add(o)
	return o
}

// Add records an op whose times are set.
func (h *History) Add(o Op) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, o)
	if o.Write() && o.Outcome == Done {
		h.writes++
	}
	if o.Answered() && o.Rev > h.acked.Load() {
		h.acked.Store(o.Rev)
	}
	close(h.wake)
	h.wake = make(chan struct{})
}

// DoLease is like Do for a lease operation.
func (h *History) DoLease(o LeaseOp, f func(*LeaseOp)) LeaseOp {
	o.Call = h.now()
	f(&o)
	o.Return = h.now()
	h.AddLease(o)
	return o
}

// AddLease records a call whose times are set.
func (h *History) AddLease(o LeaseOp) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.leases = append(h.leases, o)
}

// NextLease returns an id that no other lease of the run has.
func (h *History) NextLease() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ids++
	return h.ids
}

// Leases returns a copy of the lease operations, in order of completion.
func (h *History) Leases() []LeaseOp {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.leases)
}

// Acked returns the highest revision acknowledged to any client.
func (h *History) Acked() int64 { return h.acked.Load() }

// Writes returns the number of acknowledged writes, and a channel that is closed when the next op is recorded.
func (h *History) Writes() (n int64, next <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.writes, h.wake
}

// Ops returns a copy of the recorded ops, in order of completion.
func (h *History) Ops() []Op {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.ops)
}

// Count returns the number of ops for which f holds.
func (h *History) Count(f func(Op) bool) (n int) {
	for _, o := range h.Ops() {
		if f(o) {
			n++
		}
	}
	return n
}
