package mvcc

import (
	"context"
)

// preloading is the work that Preload began.
type preloading struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// Preload begins to build the state in the background, up to the newest revision that is known to be committed. A node
// calls it once, after Open. The first NewWorking then has only the last few records to apply, and so has the next one if
// an election interrupts the first.
func (s *Store) Preload() {
	st := s.state.Load()
	rev := min(max(st.logged.pos.Revision, st.compact), st.tail.Revision)
	if rev == 0 {
		return
	}
	ctx, cancel := context.WithCancel(s.ctx)
	p := &preloading{cancel: cancel, done: make(chan struct{})}
	s.preloading.Store(p)
	go func() {
		defer close(p.done)
		defer cancel()
		// NewWorking will meet the same errors, and has a caller to report them to.
		end, err := s.PosAt(ctx, rev)
		if err != nil {
			return
		}
		if w, err := s.workingFrom(ctx, s.Snapshot(), rev); err == nil {
			s.loaded.Store(&loadedState{Snapshot{tree: w.tree, rev: w.rev, auth: w.auth}, end})
		}
	}()
}

// awaitPreload returns once no preload is under way, or ctx ends.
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

// dropPreload ends a preload, and frees the memory of its state.
func (s *Store) dropPreload() {
	if p := s.preloading.Swap(nil); p != nil {
		p.cancel()
		<-p.done
		s.loaded.Store(nil)
	}
}
