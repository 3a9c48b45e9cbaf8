package keyspace

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/record"
)

// revisionSize is the size of a revision that is about to be written. Every write of unbounded size computes it, and passes it to
// Working.begin, before changing anything.
type revisionSize struct {
	records  int64 // see limit.Revision
	replaced int64 // see limit.Replaced
	puts     bool
}

// put counts a value of the given size that replaces prev, which may be nil.
func (s *revisionSize) put(key []byte, value int64, prev *item) {
	s.records += limit.PutSize(int64(len(key)), value)
	s.replaced += prev.valueSize()
	s.puts = true
}

func (s *revisionSize) delete(it *item) {
	s.records += limit.TombstoneSize(int64(len(it.name)))
	s.replaced += it.valueSize()
}

// internal counts an internal record.
func (s *revisionSize) internal(r *record.Record) { s.records += limit.RecordSize(r) }

func (s revisionSize) within(most revisionSize) bool {
	return s.records <= most.records && s.replaced <= most.replaced
}

// part returns the size of one part of a deletion that is too large for s. It leaves room for the record that ends a
// lease, and for keys that clients add before the part is deleted.
func (s revisionSize) part() revisionSize {
	return revisionSize{records: s.records / 10 * 9, replaced: s.replaced / 10 * 9}
}

// begin returns an empty change if a revision of the given size is allowed. Otherwise it returns a *limit.Error, or the
// error from stamp.Admit.
func (w *Working) begin(size revisionSize, stamp Stamp) (*Change, error) {
	if most := w.keyspace.limits.revision; !size.within(most) {
		cause := fmt.Sprintf("one request may write or delete %d MiB of keys and values", (most.records+1<<20-1)>>20)
		if size.records <= most.records {
			cause = fmt.Sprintf("one request may overwrite or delete %d MiB of values", most.replaced>>20)
		}
		return nil, &limit.Error{Cause: cause, Advice: "split it into several requests, each for fewer keys"}
	}
	if size.puts && stamp.Admit != nil {
		if err := stamp.Admit(size.records); err != nil {
			return nil, err
		}
	}
	return newChange(), nil
}

// eachDeleted calls fn once for each key in any of the ranges, in order, until fn returns false. It sorts
// the ranges.
func (w *Working) eachDeleted(ranges []kvbase.KeyRange, fn func(*item) bool) {
	slices.SortFunc(ranges, func(a, b kvbase.KeyRange) int { return bytes.Compare(a.Key, b.Key) })
	var done []byte // all keys that sort before this key have been visited
	more := true
	for _, r := range ranges {
		if bytes.Compare(r.Key, done) < 0 {
			r.Key = done
		}
		w.tree.Ascend(w.at(r.Key), func(it *item) bool {
			if r.Past(it.key()) {
				return false
			}
			more = fn(it)
			return more
		})
		if r.Open || !more {
			return
		}
		if bytes.Compare(r.End, done) > 0 {
			done = r.End
		}
	}
}

// sizeDeletes counts the keys of the ranges. It stops as soon as the revision is too large.
func (w *Working) sizeDeletes(size *revisionSize, ranges []kvbase.KeyRange) {
	w.eachDeleted(ranges, func(it *item) bool {
		size.delete(it)
		return size.within(w.keyspace.limits.revision)
	})
}

// maxParts is the number of smaller ranges that the error for an oversized delete suggests. They can cover a million
// short keys. The number is limited because other writes wait while the keys are counted.
const maxParts = 8

// parts splits the beginning of r into ranges that each fit in one revision. It omits the last range, which the client
// deletes by repeating its request.
func (w *Working) parts(r kvbase.KeyRange) (parts []limit.Range) {
	var (
		size revisionSize
		from string
		last *item
	)
	w.eachDeleted([]kvbase.KeyRange{r}, func(it *item) bool {
		size.delete(it)
		switch {
		case last == nil && bytes.HasPrefix(it.key(), r.Key):
			from = string(r.Key)
		case last == nil: // r.key may be "\x00", which can't be passed as a command-line argument
			from = separator(string(r.Key), it.name)
		case !size.within(w.keyspace.limits.revision.part()):
			end := separator(last.name, it.name)
			parts, from, size = append(parts, limit.Range{Key: from, End: end}), end, revisionSize{}
			size.delete(it)
		}
		last = it
		return len(parts) < maxParts
	})
	return parts
}

// separator returns the shortest prefix of high that sorts after low. low must sort before high.
func separator(low, high string) string {
	n := 0
	for n < len(low) && low[n] == high[n] {
		n++
	}
	return high[:n+1]
}

// DeletableAtOnce returns the length of the longest prefix of keys that one revision can delete together with a lease's
// record. It returns at least 1 unless keys is empty.
func (w *Working) DeletableAtOnce(keys []string) int {
	var (
		size   revisionSize
		sought []byte
	)
	for i, key := range keys {
		sought = append(sought[:0], key...)
		if it := w.find(sought); it != nil {
			size.delete(it)
		}
		if i > 0 && !size.within(w.keyspace.limits.revision.part()) {
			return i
		}
	}
	return len(keys)
}
