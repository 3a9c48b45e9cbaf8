package watch

// The hub counts the memory of all unsent events against Options.BudgetBytes. See DESIGN.md.

const (
	// overBudgetDivisor is the least factor by which queue limits shrink while the hub is over
	// budget. The default limit shrinks to 64 KiB.
	overBudgetDivisor = 16
	// minShare is a stream's share however many there are. Its connection takes far more.
	minShare = 2 << 10
	// decodedEvent is the memory of an event from the history, beyond its encoded size.
	decodedEvent = 200
)

// A ceiling is a multiple of the budget, above which large batches wait. Live events have the
// higher one, so that watches that resume can't hold them up.
type ceiling int64

const (
	catchUpCeiling ceiling = 2
	liveCeiling    ceiling = 4
)

func (h *Hub) exceeds(c ceiling) bool { return h.held.Load() > int64(c)*int64(h.opts.BudgetBytes) }

// Share returns the size of a revision for which the stream never waits. The caller of Recv should
// keep no more than this in buffers that the hub can't see.
func (s *Stream) Share() int {
	h := s.hub
	equal := h.opts.BudgetBytes / int(max(h.streamCount.Load(), 1))
	return min(max(equal, minShare), h.opts.QueueBytes/overBudgetDivisor)
}

// Obstructs reports whether the stream holds more than its share while watches wait for memory.
// The caller should then end it, unless its client is reading.
func (s *Stream) Obstructs() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pending+s.sending.load.bytes > s.Share() && s.hub.work.starved()
}

// queueLimit returns how much may now be queued for one of the stream's watches.
func (s *Stream) queueLimit() load {
	h := s.hub
	limit := load{h.opts.QueueEvents, h.opts.QueueBytes}
	switch {
	case h.exceeds(catchUpCeiling):
		limit.bytes = s.Share()
	case h.exceeds(1): // a client earns a longer queue by reading
		earned := min(s.sent.Load(), int64(limit.bytes)) / overBudgetDivisor
		limit.bytes = max(s.Share(), int(earned))
	}
	return limit
}

// hasRoom reports whether b may be queued now. A step can overshoot its limit by one revision.
func (s *Stream) hasRoom(b batch, c ceiling) bool {
	return !s.hub.exceeds(c) || s.hub.values.cost(b) <= 2*s.Share()
}

// release takes a batch that was sent or discarded off the budget.
func (h *Hub) release(b batch) {
	if len(b.events) == 0 {
		return
	}
	h.held.Add(-int64(h.values.release(b)))
	if h.work.starved() && !h.exceeds(catchUpCeiling) {
		h.work.wake()
	}
}

// sentLocked records that the last response from Recv has been sent.
func (s *Stream) sentLocked() {
	s.sent.Add(int64(s.sending.load.bytes))
	s.hub.release(s.sending)
	s.sending = batch{}
}

// discardLocked empties the queue of an ended stream.
func (s *Stream) discardLocked() {
	s.sentLocked()
	for _, it := range s.queue.items[s.queue.head:] {
		s.hub.release(it.batch)
	}
	s.queue = queue{}
}
