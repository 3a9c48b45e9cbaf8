package watch

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
)

// waitState is the state of a lagging watch, and names the one queue that holds it.
type waitState int

const (
	waitNone   waitState = iota // in no queue: a worker has the watch, or it isn't lagging
	waitStream                  // in a lane of its stream, until it has a turn and the client has read enough
	waitWorker                  // in Hub.work, until a worker is free
	waitMemory                  // in Hub.waiting, until its blocks have room
)

// workQueue holds the lagging watches that wait for a worker. It is guarded by Hub.mu.
//
// A lagging watch catches up in steps, and queues here before each step. It is a replay if it needs more than the recent
// revisions. One client may start thousands of replays, and in a single queue every other watch would wait behind all
// of them for each of its steps. So there are four queues, which a free worker tries in this order:
//
//  1. recent, so that replays never delay live events.
//  2. first. A client that reconnects has usually missed little, and one step is all that its watch needs.
//  3. lone and old, alternately. A client's only replay then gets every second step, and the thousands still advance.
type workQueue struct {
	more   sync.Cond
	recent roundRobin
	first  roundRobin // the first step of a stream's only replay
	lone   roundRobin // later steps of a stream's only replay
	old    roundRobin // all other replays

	loneWentLast bool
	replaying    int // the workers that run a step from first, lone or old
}

// A lane holds lagging watches of one stream, and admits only a few of them to the workQueue at a time. An admitted watch
// has a turn. Without that limit, a stream with thousands of watches would fill the workQueue with reads for which its
// client has no room.
type lane struct {
	behind roundRobin // the watches that wait for a turn
	turns  int        // how many watches have a turn, which ends with their step
	window int        // the limit of turns
}

func (l *lane) idle() bool        { return l.turns == 0 && l.behind.empty() }
func (l *lane) hasTurn() bool     { return l.turns < l.window && !l.behind.empty() }
func (l *lane) hasOneWatch() bool { return l.turns == 1 && l.behind.empty() }

// waitLocked puts a lagging watch into a queue. The caller holds Hub.mu, and for waitStream also Stream.mu. To wait for
// memory, w must have a ticket.
func (h *Hub) waitLocked(w *watcher, why waitState) {
	if w.waits != waitNone {
		panic(fmt.Sprintf("watch: watch %d enters queue %d while it is in queue %d", w.id, why, w.waits))
	}
	w.waits = why
	s := w.stream
	recent := h.isRecentLocked(w, w.next)
	switch {
	case why == waitStream && recent:
		s.recent.behind.add(w)
	case why == waitStream:
		s.replays.behind.add(w)
	case why == waitWorker:
		h.work.add(w, recent)
	}
}

func (q *workQueue) add(w *watcher, recent bool) {
	switch {
	case recent:
		q.recent.add(w)
	case w.goesFirst:
		q.first.add(w)
	case w.turnIn != nil && w.turnIn.hasOneWatch():
		q.lone.add(w)
	default:
		q.old.add(w)
	}
	w.goesFirst = false
	q.more.Signal()
}

// takeReplay returns the replay whose turn it is, or nil if none waits.
func (q *workQueue) takeReplay() *watcher {
	switch {
	case !q.first.empty():
		return q.first.take()
	case !q.lone.empty() && (q.old.empty() || !q.loneWentLast):
		q.loneWentLast = true
		return q.lone.take()
	case !q.old.empty():
		q.loneWentLast = false
		return q.old.take()
	}
	return nil
}

// dispatchLocked moves the stream's lagging watches to the workQueue, as far as their lanes and the send queue have room.
func (h *Hub) dispatchLocked(s *Stream) {
	for s.mayDispatchLocked() {
		l := &s.recent
		if !l.hasTurn() {
			l = &s.replays
		}
		w := l.behind.take()
		w.turnIn = l
		l.turns++
		h.waitLocked(w, waitWorker)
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
		if w := h.nextWithMemoryLocked(); w != nil {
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

// endStepLocked ends w's turn, and puts w into the queue that next names.
//
// It also adapts the stream's window, as TCP does. While the send queue is full, a worker returns each of the stream's
// watches to its lane without reading. A slow client's thousands of watches would make that trip for every response. So a full
// send queue shrinks the window to one, and each other step widens it by one.
func (h *Hub) endStepLocked(w *watcher, next waitState) {
	s := w.stream
	if w.turnIn != nil {
		w.turnIn.turns--
		w.turnIn = nil
	}
	s.replays.window++
	if !drained(s.pending, h.queueLimit()) {
		s.replays.window = 1
	}
	if next != waitMemory {
		h.dropTicketLocked(w)
	}
	h.waitLocked(w, next)
	h.dispatchLocked(s)
}

// roundRobin is a queue in which each watch has one turn in a round. A round takes the watches in the order of
// their next revisions. Watches that need the same outline then follow each other, before the cache evicts it.
type roundRobin struct{ this, next []*watcher }

func (r *roundRobin) add(w *watcher) { r.next = append(r.next, w) }
func (r *roundRobin) empty() bool    { return len(r.this)+len(r.next) == 0 }

func (r *roundRobin) take() *watcher {
	if len(r.this) == 0 {
		r.this, r.next = r.next, nil
		slices.SortStableFunc(r.this, func(a, b *watcher) int { return cmp.Compare(a.next, b.next) })
	}
	w := r.this[0]
	r.this[0] = nil
	r.this = r.this[1:]
	w.waits = waitNone
	return w
}
