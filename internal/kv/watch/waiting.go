package watch

import (
	"cmp"
	"container/list"
	"errors"
	"slices"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/pkg/record"
)

// This file has the one case in which a watch waits for other clients: its blocks have no room. See DESIGN.md.

// ErrStalled ends a stream whose client has stopped reading while other watches wait for memory. The caller must free
// what its transport holds of the stream's responses.
var ErrStalled = errors.New("watch: the client doesn't read, and other watches need its memory")

const (
	// longWait is the time after which a wait for memory is reported. A stalled client is gone by then.
	longWait = 30 * time.Second

	stallCheckInterval = time.Second
	warningInterval    = time.Minute
)

// A line holds the watches that wait for the same room, in order of arrival.
type line int

const (
	recents line = iota // for the ceiling with its headroom
	replays             // for the ceiling
	giants              // for the place apart
	lines
)

func (n need) commonLine() line {
	if n.recent {
		return recents
	}
	return replays
}

// waiting holds the lines of *watcher. It is guarded by Hub.mu.
type waiting struct {
	lines [lines]list.List
	began chan struct{} // signalled when a line is no longer empty
}

// A ticket is a watch's place in a line. The watch keeps it while it repeats its step, so that nobody overtakes it.
type ticket struct {
	line  line
	place *list.Element
	bytes int
	since time.Time
}

func (q *waiting) count() int {
	return q.lines[recents].Len() + q.lines[replays].Len() + q.lines[giants].Len()
}

// first returns the first watch in l, or nil.
func (q *waiting) first(l line) *watcher {
	if e := q.lines[l].Front(); e != nil {
		return e.Value.(*watcher)
	}
	return nil
}

func (q *waiting) all(yield func(*watcher) bool) {
	for l := range lines {
		for e := q.lines[l].Front(); e != nil; e = e.Next() {
			if !yield(e.Value.(*watcher)) {
				return
			}
		}
	}
}

// placeLocked returns where w may now pin blocks.
func (h *Hub) placeLocked(w *watcher, n need) account {
	return h.pinned.place(n, func(l line) bool { return cmp.Or(h.waiting.first(l), w) == w })
}

// enterLineLocked gives w a ticket for the given bytes of its next revision. A watch in the right line keeps its place.
func (h *Hub) enterLineLocked(w *watcher, bytes int) {
	n := need{bytes, h.isRecentLocked(w, w.next)}
	t := &ticket{line: n.commonLine(), bytes: bytes, since: time.Now()}
	if h.pinned.isGiant(n) {
		t.line = giants
	}
	if w.ticket != nil {
		if w.ticket.line == t.line {
			w.ticket.bytes = bytes
			return
		}
		t.since = w.ticket.since
		h.leaveLineLocked(w)
	}
	t.place = h.waiting.lines[t.line].PushBack(w)
	w.ticket = t
	h.opts.Metrics.starved.Inc()
	if t.place.Prev() == nil {
		signal(h.waiting.began)
	}
}

func (h *Hub) leaveLineLocked(w *watcher) {
	if w.ticket == nil {
		return
	}
	h.waiting.lines[w.ticket.line].Remove(w.ticket.place)
	w.ticket = nil
	h.opts.Metrics.starved.Dec()
	h.work.more.Signal() // the next one may need less
}

// nextInLineLocked returns a waiting watch that now has room, or nil.
func (h *Hub) nextInLineLocked() *watcher {
	for w := h.waiting.first(recents); w != nil && !h.isRecentLocked(w, w.next); w = h.waiting.first(recents) {
		h.enterLineLocked(w, w.ticket.bytes)
	}
	for l := range lines {
		w := h.waiting.first(l)
		if w == nil || w.waits != memory {
			continue
		}
		if h.placeLocked(w, need{w.ticket.bytes, h.isRecentLocked(w, w.next)}) != nowhere {
			w.waits = nothing
			return w
		}
	}
	return nil
}

// returnToRecentsLocked moves the connection's watches that wait for recent revisions out of the line of replays. They entered
// it while their connection pinned a whole budget. Its client has read since, and must not stay behind other clients' replays.
func (h *Hub) returnToRecentsLocked(connection any) {
	for e := h.waiting.lines[replays].Front(); e != nil; {
		w := e.Value.(*watcher)
		e = e.Next() // before w leaves the list
		if w.stream.connection == connection {
			h.enterLineLocked(w, w.ticket.bytes)
		}
	}
}

