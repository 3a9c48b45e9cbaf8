package journal

import (
	"slices"
	"testing"

	"github.com/netsy-io/netsy/pkg/record"
)

// Every sequence of appends and folds in a small ring: no frame leaves the file or overlaps one that is needed, and a
// frame is refused only if the ring is nearly full.
func TestRingNeverOverwritesANeededFrame(t *testing.T) {
	const size, longest, steps = 7, 3, 8
	type frame struct{ at, end int64 }
	var explore func(r ring, needed []frame, last record.Revision, left int)
	explore = func(r ring, needed []frame, last record.Revision, left int) {
		if left == 0 {
			return
		}
		var bytes int64
		for _, f := range needed {
			bytes += f.end - f.at
		}
		if used := r.used(); used < bytes || used >= bytes+longest {
			t.Fatalf("%+v: %d are used, and the frames have %d", r, used, bytes)
		}
		for length := int64(1); length <= longest; length++ {
			r := r
			r.needed = slices.Clone(r.needed)
			at, ok := r.take(length, last+1)
			overlaps := func(f frame) bool { return at < f.end && f.at < at+length }
			switch {
			case !ok && size-bytes >= 2*longest-1:
				t.Fatalf("%+v refuses %d", r, length)
			case ok && (at+length > size || slices.ContainsFunc(needed, overlaps)):
				t.Fatalf("%d are placed at %d, beside %v", length, at, needed)
			case ok:
				explore(r, append(slices.Clone(needed), frame{at, at + length}), last+1, left-1)
			}
		}
		for kept := range len(needed) {
			r := r
			r.release(last - record.Revision(kept))
			explore(r, needed[len(needed)-kept:], last, left-1)
		}
	}
	explore(ring{size: size}, nil, 0, steps)
}
