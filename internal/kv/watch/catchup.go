package watch

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/netsy-io/netsy/pkg/record"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// ringRevisions limits the revisions that one step copies from the ring, because the copy holds the hub's lock.
const ringRevisions = 1024

// streamQueues limits how far the lagging watches of one stream read ahead of their client, as a multiple of one
// watch's queue limit. Otherwise a stream with thousands of lagging watches would hold thousands of full queues.
const streamQueues = 8

// errChunkFull ends a read of history early; it is not a failure.
var errChunkFull = errors.New("watch: chunk is full")

// catchUp runs a worker, which serves the lagging watches round-robin, one bounded step at a time.
func (h *Hub) catchUp() {
	for {
		w, ok := h.work.take()
		if !ok {
			return
		}
		if st, ok := h.plan(w); ok {
			h.read(w, &st)
			h.finish(w, &st)
		}
		h.work.stepped(w)
	}
}

// step is one read for a lagging watch.
type step struct {
	from, to  record.Revision // inclusive
	recent    []revision      // copied from the ring, if inRing
	inRing    bool
	compacted record.Revision // the compaction revision when the step was planned
	published record.Revision // the hub's revision at that time
	batch     batch
	err       error
}

// visible strips the previous value from an event at the compaction revision, as etcd does, even if the value is still
// available.
func (st *step) visible(rev record.Revision, e event) event {
	if rev <= st.compacted {
		return e.withoutPrevious()
	}
	return e
}

// plan chooses w's next read. ok is false if there is nothing to read now.
func (h *Hub) plan(w *watcher) (st step, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := w.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case w.state != lagging || s.err != nil || h.err != nil:
		return st, false
	case !drained(w.pending, s.queueLimit()):
		w.parked = true // the sender requeues w when its queue drains
		return st, false
	case caughtUp(w.next, h.rev):
		h.joinLocked(w)
		return st, false
	case s.pending > streamQueues*s.queueLimit().bytes:
		s.crowded = append(s.crowded, w) // the sender requeues w when the stream's queue drains
		return st, false
	}
	st = h.stepLocked(w.next)
	if !st.inRing || h.rev-w.next >= record.Revision(h.opts.inlineRevisions) {
		return st, true
	}
	h.read(w, &st)
	h.finishLocked(w, &st)
	return st, false
}

func (h *Hub) stepLocked(from record.Revision) step {
	st := step{from: from, to: h.rev, inRing: h.ring.covers(from), compacted: h.compacted, published: h.rev}
	if !st.inRing {
		st.to = min(h.rev, from+record.Revision(h.opts.ChunkRevisions)-1)
		h.opts.Metrics.steps.WithLabelValues("history").Inc()
		return st
	}
	h.opts.Metrics.steps.WithLabelValues("ring").Inc()
	limit := min(ringRevisions, h.opts.ChunkRevisions)
	st.recent = h.ring.since(from, limit)
	if n := len(st.recent); n == limit {
		st.to = st.recent[n-1].rev
	}
	return st
}

// read fills the step's batch with w's events in [from, to]. If the batch gets too large, it stops at a revision
// boundary and lowers st.to.
func (h *Hub) read(w *watcher, st *step) {
	if !st.inRing {
		h.readHistory(w, st)
		return
	}
	for i := range st.recent {
		r := &st.recent[i]
		for _, e := range r.events {
			if w.span.contains(string(e.full.Kv.Key)) {
				w.take(&st.batch, r.rev, st.visible(r.rev, e))
			}
		}
		if !drained(st.batch.load, w.stream.queueLimit()) {
			st.to = r.rev
			return
		}
	}
}

func (h *Hub) readHistory(w *watcher, st *step) {
	var previous *outline
	for from, outlined := st.from, 0; from <= st.to && st.err == nil; {
		if outlined > allOutlineBytes/2 { // more would evict outlines that the next watch probably needs
			st.to = from - 1
			return
		}
		o := h.past.at(h.ctx, from, st.published)
		if o != previous {
			outlined += o.bytes
		}
		first, last := o.narrow(w.span, from, min(st.to, o.to))
		if first <= last {
			h.readRevisions(w, st, first, last)
		}
		from, previous = last+1, o
	}
}

