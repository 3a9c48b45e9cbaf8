package watch

// A stalled client keeps its queue and the last responses in memory. The hub counts these bytes for all streams, and
// shortens all queues while the sum exceeds Options.BudgetBytes. No watch waits for another, and none is cancelled.

// overBudgetDivisor is the factor by which queue limits shrink while the hub is over budget. The default limit shrinks
// to 64 KiB, which is about as much as gRPC buffers for every stream anyway.
const overBudgetDivisor = 16

// queueLimit returns how much may now be queued for one watch.
func (h *Hub) queueLimit() load {
	limit := load{h.opts.QueueEvents, h.opts.QueueBytes}
	if h.held.Load() > int64(h.opts.BudgetBytes) {
		limit.bytes /= overBudgetDivisor
	}
	return limit
}

// sendingLocked records that a response with the given bytes of events has left the queue. The response counts against
// the budget until two more responses have left, because gRPC buffers one response of any size, and the blocked sender
// holds a second response.
func (s *Stream) sendingLocked(bytes int) {
	s.hub.held.Add(-int64(s.sending[0]))
	s.sending = [2]int{s.sending[1], bytes}
}

// releaseLocked subtracts the bytes of an ended stream from the hub's budget usage.
func (s *Stream) releaseLocked() {
	s.hub.held.Add(-int64(s.pending + s.sending[0] + s.sending[1]))
}
