package mvcc

import (
	"context"
)

// preloading is a background build started by Preload.
type preloading struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// Preload starts building the state in the background, up to the newest revision that is known to be committed. A node
// calls it once, after Open. NewWorking then only has to apply the last few records, even if an election makes the node
// call it again.
func (s *Store) Preload() {
	_, logged, _ := s.Logged()
	rev := min(max(logged.Revision, s.CompactRevision()), s.Tail().Revision)
	if rev == 0 {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &preloading{cancel: cancel, done: make(chan struct{})}
	s.preloading.Store(p)
	go func() {
		defer close(p.done)
		defer cancel()
		// Errors are ignored here, because NewWorking will hit the same errors and return them to its caller.
		end, err := s.PosAt(ctx, rev)
		if err != nil {
			return
		}
		if w, err := s.WorkingFrom(ctx, s.Snapshot(), rev); err == nil {
			s.prepared.Store(&preparedState{w.Snapshot(), end})
		}
	}()
}

// awaitPreload blocks until no preload is running, or ctx is done.
func (s *Store) awaitPreload(ctx context.Context) error {
	p := s.preloading.Load()
	if p == nil {
		return nil
	}
	select {
	case <-p.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// dropPreload cancels any preload, and frees its state.
func (s *Store) dropPreload() {
	if p := s.preloading.Swap(nil); p != nil {
		p.cancel()
		<-p.done
		s.prepared.Store(nil)
	}
}
