package watch

// A stalled client keeps its queue and the last responses in memory. The hub counts these bytes for all streams, and
// shortens all queues while the sum exceeds Options.BudgetBytes. No watch waits for another, and none is cancelled.

// overBudgetDivisor is the factor by which queues shrink. It leaves 64 KiB, about what gRPC buffers for any stream.
const overBudgetDivisor = 16

// queueLimit returns how much may now be queued for one watch.
func (h *Hub) queueLimit() load {
	limit := load{h.opts.QueueEvents, h.opts.QueueBytes}
	if h.held.Load() > int64(h.opts.BudgetBytes) {
		limit.bytes /= overBudgetDivisor
	}
	return limit
}

// sendingLocked notes that a response with so many bytes of events has left the queue. It stays in the budget until two
// more have followed: gRPC buffers one response of any size, and blocks the sender with the next.
func (s *Stream) sendingLocked(bytes int) {
	s.hub.held.Add(-int64(s.sending[0]))
	s.sending = [2]int{s.sending[1], bytes}
}

// releaseLocked returns the share of a stream that has ended.
func (s *Stream) releaseLocked() {
	s.hub.held.Add(-int64(s.pending + s.sending[0] + s.sending[1]))
}
