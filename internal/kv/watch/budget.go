package watch

// The hub counts the memory of all unsent events against Options.BudgetBytes. See DESIGN.md.

const (
	// shortQueueDivisor is the factor by which the streams' limit shrinks while the hub is over
	// budget. The default shrinks to 64 KiB, a usual flow-control window.
	shortQueueDivisor = 64
	// maxResponse limits a response of several revisions. Many clients accept only 4 MiB.
	maxResponse = 1 << 20
	// eventOverhead is the memory of a queued event, beyond its encoded size.
	eventOverhead = 200
	// overdraft is the multiple of the budget that stalled clients may hold while nobody waits.
	overdraft = 4
)

// queueLimit returns how many bytes of unsent events a stream may now hold.
func (h *Hub) queueLimit() int {
	if h.held.Load() > int64(h.opts.BudgetBytes) {
		return h.opts.QueueBytes / shortQueueDivisor
	}
	return h.opts.QueueBytes
}

// Share returns the stream's equal part of the budget. The caller of Recv should buffer no more than
// that: the streams share their events, but each has its own encoding of them.
func (s *Stream) Share() int {
	return s.hub.opts.BudgetBytes / int(max(s.hub.streamCount.Load(), 1))
}

// Obstructs reports whether the stream holds memory that the hub needs back. The caller should then
// end it, unless its client is reading.
func (s *Stream) Obstructs() bool {
	h := s.hub
	s.lockWithHub()
	defer s.unlockWithHub()
	awaited := s.borrowed > 0 && h.work.borrowers.Len() > 0
	overdrawn := h.held.Load() > overdraft*int64(h.opts.BudgetBytes)
	return awaited || overdrawn && s.pending > h.queueLimit()
}

// borrowLocked lends w the memory for b, unless there is none or another watch has asked first.
func (h *Hub) borrowLocked(w *watcher, b *batch, bytes int) bool {
	q := &h.work
	first := q.retrying == w || q.retrying == nil && q.borrowers.Len() == 0
	if !first || q.lent >= h.opts.BudgetBytes {
		return false
	}
	b.borrowed = bytes
	w.stream.borrowed += bytes
	q.lent += bytes
	return true
}

func (h *Hub) repayLocked(s *Stream, bytes int) {
	s.borrowed -= bytes
	h.work.lent -= bytes
	h.work.more.Signal()
}

// releaseLocked takes a batch that was sent or discarded off the budget.
func (s *Stream) releaseLocked(b batch) {
	s.pending -= b.bytes
	s.hub.held.Add(-int64(s.hub.values.release(b)))
}
