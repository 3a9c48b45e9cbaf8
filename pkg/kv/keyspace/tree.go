package keyspace

import (
	"sort"

	"github.com/tidwall/btree"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// tree holds the live keys in byte order. It never holds internal keys.
type tree = btree.BTreeG[*item]

func newTree() *tree {
	less := func(a, b *item) bool { return a.name < b.name }
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

func find(t *tree, key []byte) *item {
	it, _ := t.Get(pivot(key))
	return it
}

// collect returns the keys of r in order, and stops at the given limit without visiting further keys. A limit of 0
// means no limit.
func collect(t *tree, r kvbase.KeyRange, limit int, bare bool) found {
	f := found{bare: bare}
	f.collect(t, r, limit)
	return f
}

// collect adds the keys of r in order, until f is full.
func (f *found) collect(t *tree, r kvbase.KeyRange, limit int) {
	t.Ascend(pivot(r.Key), func(it *item) bool {
		if r.Past(it.key()) {
			return false
		}
		f.add(it)
		return !f.full(limit)
	})
}

// count returns the number of keys in r. It uses ranks instead of visiting the keys.
func count(t *tree, r kvbase.KeyRange) int64 {
	end := t.Len()
	if !r.Open {
		end = rank(t, r.End)
	}
	return int64(max(0, end-rank(t, r.Key)))
}

// rank returns the number of keys below key.
func rank(t *tree, key []byte) int {
	return sort.Search(t.Len(), func(i int) bool {
		it, _ := t.GetAt(i)
		return it.name >= string(key)
	})
}
