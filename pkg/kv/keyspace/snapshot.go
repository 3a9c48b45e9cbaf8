package keyspace

import (
	"iter"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

// Snapshot is the state at one revision. It is immutable and safe for any number
// of readers.
type Snapshot struct {
	tree    *tree
	rev     record.Revision
	auth    *auth.State // nil if there are no users
	ages    leaseAges
	written *unpublishedWrites // writes that the value cache has not seen yet; may be nil
}

// Revision returns the snapshot's revision, or 0 for the initial empty snapshot.
func (sn *Snapshot) Revision() record.Revision { return sn.rev }

// Len returns the number of keys.
func (sn *Snapshot) Len() int { return sn.tree.Len() }

// Size returns the total bytes of the keys and values in r. It visits every key in the range.
func (sn *Snapshot) Size(r auth.Range) (bytes int64) {
	sn.tree.Ascend(&item{name: r.Key}, func(it *item) bool {
		if r.End != "" && it.name >= r.End {
			return false
		}
		bytes += it.size()
		return true
	})
	return bytes
}

// Sizes yields each key, in byte order, with the combined size of key and value. It reads no values.
func (sn *Snapshot) Sizes() iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		sn.tree.Scan(func(it *item) bool { return yield(it.name, it.size()) })
	}
}

// Has reports whether key exists.
func (sn *Snapshot) Has(key string) bool { return find(sn.tree, []byte(key)) != nil }

// EachLeased calls fn for each key that has a lease, in byte order. The key must not
// be changed.
func (sn *Snapshot) EachLeased(fn func(key []byte, lease int64)) {
	sn.tree.Scan(func(it *item) bool {
		if it.lease != 0 {
			fn(it.key(), it.lease)
		}
		return true
	})
}
