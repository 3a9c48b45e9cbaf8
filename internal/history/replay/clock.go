package replay

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// maxSkew is how far clocks may differ without counting as wrong. Some stores give times in whole seconds, and the
	// time at which an upload began.
	maxSkew = 10 * time.Second
	// maxUploadLag is how long a record usually waits for its upload at most: twice the default of a minute.
	maxUploadLag = 2 * time.Minute
)

// storeTimes says by when each revision was in the bucket, by the object store's own clock. No record was written later
// than that, whatever its stamp says.
type storeTimes struct {
	bounds []bound         // ascending by revision, and so by time
	chunks record.Revision // from here on the chunks are all there, so bounds are close to the times of the writes
}

// bound says that all revisions up to one were stored by a time.
type bound struct {
	upTo record.Revision
	at   time.Time
}

func newStoreTimes(c bucket.Contents, freed record.Revision) *storeTimes {
	t := &storeTimes{chunks: math.MaxInt64}
	for _, f := range c.Snapshots {
		t.bounds = append(t.bounds, bound{f.Revision, f.Modified})
	}
	for i, f := range c.Chunks {
		upTo := record.Revision(math.MaxInt64)
		switch {
		case f.Revision <= freed: // the chunks that followed it may be gone
			upTo = f.Revision
		case i+1 < len(c.Chunks):
			upTo = c.Chunks[i+1].Revision - 1
		}
		if f.Revision > freed {
			t.chunks = min(t.chunks, f.Revision)
		}
		t.bounds = append(t.bounds, bound{upTo, f.Modified})
	}
	t.bounds = slices.DeleteFunc(t.bounds, func(b bound) bool { return b.at.IsZero() })
	slices.SortFunc(t.bounds, func(a, b bound) int { return cmp.Compare(a.upTo, b.upTo) })
	for i := len(t.bounds) - 2; i >= 0; i-- {
		if later := t.bounds[i+1].at; later.Before(t.bounds[i].at) {
			t.bounds[i].at = later
		}
	}
	return t
}

// endAt says where the last chunk ends, which a listing doesn't show. The store has no time for later revisions.
func (t *storeTimes) endAt(rev record.Revision) {
	if n := len(t.bounds); n > 0 {
		t.bounds[n-1].upTo = min(t.bounds[n-1].upTo, rev)
	}
}

// storedBy returns the time by which rev was in the bucket, or zero if the store doesn't tell.
func (t *storeTimes) storedBy(rev record.Revision) time.Time {
	i, _ := slices.BinarySearchFunc(t.bounds, rev, func(b bound, rev record.Revision) int { return cmp.Compare(b.upTo, rev) })
	if i == len(t.bounds) {
		return time.Time{}
	}
	return t.bounds[i].at
}

// ahead reports whether a record's stamp is later than the time at which the record was stored.
func (t *storeTimes) ahead(r *record.Record) bool {
	stored := t.storedBy(r.Revision)
	return !stored.IsZero() && r.CreatedAt.Sub(stored) > maxSkew
}

// late reports whether a record's own chunk was stored much later than its stamp says.
func (t *storeTimes) late(r *record.Record) bool {
	return r.Revision >= t.chunks && t.storedBy(r.Revision).Sub(r.CreatedAt) > maxUploadLag
}

// reachBackTo reports whether anything was stored by a moment. If not, the bucket may be a copy, whose times say nothing
// about when its records were written.
func (t *storeTimes) reachBackTo(moment time.Time) bool {
	return len(t.bounds) > 0 && !t.bounds[0].at.After(moment)
}

// writtenAt returns a record's stamp, or the time at which it was stored if the stamp is ahead of that.
func (t *storeTimes) writtenAt(r *record.Record) time.Time {
	if t.ahead(r) {
		return t.storedBy(r.Revision)
	}
	return r.CreatedAt
}

// clockCheck looks at the records of a read up to a time, and remembers the first of each kind whose place on its side of
// the cut depends on a clock that seems wrong.
type clockCheck struct {
	target time.Time // zero: the target is a revision, and nothing is checked
	times  *storeTimes

	latest time.Time // the latest stamp so far that isn't ahead
	cut    *Point    // the first record that is left out

	keptAhead  *Point // stamped after the target, and kept because it was stored before
	keptBehind *Point // stamped before the target, but maybe written after it
	cutAhead   bool   // the cut is at a record that may have been written before the target
}

func (c *clockCheck) kept(r *record.Record) {
	if c.target.IsZero() || r.CreatedAt.IsZero() {
		return
	}
	if c.times.ahead(r) {
		if c.keptAhead == nil && r.CreatedAt.After(c.target) {
			c.keptAhead = pointOf(r)
		}
		return
	}
	wentBack := c.latest.Sub(r.CreatedAt) > maxSkew
	late := c.times.late(r) && c.times.reachBackTo(c.target)
	if c.keptBehind == nil && (wentBack || late) && c.times.storedBy(r.Revision).After(c.target) {
		c.keptBehind = pointOf(r)
	}
	if r.CreatedAt.After(c.latest) {
		c.latest = r.CreatedAt
	}
}

func (c *clockCheck) cutAt(r *record.Record) {
	c.cut, c.cutAhead = pointOf(r), !c.target.IsZero() && c.times.ahead(r)
}

// leftOut takes the records beyond the cut that are read anyway. Where the chunks are gone, they are the only witnesses
// of a clock that was ahead.
func (c *clockCheck) leftOut(r *record.Record) {
	if !c.target.IsZero() && !r.CreatedAt.After(c.target) && c.cut.Time.Sub(r.CreatedAt) > maxSkew {
		c.cutAhead = true
	}
}

func (c *clockCheck) warnings() (all []string) {
	stored := func(p *Point) string { return showTime(c.times.storedBy(p.Revision)) }
	if p := c.keptAhead; p != nil {
		all = append(all, fmt.Sprintf("%v is kept, because the bucket had it by %s: its Primary's clock was ahead, "+
			"or the object store's is behind. To end before it, use --at %d", p, stored(p), p.Revision-1))
	}
	if p := c.keptBehind; p != nil {
		all = append(all, fmt.Sprintf("%v is kept, but may have been written after %s: the bucket is only known to have had "+
			"it by %s. Its Primary's clock was behind, or its upload was late. "+
			"To end before it, use --at %d", p, showTime(c.target), stored(p), p.Revision-1))
	}
	if c.cutAhead {
		all = append(all, fmt.Sprintf("the result ends before %v, but the Primaries' clocks were wrong around there: writes from "+
			"before %s may be left out. To go further, use --at with a revision", c.cut, showTime(c.target)))
	}
	return all
}
