package watch

import (
	"cmp"
	"container/list"
	"fmt"
	"slices"
	"sync"
)

// waitsFor is the state of a lagging watch, and names the one queue that holds it.
type waitsFor int

const (
	nothing   waitsFor = iota // a worker has the watch, or it isn't lagging
	ownStream                 // Stream.behind: for its turn, and for its client to read
	worker                    // workQueue.recent or workQueue.old
	memory                    // workQueue.borrowers
)

// workQueue holds the lagging watches that wait for the hub. It is guarded by Hub.mu.
type workQueue struct {
	more        sync.Cond
	recent, old rounds    // by the watch's next revision, so that replays don't delay live events
	borrowers   list.List // of *watcher, in order of arrival
	retrying    *watcher  // the former first borrower, while it repeats its read
	lent        int       // bytes
}

// waitLocked puts a lagging watch into a queue. The caller holds Hub.mu and Stream.mu.
func (h *Hub) waitLocked(w *watcher, why waitsFor) {
	if w.waits != nothing {
		panic(fmt.Sprintf("watch: watch %d enters queue %d while it is in queue %d", w.id, why, w.waits))
	}
	w.waits = why
	switch {
	case why == ownStream:
		w.stream.behind.add(w)
	case why == worker && h.ring.isRecent(w.next):
		h.work.recent.add(w)
	case why == worker:
		h.work.old.add(w)
	case why == memory:
		w.borrower = h.work.borrowers.PushBack(w)
		h.opts.Metrics.starved.Inc()
	}
}

// dispatchLocked gives the stream's turn to its next lagging watch, if its queue has room. So a
// stream competes for the workers with one watch, however many it has.
func (h *Hub) dispatchLocked(s *Stream) {
	if s.mayDispatchLocked() {
		s.turn = s.behind.take()
		h.waitLocked(s.turn, worker)
		h.work.more.Signal()
	}
}

func (s *Stream) mayDispatchLocked() bool {
	return s.err == nil && s.turn == nil && !s.behind.empty() && drained(s.pending, s.hub.queueLimit())
}

// takeLocked waits until a watch can take a step. It returns nil once the hub is closed.
func (h *Hub) takeLocked() *watcher {
	for q := &h.work; h.err == nil; q.more.Wait() {
		switch {
		case q.borrowers.Len() > 0 && q.retrying == nil && q.lent < h.opts.BudgetBytes:
			q.retrying = q.borrowers.Front().Value.(*watcher)
			h.withdrawLocked(q.retrying)
			return q.retrying
		case !q.recent.empty():
			return q.recent.take()
		case !q.old.empty():
			return q.old.take()
		}
	}
	return nil
}

func (h *Hub) withdrawLocked(w *watcher) {
	h.work.borrowers.Remove(w.borrower)
	h.opts.Metrics.starved.Dec()
	w.waits = nothing
}

// endStepLocked takes w from its worker.
func (h *Hub) endStepLocked(w *watcher, next waitsFor) {
	if h.work.retrying == w {
		h.work.retrying = nil
	} else {
		w.stream.turn = nil
	}
	h.waitLocked(w, next)
	h.dispatchLocked(w.stream)
}

// rounds is a queue in which each watch has one turn in a round. A round follows the order of the
// history, so that it reads each outline once, even if they don't all fit in memory.
type rounds struct{ this, next []*watcher }

func (r *rounds) add(w *watcher) { r.next = append(r.next, w) }
func (r *rounds) empty() bool    { return len(r.this)+len(r.next) == 0 }

func (r *rounds) take() *watcher {
	if len(r.this) == 0 {
		r.this, r.next = r.next, nil
		slices.SortStableFunc(r.this, func(a, b *watcher) int { return cmp.Compare(a.next, b.next) })
	}
	w := r.this[0]
	r.this[0] = nil
	r.this = r.this[1:]
	w.waits = nothing
	return w
}
