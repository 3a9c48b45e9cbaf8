package kvbase

import (
	"context"
	"sync"
)

// Signal lets goroutines wait for a condition that others change. The zero value is ready to use.
type Signal struct {
	mu   sync.Mutex
	next chan struct{} // closed by the next Announce; nil without waiters
}

// Announce makes all callers of Await check their conditions again. Call it after the change.
func (s *Signal) Announce() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != nil {
		close(s.next)
		s.next = nil
	}
}

// Await blocks until reached returns true, ctx is done, or cancel is closed. cancel may be nil.
func (s *Signal) Await(ctx context.Context, cancel <-chan struct{}, reached func() bool) error {
	for !reached() {
		next := s.listen()
		if reached() { // the announcement may have come before listen
			return nil
		}
		select {
		case <-next:
		case <-ctx.Done():
			return ctx.Err()
		case <-cancel:
			return context.Canceled
		}
	}
	return nil
}

func (s *Signal) listen() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = make(chan struct{})
	}
	return s.next
}
