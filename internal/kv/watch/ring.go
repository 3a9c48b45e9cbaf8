package watch

import (
	"slices"
	"sort"

	"github.com/netsy-io/netsy/internal/base/etcdmsg"
	"github.com/netsy-io/netsy/pkg/record"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// event is one change in the two forms that watches ask for. Both are shared by
// all watches and never changed.
type event struct {
	full *mvccpb.Event // with PrevKv, if there is one
	bare *mvccpb.Event // without PrevKv
	size int           // about the memory of full

	lacking bool // the previous value is missing, and must be read from the history
}

func newEvent(ev *mvccpb.Event) event {
	e := event{full: ev, bare: ev, size: etcdmsg.Size(ev)}
	if ev.PrevKv != nil {
		e.bare = &mvccpb.Event{Type: ev.Type, Kv: ev.Kv}
	} else {
		e.lacking = ev.Type == mvccpb.DELETE || ev.Kv.Version > 1
	}
	return e
}

func (e event) withoutPrevious() event {
	if prev := e.full.PrevKv; prev != nil {
		e.size -= len(prev.Key) + len(prev.Value)
	}
	e.full = e.bare
	return e
}

// revision is one revision that changed something a client may see.
type revision struct {
	rev    record.Revision
	events []event
	load   load

	lacking bool // at least one event lacks its previous value
}

// load is an amount of events, by count and by size.
type load struct{ events, bytes int }

func (l load) plus(m load) load  { return load{l.events + m.events, l.bytes + m.bytes} }
func (l load) minus(m load) load { return load{l.events - m.events, l.bytes - m.bytes} }

// ring holds the most recent revisions. It covers every revision between ring.from and the hub's revision. Revisions
// without visible events take no space.
type ring struct {
	limit load
	from  record.Revision
	revs  []revision // live part: revs[head:]
	head  int
	load  load

	evicted record.Revision // the last revision that made room for newer ones
}

func (r *ring) add(e revision) {
	r.revs = append(r.revs, e)
	r.load = r.load.plus(e.load)
	for r.head < len(r.revs) && (r.load.events > r.limit.events || r.load.bytes > r.limit.bytes) {
		r.evict()
	}
	// Moving the live part only when it is at most half of the slice keeps add amortized O(1).
	if r.head > 64 && 2*r.head >= len(r.revs) {
		r.revs, r.head = slices.Delete(r.revs, 0, r.head), 0
	}
}

func (r *ring) evict() {
	e := &r.revs[r.head]
	r.from = max(r.from, e.rev+1)
	r.evicted = e.rev
	r.load = r.load.minus(e.load)
	*e = revision{} // allow the events to be garbage collected
	r.head++
}

// covers reports whether the ring holds rev and all later revisions.
func (r *ring) covers(rev record.Revision) bool { return rev >= r.from }

// isRecent reports whether the ring would cover rev, had the hub been given all events whole.
func (r *ring) isRecent(rev record.Revision) bool { return rev > r.evicted }

// since returns a copy of the revisions starting at rev, up to the given limit.
func (r *ring) since(rev record.Revision, limit int) []revision {
	live := r.revs[r.head:]
	i := sort.Search(len(live), func(i int) bool { return live[i].rev >= rev })
	live = live[i:min(len(live), i+limit)]
	return append([]revision(nil), live...)
}
