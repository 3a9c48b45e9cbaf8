package watch

import "github.com/netsy-io/netsy/pkg/record"

// This file counts the memory of unsent events. See DESIGN.md.

const (
	// shortQueueDivisor is the factor by which the streams' limit shrinks while the hub is over
	// budget. The default shrinks to 64 KiB, a usual flow-control window.
	shortQueueDivisor = 64
	// maxResponse limits a response of several revisions. Many clients accept only 4 MiB.
	maxResponse = 1 << 20
	// ceilingBudgets is the multiple of the budget up to which any watch may pin blocks.
	ceilingBudgets = 3
)

func (h *Hub) overBudget() bool { return h.held.Load() > int64(h.opts.BudgetBytes) }

// queueLimit returns how many bytes of unsent events a stream may now hold.
func (h *Hub) queueLimit() int {
	if h.overBudget() {
		return h.opts.QueueBytes / shortQueueDivisor
	}
	return h.opts.QueueBytes
}

// Share returns the stream's equal part of the budget. The caller of Next should buffer no more than
// that, because each stream has its own encoding of small revisions.
func (s *Stream) Share() int {
	return s.hub.opts.BudgetBytes / int(max(s.hub.streamCount.Load(), 1))
}

// account says where the memory of a pinned block counts.
type account int

const (
	nowhere account = iota // there is no room for it
	common                 // against the ceiling
	apart                  // as the one revision that may have any size
	accounts
)

// pinned is the memory of the blocks that unsent responses refer to, and its limits.
type pinned struct {
	budget, headroom int
	common, apart    int
}

// A need is the memory that one revision of a watch would add to the pinned blocks.
type need struct {
	bytes  int
	recent bool
}

// isRecentLocked reports whether rev goes before replays for w. What the ring has skipped, such as the whole history
// at a start, can have any size. So it is recent only for the watches that were there at the time.
func (h *Hub) isRecentLocked(w *watcher, rev record.Revision) bool {
	return h.ring.isRecent(rev) && rev >= w.ringFrom && h.mayUseHeadroomLocked(w.stream)
}

// mayUseHeadroomLocked reports whether s may use the memory that is kept for live events. A connection that already pins a
// whole budget may not. Otherwise one client that leaks unread streams would stop the live events of all other clients.
func (h *Hub) mayUseHeadroomLocked(s *Stream) bool {
	return h.pinnedByConnection[s.connection] < h.opts.BudgetBytes
}

// fits reports whether n stays below the ceiling.
func (p pinned) fits(n need) bool {
	ceiling := ceilingBudgets * p.budget
	if n.recent {
		ceiling += p.headroom
	}
	return p.common+n.bytes <= ceiling
}

func (p pinned) isGiant(n need) bool { return n.bytes > p.budget }

// place returns where n may count. first reports whether no other watch is ahead in a line.
func (p pinned) place(n need, first func(line) bool) account {
	switch {
	case n.bytes == 0:
		return common
	case p.isGiant(n) && p.apart == 0 && first(giants):
		return apart
	case p.fits(n) && first(n.commonLine()):
		return common
	}
	return nowhere
}

// unpinnedBytes returns the memory of those blocks of p that nobody pins. The caller holds Hub.mu.
func (p *part) unpinnedBytes() (bytes int) {
	for i, r := range p.runs {
		counted := i > 0 && p.runs[i-1].block == r.block
		if r.block.pins == 0 && !counted {
			bytes += r.block.memory()
		}
	}
	return bytes
}

// offerLocked queues p for w. It returns false if p is large and its blocks have no room. The caller holds Hub.mu and
// Stream.mu.
func (h *Hub) offerLocked(w *watcher, p part, recent bool) bool {
	where := nowhere
	if p.shared() && p.bytes >= h.opts.sizes.shared {
		where = h.placeLocked(w, need{p.unpinnedBytes(), recent})
		if where == nowhere && p.bytes > h.opts.sizes.private {
			return false
		}
	}
	if where == nowhere {
		p = p.private()
	}
	w.stream.pushEventsLocked(w, p, where)
	return true
}

// holdLocked counts a part that enters the queue. For a shared part, the caller holds Hub.mu too.
func (s *Stream) holdLocked(p part, where account) {
	s.pending += p.bytes
	if !p.shared() {
		s.hub.held.Add(int64(p.bytes))
		return
	}
	for _, r := range p.runs {
		r.block.pins++
		if r.block.pins == 1 {
			r.block.account = where
			s.hub.chargeLocked(where, r.block.memory())
		}
		s.countPinnedLocked(r.block.account, r.size())
	}
}

// releaseLocked undoes holdLocked, for a part that was sent or discarded.
func (s *Stream) releaseLocked(p part) {
	s.pending -= p.bytes
	if !p.shared() {
		s.hub.held.Add(-int64(p.bytes))
		return
	}
	for _, r := range p.runs {
		s.countPinnedLocked(r.block.account, -r.size())
		r.block.pins--
		if r.block.pins == 0 {
			s.hub.chargeLocked(r.block.account, -r.block.memory())
		}
	}
	if s.hub.waiting.count() > 0 {
		s.hub.work.more.Signal()
	}
}

// countPinnedLocked adds bytes, which may be negative, to what s and its connection pin.
func (s *Stream) countPinnedLocked(where account, bytes int) {
	s.pins[where] += bytes
	if where != common {
		return
	}
	h := s.hub
	hadHeadroom := h.mayUseHeadroomLocked(s)
	h.pinnedByConnection[s.connection] += bytes
	if h.pinnedByConnection[s.connection] == 0 {
		delete(h.pinnedByConnection, s.connection)
	}
	if !hadHeadroom && h.mayUseHeadroomLocked(s) {
		h.returnToRecentsLocked(s.connection)
	}
}

func (h *Hub) chargeLocked(where account, bytes int) {
	h.opts.Metrics.pinned.Add(float64(bytes))
	if where == apart {
		h.pinned.apart += bytes
		return
	}
	h.pinned.common += bytes
	h.held.Add(int64(bytes))
}