func (h *Hub) readRevisions(w *watcher, st *step, first, last record.Revision) {
	key, end := w.span.request()
	prev := first - 1
	events := h.history.Events
	if bare, ok := h.history.(bareHistory); ok && !w.prevKV {
		events = bare.BareEvents
	}
	err := events(h.ctx, first, last, key, end, func(rev record.Revision, evs []*mvccpb.Event) error {
		if rev <= prev || rev > last {
			return fmt.Errorf("history gave revision %d after %d, up to %d", rev, prev, last)
		}
		prev = rev
		for _, ev := range evs {
			if w.span.contains(string(ev.Kv.Key)) && !record.IsReserved(ev.Kv.Key) {
				e := newEvent(ev)
				e.size += decodedEvent
				w.take(&st.batch, rev, st.visible(rev, e))
			}
		}
		if !drained(st.batch.load, w.stream.queueLimit()) {
			st.to = rev
			return errChunkFull
		}
		return nil
	})
	if err != nil && !errors.Is(err, errChunkFull) {
		st.err = err
	}
}

// finish queues the step's events, and then either syncs w or schedules its next step.
func (h *Hub) finish(w *watcher, st *step) {
	known := h.history.CompactRevision()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.compactLocked(known) // may cancel w
	s := w.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.state != lagging || s.err != nil || h.err != nil {
		return
	}
	if st.err != nil {
		s.failLocked(readError(w, st))
		return
	}
	h.finishLocked(w, st)
}

// readError returns the error that ends the stream. The client resumes on a new stream, which retries the read at the
// client's own pace.
func readError(w *watcher, st *step) error {
	return fmt.Errorf("watch: reading history of %q from revision %d to %d for watch %d (check the node's disk): %w",
		w.span.lo, st.from, st.to, w.id, st.err)
}

func (h *Hub) finishLocked(w *watcher, st *step) {
	if !w.stream.hasRoom(st.batch, catchUpCeiling) {
		h.work.postpone(w) // it repeats the step, so it holds nothing meanwhile
		return
	}
	if len(st.batch.events) > 0 {
		w.stream.pushEventsLocked(w, st.batch)
	}
	w.next = st.to + 1
	if caughtUp(w.next, h.rev) {
		h.joinLocked(w)
		return
	}
	h.work.add(w)
}

// workQueue is the queue of lagging watches that wait for a worker. A watch is never queued twice, because a
// lagging watch is in exactly one place: in this queue, with a worker, parked (watcher.parked), or in Stream.crowded.
type workQueue struct {
	mu     sync.Mutex // last in the lock order
	more   sync.Cond
	closed bool

	// Each watch takes one step in a round. A round follows the order of the history, so that it
	// reads each outline once, even if they don't all fit in memory.
	round, nextRound []*watcher

	// Postponed watches wait until the hub is no longer full. The latest goes first, so that it
	// doesn't wait for a crowd of stalled clients to be dropped in turn.
	full      func() bool
	postponed []*watcher
	retried   *watcher    // they take their steps one at a time, or others could use up its room
	waiting   atomic.Bool // whether any watch is postponed
}

func (q *workQueue) init(full func() bool) {
	q.more.L = &q.mu
	q.full = full
}

// postpone must be called by a worker, whose next take sees memory that was freed meanwhile.
func (q *workQueue) postpone(w *watcher) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.postponed = append(q.postponed, w)
	q.waiting.Store(true)
}

// stepped is called by a worker between its step for w and its next take.
func (q *workQueue) stepped(w *watcher) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.retried == w {
		q.retried = nil
	}
}

func (q *workQueue) starved() bool { return q.waiting.Load() }

func (q *workQueue) wake() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.more.Signal()
}

func (q *workQueue) add(w *watcher) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.nextRound = append(q.nextRound, w)
	q.more.Signal()
}

// take waits for a watch; ok is false once the queue is closed.
func (q *workQueue) take() (w *watcher, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.closed {
		if n := len(q.postponed); n > 0 && q.retried == nil && !q.full() {
			w = q.postponed[n-1]
			q.retried = w
			q.postponed = slices.Delete(q.postponed, n-1, n)
			q.waiting.Store(n > 1)
			return w, true
		}
		if len(q.round) == 0 {
			q.round, q.nextRound = q.nextRound, nil
			slices.SortStableFunc(q.round, func(a, b *watcher) int { return cmp.Compare(a.next, b.next) })
		}
		if len(q.round) > 0 {
			w = q.round[0]
			q.round[0] = nil
			q.round = q.round[1:]
			return w, true
		}
		q.more.Wait()
	}
	return nil, false
}

func (q *workQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.more.Broadcast()
}
