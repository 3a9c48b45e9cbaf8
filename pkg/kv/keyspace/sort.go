package keyspace

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
	"sync"
)

// byKey orders items by key, and records of the same key by their place in the history.
func byKey(a, b *item) int {
	if c := strings.Compare(a.name, b.name); c != 0 {
		return c
	}
	return cmp.Compare(a.pos, b.pos)
}

// sortItems sorts items as byKey orders them.
//
// Comparing two of millions of items mostly waits for memory. So sortItems copies a few bytes of each key into one array,
// sorts that, and repeats this with the next bytes for each group of keys that are equal so far. With slices.SortFunc instead,
// a node's start takes over a fifth more processor time at 100,000 keys (BenchmarkRestart).
func sortItems(items []*item) {
	all := make([]abbreviated, len(items))
	for i, it := range items {
		all[i].item = it
	}
	var sorting sync.WaitGroup
	sortFrom(all, 0, &sorting)
	sorting.Wait()
	for i := range all {
		items[i] = all[i].item
	}
}

// abbreviated is an item with a part of its key.
type abbreviated struct {
	part uint64 // see keyPart
	item *item
}

const (
	// keyPartBytes is the number of key bytes in abbreviated.part.
	keyPartBytes = 7
	// Groups of up to smallGroup keys are sorted by direct comparison. Groups of at least largeGroup get their own
	// goroutine.
	smallGroup = 8
	largeGroup = 4096
)

// keyPart returns a number that orders keys by their first keyPartBytes. Its last byte is the key's length,
// or keyPartBytes+1 if the key is longer.
func keyPart(key string) uint64 {
	var b [8]byte
	b[keyPartBytes] = byte(copy(b[:], key))
	return binary.BigEndian.Uint64(b[:])
}

// sortFrom sorts a group of items whose keys share their first depth bytes.
func sortFrom(group []abbreviated, depth int, sorting *sync.WaitGroup) {
	for i := range group {
		group[i].part = keyPart(group[i].item.name[depth:])
	}
	slices.SortFunc(group, func(a, b abbreviated) int { return cmp.Compare(a.part, b.part) })
	for len(group) > 0 {
		n := 1
		for n < len(group) && group[n].part == group[0].part {
			n++
		}
		equal := group[:n]
		group = group[n:]
		switch ended := byte(equal[0].part) <= keyPartBytes; {
		case n == 1:
		case ended || n <= smallGroup:
			slices.SortFunc(equal, func(a, b abbreviated) int { return byKey(a.item, b.item) })
		case n < largeGroup:
			sortFrom(equal, depth+keyPartBytes, sorting)
		default:
			sorting.Go(func() { sortFrom(equal, depth+keyPartBytes, sorting) })
		}
	}
}
