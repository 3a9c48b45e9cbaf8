package watch

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/record"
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
	stream   *Stream
	id       int64
	holder   string // the user or certificate whose share the watch counts against
	span     span
	start    record.Revision // as requested; 0 means the next revision
	ringFrom record.Revision // the first revision of the ring when the watch was created

	prevKV, fragment, notify bool
	noPut, noDelete          bool

	// These fields are guarded by Hub.mu. The field state is only changed with Stream.mu held too, so either lock is
	// enough to read it.
	state  state
	next   record.Revision // for a lagging watch, the first revision that is not queued yet
	waits  waitState
	turnIn *lane   // the lane whose turn it has, or nil
	ticket *ticket // its place among the watches that wait for memory, or nil
	pos    int     // index in its group, while synced
	batch  batch   // events matched by the current Publish

	goesFirst bool // it has just begun to lag, as its stream's only replay; guarded by Hub.mu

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

func (w *watcher) filtered(t mvccpb.Event_EventType) bool {
	return (t == mvccpb.Event_PUT && w.noPut) || (t == mvccpb.Event_DELETE && w.noDelete)
}
