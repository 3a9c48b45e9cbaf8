package block

import (
	"bytes"
	"hash/maphash"
	"slices"
	"sync"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// This file finds one put by its revision and key. FindPuts finds many.

const (
	// largeRevision is the number of records above which a revision is indexed, and not scanned each time. It matches the
	// default limit on a transaction's operations, but an imported revision may have a million records.
	largeRevision = 128
	// maxIndexed limits the records in LargeRevisions, which take 8 bytes each. The largest revision has as many.
	maxIndexed = kvbase.MaxSub + 1
)

// RecordAt returns the last put of key in revision rev, or nil if there is none.
func (r *Reader) RecordAt(rev record.Revision, key []byte, large *LargeRevisions) (*record.Record, error) {
	e, err := r.EntryAt(rev, key, large)
	if e == nil {
		return nil, err
	}
	return r.Record(e)
}

// EntryAt is like r.RecordAt, without the value. It ignores tombstones, because no record refers to a tombstone as its
// predecessor: the put after a tombstone creates the key again.
func (r *Reader) EntryAt(rev record.Revision, key []byte, large *LargeRevisions) (*Entry, error) {
	for _, hint := range slices.Backward(large.hints(rev, key)) {
		pos := kvbase.FirstOf(rev) | kvbase.Pos(hint&kvbase.MaxSub)
		if e, err := r.First(pos, pos); err != nil || (e != nil && isPutOf(e, key)) {
			return e, err
		}
	}
	var (
		found kvbase.Pos
		index = make([]keyHint, 0, largeRevision)
	)
	for e, err := range r.Revisions(rev, rev) {
		if err != nil {
			return nil, err
		}
		if isPutOf(e, key) {
			found = e.Pos
		}
		index = append(index, hintOf(e.Key)|keyHint(e.Pos.Sub()))
	}
	if len(index) > largeRevision {
		large.add(rev, slices.Clone(index))
	}
	if found == 0 {
		return nil, nil
	}
	return r.First(found, found)
}

func isPutOf(e *Entry, key []byte) bool { return !e.Deleted && bytes.Equal(e.Key, key) }

// A keyHint has a hash of a record's key in its high bits, and the record's sub in its low bits.
type keyHint uint64

var hintSeed = maphash.MakeSeed()

func hintOf(key []byte) keyHint { return keyHint(maphash.Bytes(hintSeed, key)) &^ kvbase.MaxSub }

// LargeRevisions indexes the keys of large revisions for all readers. Each of their keys may be replaced in a revision of
// its own, and a watch that replays those would otherwise scan the large one again and again.
//
// Readers verify each hint, and scan if none is right. So it does no harm if a truncation or a purge outdates an index.
type LargeRevisions struct {
	mu      sync.Mutex
	indexes map[record.Revision][]keyHint // each is sorted
	records int
}

// hints returns the records of rev that may have the key, in order.
func (l *LargeRevisions) hints(rev record.Revision, key []byte) []keyHint {
	l.mu.Lock()
	index := l.indexes[rev]
	l.mu.Unlock()
	hint := hintOf(key)
	first, _ := slices.BinarySearch(index, hint)
	end := first
	for end < len(index) && index[end]&^kvbase.MaxSub == hint {
		end++
	}
	return index[first:end]
}

func (l *LargeRevisions) add(rev record.Revision, index []keyHint) {
	slices.Sort(index)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.records += len(index) - len(l.indexes[rev]); l.indexes == nil || l.records > maxIndexed {
		l.indexes, l.records = map[record.Revision][]keyHint{}, len(index)
	}
	l.indexes[rev] = index
}
