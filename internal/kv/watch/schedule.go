package watch

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
)

// waitsFor is the state of a lagging watch, and names the one queue that holds it.
type waitsFor int

const (
	nothing   waitsFor = iota // a worker has the watch, or it isn't lagging
	ownStream                 // a lane: for its turn, and for its client to read
	worker                    // workQueue
	memory                    // Hub.waiting
)

// workQueue holds the lagging watches that wait for the hub. It is guarded by Hub.mu.
type workQueue struct {
	more sync.Cond
	// The workers serve these in order, so that replays delay neither live events nor a client that has missed little.
	recent rounds
	first  rounds // the first step of a stream's only replay
	old    rounds
}

// A lane holds lagging watches of one stream, and limits how many of them the workQueue has at a time.
type lane struct {
	behind rounds
	turns  int // the watches that have left behind, until their steps end
	window int // the limit of turns
}

func (l *lane) idle() bool    { return l.turns == 0 && l.behind.empty() }
func (l *lane) hasTurn() bool { return l.turns < l.window && !l.behind.empty() }

// waitLocked puts a lagging watch into a queue. The caller holds Hub.mu, and for ownStream Stream.mu. To wait for
// memory, w must have a ticket.
func (h *Hub) waitLocked(w *watcher, why waitsFor) {
	if w.waits != nothing {
		panic(fmt.Sprintf("watch: watch %d enters queue %d while it is in queue %d", w.id, why, w.waits))
	}
	w.waits = why
	switch s, recent := w.stream, h.isRecentLocked(w, w.next); {
	case why == ownStream && recent:
		s.recent.behind.add(w)
	case why == ownStream:
		s.replays.behind.add(w)
	case why == worker:
		h.work.add(w, recent)
	}
}

func (q *workQueue) add(w *watcher, recent bool) {
	switch {
	case recent:
		q.recent.add(w)
	case w.goesFirst:
		q.first.add(w)
	default:
		q.old.add(w)
	}
	w.goesFirst = false
	q.more.Signal()
}

// dispatchLocked puts the stream's lagging watches into the hub's rounds, if its queue has room.
func (h *Hub) dispatchLocked(s *Stream) {
	for s.mayDispatchLocked() {
		l := &s.recent
		if !l.hasTurn() {
			l = &s.replays
		}
		w := l.behind.take()
		w.turnIn = l
		l.turns++
		h.waitLocked(w, worker)
	}
}

func (s *Stream) mayDispatchLocked() bool {
	hasTurn := s.recent.hasTurn() || s.replays.hasTurn()
	return s.err == nil && hasTurn && drained(s.pending, s.hub.queueLimit())
}

// takeLocked waits until a watch can take a step. It returns nil once the hub is closed.
func (h *Hub) takeLocked() *watcher {
	for q := &h.work; h.err == nil; q.more.Wait() {
		switch w := h.nextInLineLocked(); {
		case w != nil:
			return w
		case !q.recent.empty():
			return q.recent.take()
		case !q.first.empty():
			return q.first.take()
		case !q.old.empty():
			return q.old.take()
		}
	}
	return nil
}

// endStepLocked takes w from its worker.
//
// A full queue sends the stream's other watches back unread. The window then closes, and opens by one with each step,
// so that a slow client's thousands of watches don't go back and forth for each response.
func (h *Hub) endStepLocked(w *watcher, next waitsFor) {
	s := w.stream
	if w.turnIn != nil {
		w.turnIn.turns--
		w.turnIn = nil
	}
	s.replays.window++
	if !drained(s.pending, h.queueLimit()) {
		s.replays.window = 1
	}
	if next != memory {
		h.leaveLineLocked(w)
	}
	h.waitLocked(w, next)
	h.dispatchLocked(s)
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
