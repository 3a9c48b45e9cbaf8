package fault

import (
	"context"
	"slices"
	"sync"
)

// Late defers writes. Callers get ErrUnknownOutcome immediately, and each write is applied, with its original
// condition, when the test calls Land. That may be long after other writes.
type Late struct {
	mu   sync.Mutex
	held []lateWrite
}

type lateWrite struct {
	r    Request
	next Next
}

// Fault holds every write that reaches it; combine it with If or Once.
func (l *Late) Fault() Fault {
	return func(ctx context.Context, r *Request, next Next) (Response, error) {
		if !isWrite(r) {
			return next(ctx, r)
		}
		held := *r
		held.Body = slices.Clone(r.Body)
		l.mu.Lock()
		l.held = append(l.held, lateWrite{held, next})
		l.mu.Unlock()
		return Response{}, unanswered(r, errInjected)
	}
}

// Held returns the number of writes that have not landed yet.
func (l *Late) Held() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.held)
}

// Land applies the oldest held write and returns its result, which the original caller never sees. ok is false if no
// write is held.
func (l *Late) Land(ctx context.Context) (ok bool, err error) {
	l.mu.Lock()
	if len(l.held) == 0 {
		l.mu.Unlock()
		return false, nil
	}
	w := l.held[0]
	l.held = l.held[1:]
	l.mu.Unlock()
	_, err = w.next(ctx, &w.r)
	return true, err
}

// Drop discards all held writes and returns how many there were.
func (l *Late) Drop() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(l.held)
	l.held = nil
	return n
}