// wakeSharersLocked lets the watches try again that wait for the blocks of rev which w has just pinned.
func (h *Hub) wakeSharersLocked(w *watcher, rev record.Revision) {
	for other := range h.waiting.all {
		sameEvents := other.next == rev && other.prevKV == w.prevKV && other.span.overlaps(w.span)
		if sameEvents && other.waits == memory {
			other.waits = nothing
			h.waitLocked(other, worker)
		}
	}
}

// A Wait describes the watches that wait for memory.
type Wait struct {
	Watches int
	Longest time.Duration
}

// LongWait returns the current wait if it is long enough to report, and otherwise zero. It takes no lock.
func (h *Hub) LongWait() Wait {
	if wait := h.lastWait.Load(); wait != nil && wait.Longest >= longWait {
		return *wait
	}
	return Wait{}
}

func (h *Hub) measureWait() (wait Wait) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	for w := range h.waiting.all {
		wait = Wait{wait.Watches + 1, max(wait.Longest, now.Sub(w.ticket.since))}
	}
	return wait
}

// attend runs until the hub is closed. While watches wait, it ends stalled streams and reports a long wait.
func (h *Hub) attend() {
	defer h.opts.Metrics.longestWait.Set(0)
	var again <-chan time.Time
	var warned time.Time
	for {
		select {
		case <-h.waiting.began:
		case <-again:
		case <-h.ctx.Done():
			return
		}
		h.endStalled()
		wait := h.measureWait()
		h.lastWait.Store(&wait)
		h.opts.Metrics.longestWait.Set(wait.Longest.Seconds())
		if wait.Watches > 0 {
			again = time.After(stallCheckInterval)
		}
		if wait.Longest >= longWait && time.Since(warned) >= warningInterval {
			warned = time.Now()
			h.opts.Logger.Warn("watches wait for memory that slow clients hold; end the largest holder, or give the node more memory",
				"event", logevent.WatchesWaiting, "watches", wait.Watches, "longest", wait.Longest.Round(time.Second),
				"largest_holder", h.largestHolder())
		}
	}
}

// wantedLocked returns the bytes that each line waits for.
func (h *Hub) wantedLocked() (wanted [lines]int) {
	for w := range h.waiting.all {
		wanted[w.ticket.line] += w.ticket.bytes
	}
	return wanted
}

// inTheWay returns how many of a stream's pinned bytes are in an account that lacks room for what the lines want.
func (p pinned) inTheWay(pins [accounts]int, wanted [lines]int) (bytes int) {
	lacks := func(l line) bool { return wanted[l] > 0 && !p.fits(need{wanted[l], l == recents}) }
	if lacks(recents) || lacks(replays) {
		bytes += pins[common]
	}
	if lacks(giants) {
		bytes += pins[apart]
	}
	return bytes
}

// largestHolder returns the address of the client that has most of the awaited memory.
func (h *Hub) largestHolder() (address string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	wanted, held := h.wantedLocked(), map[string]int{}
	for s := range h.streams {
		if s.client == nil {
			continue
		}
		client := s.client.Address()
		held[client] += h.pinned.inTheWay(s.pins, wanted)
		if held[client] > held[address] {
			address = client
		}
	}
	return address
}

// endStalled ends stalled streams that hold awaited memory, the longest stalled first, until there is enough.
func (h *Hub) endStalled() {
	h.mu.Lock()
	defer h.mu.Unlock()
	wanted := h.wantedLocked()
	for _, s := range h.stalledLocked() {
		if h.pinned.inTheWay(s.pins, wanted) > 0 {
			s.fail(ErrStalled)
		}
	}
}

// stalledLocked returns the stalled streams that pin blocks, the longest stalled first.
func (h *Hub) stalledLocked() []*Stream {
	var streams []*Stream
	stalled := map[*Stream]time.Duration{}
	for s := range h.streams {
		if s.pins[common]+s.pins[apart] == 0 || s.client == nil {
			continue
		}
		if d := s.client.Stalled(); d > 0 {
			streams = append(streams, s)
			stalled[s] = d
		}
	}
	slices.SortFunc(streams, func(a, b *Stream) int { return cmp.Compare(stalled[b], stalled[a]) })
	return streams
}
