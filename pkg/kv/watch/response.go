package watch

import (
	"slices"
	"sort"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/kvsize"
)

// A Response is a message for a stream's client. Nothing in it may be modified.
type Response struct {
	// Own is the message without its shared events.
	Own *pb.WatchResponse
	// Shared holds the events of large revisions. If it isn't empty, Own has none.
	Shared []Run
}

// Events yields all events of the response.
func (r Response) Events(yield func(*mvccpb.Event) bool) {
	for _, e := range r.Own.Events {
		if !yield(e) {
			return
		}
	}
	for _, run := range r.Shared {
		for _, e := range run.Events() {
			if !yield(e) {
				return
			}
		}
	}
}

// Count returns the number of events.
func (r Response) Count() int {
	n := len(r.Own.Events)
	for _, run := range r.Shared {
		n += run.to - run.from
	}
	return n
}

// Size returns the length of the response's encoding.
func (r Response) Size() int {
	size := kvsize.Watch(r.Own)
	for _, run := range r.Shared {
		size += run.size()
	}
	return size
}

// Message returns the whole response as one message.
func (r Response) Message() *pb.WatchResponse {
	if len(r.Shared) == 0 {
		return r.Own
	}
	return &pb.WatchResponse{
		Header: r.Own.Header, WatchId: r.Own.WatchId, Fragment: r.Own.Fragment, Events: slices.Collect(r.Events),
	}
}

// fragment returns the start of r that is smaller than limit bytes, or is a single event, and the rest. If r needs no
// splitting, it returns r and a zero Response.
func (r Response) fragment(limit int) (first, rest Response) {
	if r.Size() < limit || r.Count() < 2 {
		return r, Response{}
	}
	runs := slices.Clone(r.Shared)
	if len(runs) == 0 {
		runs = []Run{newBlock(r.Own.Events).whole()}
	}
	first.Own = &pb.WatchResponse{Header: r.Own.Header, WatchId: r.Own.WatchId, Fragment: true}
	for room := limit - first.Size(); ; runs = runs[1:] {
		run := runs[0]
		n := sort.Search(run.to-run.from, func(i int) bool { return Run{run.block, run.from, run.from + i + 1}.size() >= room })
		if len(first.Shared) == 0 {
			n = max(n, 1)
		}
		if n > 0 {
			first.Shared = append(first.Shared, Run{run.block, run.from, run.from + n})
		}
		if run.from+n < run.to {
			runs[0].from += n
			return first, Response{&pb.WatchResponse{Header: r.Own.Header, WatchId: r.Own.WatchId}, runs}
		}
		room -= run.size()
	}
}
