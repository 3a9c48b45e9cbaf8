package watch

import (
	"container/list"

	"github.com/netsy-io/netsy/pkg/record"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// state describes how a watch gets its events.
type state int

const (
	synced  state = iota // the watch is in the index, and Publish queues events for it
	lagging              // a worker reads the watch's events, starting at watcher.next
	gone                 // the watch was cancelled, or its stream was closed
)

// watcher is one watch.
type watcher struct {
	stream *Stream
	id     int64
	holder string // the user or certificate whose share the watch counts against
	span   span
	start  record.Revision // as requested; 0 means the next revision

	prevKV, fragment, notify bool
	noPut, noDelete          bool

	// These fields are guarded by Hub.mu. The field state is only changed with Stream.mu held too, so either lock is
	// enough to read it.
	state    state
	next     record.Revision // for a lagging watch, the first revision that is not queued yet
	waits    waitsFor
	borrower *list.Element // its place in workQueue.borrowers
	pos      int           // index in its group, while synced
	batch    batch         // events matched by the current Publish

	// Guarded by Stream.mu.
	quiet     bool // nothing was sent since the last progress tick
	notifying bool // a progress notification for this watch is queued
}

func newWatcher(s *Stream, id int64, sp span, r *pb.WatchCreateRequest) *watcher {
	w := &watcher{
		stream: s, id: id, span: sp, start: record.Revision(r.StartRevision),
		prevKV: r.PrevKv, fragment: r.Fragment, notify: r.ProgressNotify, quiet: true,
	}
	for _, f := range r.Filters {
		switch f {
		case pb.WatchCreateRequest_NOPUT:
			w.noPut = true
		case pb.WatchCreateRequest_NODELETE:
			w.noDelete = true
		}
	}
	return w
}

func (w *watcher) progressState() progressState {
	return progressState{synced: w.state == synced, start: w.start}
}

// batch holds events for one watch: whole revisions, in order.
type batch struct {
	events []*mvccpb.Event
	bytes  int
	last   record.Revision

	borrowed int  // bytes to repay to the workQueue
	lacking  bool // wanted previous values are missing, so the watch must read the history
}

// take adds e to b in the form that w asked for, unless w doesn't want it.
func (w *watcher) take(b *batch, rev record.Revision, e event) {
	if rev < w.start || w.filtered(e.full.Type) {
		return
	}
	if w.prevKV {
		b.lacking = b.lacking || e.lacking
	} else {
		e = e.withoutPrevious()
	}
	b.events = append(b.events, e.full)
	b.bytes += e.size + eventOverhead
	b.last = rev
}

func (w *watcher) filtered(t mvccpb.Event_EventType) bool {
	return t == mvccpb.PUT && w.noPut || t == mvccpb.DELETE && w.noDelete
}
