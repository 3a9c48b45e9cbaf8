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

// workQueue holds the lagging watches that wait for a worker. It is guarded by Hub.mu.
//
// Watches that need recent revisions go first, so that replays don't delay live events. The two queues of replays take
// turns. So a client with one replay doesn't wait for a whole round of another client's thousands, and neither client starves.
type workQueue struct {
	more   sync.Cond
	recent rounds
	lone   rounds // replays that are the only watch of their lane
	old    rounds // all other replays

	loneWentLast bool
	replaying    int // the workers that run a step from lone or old
}

// A lane holds lagging watches of one stream, and limits how many of them the workQueue has at a time.
type lane struct {
	behind rounds
	turns  int // the watches that have left behind, until their steps end
	window int // the limit of turns
}

func (l *lane) hasTurn() bool     { return l.turns < l.window && !l.behind.empty() }
func (l *lane) hasOneWatch() bool { return l.turns == 1 && l.behind.empty() }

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
	case w.turnIn != nil && w.turnIn.hasOneWatch():
		q.lone.add(w)
	default:
		q.old.add(w)
	}
	q.more.Signal()
}

// takeReplay returns the replay whose turn it is, or nil if none waits.
func (q *workQueue) takeReplay() *watcher {
	switch {
	case !q.lone.empty() && (q.old.empty() || !q.loneWentLast):
		q.loneWentLast = true
		return q.lone.take()
	case !q.old.empty():
		q.loneWentLast = false
		return q.old.take()
	}
	return nil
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

// takeLocked waits until a watch can take a step. It returns nil once the hub is closed. If isReplay is true, the step
// counts in workQueue.replaying, and the caller must decrement that afterwards.
func (h *Hub) takeLocked() (w *watcher, isReplay bool) {
	for q := &h.work; h.err == nil; q.more.Wait() {
		if w := h.nextInLineLocked(); w != nil {
			return w, false
		}
		if !q.recent.empty() {
			return q.recent.take(), false
		}
		if q.replaying >= h.opts.replayWorkers {
			continue
		}
		if w := q.takeReplay(); w != nil {
			q.replaying++
			return w, true
		}
	}
	return nil, false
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
