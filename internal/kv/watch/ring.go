package watch

import (
	"slices"
	"sort"

	"github.com/netsy-io/netsy/pkg/record"
)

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
	i := firstAt(live, rev)
	live = live[i:min(len(live), i+limit)]
	return append([]revision(nil), live...)
}

// firstAt returns the index of the first revision that is at least rev.
func firstAt(revs []revision, rev record.Revision) int {
	return sort.Search(len(revs), func(i int) bool { return revs[i].rev >= rev })
}
