package keyspace

import (
	"slices"
	"sync"

	"github.com/netsy-io/netsy/pkg/record"
)

// unpublishedWrites holds a Working's writes back from the value cache until they are published. A new value may be
// evicted only once the history has it, and a replaced value remains current if the write is never committed. One goroutine
// adds entries, and another may take them.
type unpublishedWrites struct {
	mu      sync.Mutex
	entries []replacement // by revision
}

// replacement records that a write replaced an old item with a new item. Either item may be nil.
type replacement struct {
	rev      record.Revision
	new, old *item
	gone     []*item // the items removed by a large deletion
}

// undo reverts the write, which must be the last change of its keys in t.
func (r replacement) undo(t *tree) {
	switch {
	case r.old != nil:
		t.Set(r.old)
	case r.new != nil:
		t.Delete(r.new)
	}
	for _, it := range r.gone {
		t.Set(it)
	}
}

// grow reserves space for n more entries.
func (t *unpublishedWrites) grow(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.entries = slices.Grow(t.entries, n)
}

func (t *unpublishedWrites) add(e replacement) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.entries = append(t.entries, e)
}

// before returns the number of entries before rev, which must be the last revision. The caller holds mu.
func (t *unpublishedWrites) before(rev record.Revision) int {
	n := len(t.entries)
	for n > 0 && t.entries[n-1].rev == rev {
		n--
	}
	return n
}

// drop removes the entries of rev, which must be the last revision.
func (t *unpublishedWrites) drop(rev record.Revision) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.entries = t.entries[:t.before(rev)]
}

// at returns the entries of rev, which must be the last revision.
func (t *unpublishedWrites) at(rev record.Revision) []replacement {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.entries[t.before(rev):]) // return a copy, because Publish clears the entries that it removes
}

// take removes and returns the entries up to a revision.
func (t *unpublishedWrites) take(to record.Revision) []replacement {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := 0
	for n < len(t.entries) && t.entries[n].rev <= to {
		n++
	}
	taken := t.entries[:n:n]
	if t.entries = t.entries[n:]; len(t.entries) == 0 {
		t.entries = nil
	}
	return taken
}
