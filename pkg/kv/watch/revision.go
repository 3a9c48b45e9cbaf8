package watch

import (
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/kvsize"
	"github.com/netsy-io/netsy/pkg/record"
)

// revision is one revision that changed something a client may see. It is immutable.
type revision struct {
	rev    record.Revision
	events []event        // of a small revision
	large  *blockVariants // of a large one
	size   eventsSize

	lacksPrevious bool // at least one event lacks its previous value
}

// keys yields the key of each event.
func (r *revision) keys(yield func([]byte) bool) {
	for _, e := range r.events {
		if !yield(e.full.Kv.Key) {
			return
		}
	}
	if r.large == nil {
		return
	}
	for _, b := range r.large.full {
		for i := range b.events {
			if !yield(b.key(i)) {
				return
			}
		}
	}
}

// blockVariants holds a large revision's blocks with and without previous values. Both are cut at the same events.
type blockVariants struct{ full, bare []*block }

func (f *blockVariants) blocks(prevKV bool) []*block {
	if prevKV {
		return f.full
	}
	return f.bare
}

// newRevision returns a revision of the given events. A large revision gets the same blocks for both variants, so evs must
// already have or lack previous values as the reader wants.
func newRevision(rev record.Revision, evs []*mvccpb.Event, sizes sizes) revision {
	r := revision{rev: rev, lacksPrevious: slices.ContainsFunc(evs, lacksPrevious)}
	for _, ev := range evs {
		r.size = r.size.plus(eventsSize{1, kvsize.Event(ev)})
	}
	if r.size.queued() >= sizes.shared {
		blocks := cutBlocks(evs, sizes.block)
		r.large = &blockVariants{blocks, blocks}
		return r
	}
	r.events = make([]event, len(evs))
	for i, ev := range evs {
		r.events[i] = newEvent(ev)
	}
	return r
}

// byRevision groups the published events of (prev, rev] by revision. It leaves out the events of internal keys.
func byRevision(prev, rev record.Revision, evs []*mvccpb.Event, sizes sizes) []revision {
	if rev < prev {
		panic(fmt.Sprintf("watch: published revision %d after %d", rev, prev))
	}
	revs := make([]revision, 0, min(len(evs), int(rev-prev)))
	for len(evs) > 0 {
		next := record.Revision(evs[0].Kv.ModRevision)
		if next <= prev || next > rev {
			panic(fmt.Sprintf("watch: published an event of revision %d after %d, up to %d", next, prev, rev))
		}
		n := countOf(next, evs)
		if public := withoutInternal(evs[:n]); len(public) > 0 {
			revs = append(revs, liveRevision(next, public, sizes))
		}
		prev, evs = next, evs[n:]
	}
	return revs
}

// liveRevision returns a revision that serves watches with and without previous values.
func liveRevision(rev record.Revision, evs []*mvccpb.Event, sizes sizes) revision {
	r := newRevision(rev, evs, sizes)
	if r.large != nil {
		r.large.bare = make([]*block, len(r.large.full))
		for i, b := range r.large.full {
			r.large.bare[i] = b.withoutPrevious()
		}
	}
	return r
}

// countOf returns how many events at the start of evs belong to revision r.
func countOf(r record.Revision, evs []*mvccpb.Event) int {
	n := 0
	for n < len(evs) && evs[n].Kv.ModRevision == int64(r) {
		n++
	}
	return n
}

// withoutInternal returns the events that clients may see. It doesn't change evs.
func withoutInternal(evs []*mvccpb.Event) []*mvccpb.Event {
	internal := func(ev *mvccpb.Event) bool { return record.IsReserved(ev.Kv.Key) }
	if !slices.ContainsFunc(evs, internal) {
		return evs
	}
	return slices.DeleteFunc(slices.Clone(evs), internal)
}

// event is one change of a small revision, in the two forms that watches ask for.
type event struct {
	full *mvccpb.Event // with PrevKv, if there is one
	bare *mvccpb.Event // without PrevKv
	size int           // about the memory of full
}

func newEvent(ev *mvccpb.Event) event {
	e := event{full: ev, bare: ev, size: kvsize.Event(ev)}
	if ev.PrevKv != nil {
		e.bare = &mvccpb.Event{Type: ev.Type, Kv: ev.Kv}
	}
	return e
}

// form returns the event with or without its previous value, and its size.
func (e event) form(prevKV bool) (*mvccpb.Event, int) {
	if prev := e.full.PrevKv; prev != nil && !prevKV {
		return e.bare, e.size - len(prev.Key) - len(prev.Value)
	}
	return e.full, e.size
}

// lacksPrevious reports whether ev has replaced a value, but doesn't have it.
func lacksPrevious(ev *mvccpb.Event) bool {
	return ev.PrevKv == nil && (ev.Type == mvccpb.Event_DELETE || ev.Kv.Version > 1)
}

// eventsSize is an amount of events, by count and by size.
type eventsSize struct{ events, bytes int }

func (l eventsSize) plus(m eventsSize) eventsSize {
	return eventsSize{l.events + m.events, l.bytes + m.bytes}
}
func (l eventsSize) minus(m eventsSize) eventsSize {
	return eventsSize{l.events - m.events, l.bytes - m.bytes}
}

// eventOverhead is the memory of a queued event, beyond its encoded size.
const eventOverhead = 200

// queued returns what the events count for in a stream's queue.
func (l eventsSize) queued() int { return l.bytes + l.events*eventOverhead }
