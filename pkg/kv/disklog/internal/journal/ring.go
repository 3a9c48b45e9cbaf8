package journal

import "github.com/netsy-io/netsy/pkg/record"

// ring places frames in a file, one after the other and then again from its beginning. It never gives out space that
// holds a frame which the database lacks.
type ring struct {
	size   int64
	next   int64    // the end of the newest frame
	needed []extent // the frames that the database lacks, the oldest first
}

// An extent is the offset of a frame, and its last revision.
type extent struct {
	at   int64
	last record.Revision
}

// release frees the frames up to a revision.
func (r *ring) release(folded record.Revision) {
	for len(r.needed) > 0 && r.needed[0].last <= folded {
		r.needed = r.needed[1:]
	}
}

// take returns the offset for a frame, or false if there is no room.
func (r *ring) take(length int64, last record.Revision) (at int64, ok bool) {
	at, limit := r.next, r.size
	switch {
	case r.wrapped():
		limit = r.needed[0].at
	case at+length <= r.size:
	case len(r.needed) > 0:
		at, limit = 0, r.needed[0].at
	default:
		at = 0
	}
	if at+length > limit {
		return 0, false
	}
	r.next, r.needed = at+length, append(r.needed, extent{at, last})
	return at, true
}

// wrapped reports whether the newest frame lies before the oldest one that is needed.
func (r *ring) wrapped() bool { return len(r.needed) > 0 && r.next <= r.needed[0].at }

// used returns the bytes from the oldest frame that is needed to the end of the newest.
func (r *ring) used() int64 {
	switch {
	case len(r.needed) == 0:
		return 0
	case r.wrapped():
		return r.size - r.needed[0].at + r.next
	}
	return r.next - r.needed[0].at
}
