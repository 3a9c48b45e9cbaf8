// Package keyspace holds the keys of a node's current state in memory, and evaluates etcd's ranges and transactions on
// them. It stores nothing: a write yields records, and whatever is not in memory comes from a History. See DESIGN.md.
package keyspace

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// History is the stored records, as far as a Keyspace needs them. In a node it is a disklog.KeyReader.
//
// Any read may fail because the disk does, or with ErrCorrupt. Replay, EntryAt and Undo return ErrCompacted if a compaction
// has made their revision unreadable, and never mix the records of two states.
type History interface {
	// CompactRevision returns the oldest revision that clients may read.
	CompactRevision() record.Revision
	// Replay takes a state from the revision after to the revision to.
	Replay(ctx context.Context, after, to record.Revision, state kvbase.Replayer) error

	// ReadValues reads values by their records' positions. It returns a *kvbase.MissingError if one is not stored.
	ReadValues(ctx context.Context, wanted []kvbase.WantedValue, how kvbase.Reading) error
	// ExplainMissing returns ErrCompacted if a compaction has taken a value from the state at a revision, or else missing.
	ExplainMissing(ctx context.Context, at record.Revision, missing *kvbase.MissingError) error
	// ValueAt returns the value that a revision put for an internal key.
	ValueAt(ctx context.Context, key []byte, rev record.Revision) ([]byte, error)

	// EntryAt returns the record that a key had at a past revision, or nil. At the revision now, the key's record is that of
	// the revision modified, or there is none and modified is 0.
	EntryAt(ctx context.Context, key []byte, at, now, modified record.Revision) (*kvbase.Entry, error)
	// Undo calls fn for each of the keys that changed between two revisions, with its record at the earlier one, or nil.
	// The arguments are valid until fn returns. With onlyNames, the record needs only its key.
	Undo(ctx context.Context, keys kvbase.KeyRange, at, now record.Revision, onlyNames bool, fn func(key []byte, then *kvbase.Entry)) error

	// Hold keeps the values of the state at rev, and of all later ones, until Release is called with the same revision.
	Hold(rev record.Revision)
	Release(rev record.Revision)
}

// Options configures a Keyspace. The zero value is valid.
type Options struct {
	// ValueCache limits the memory for the values of live keys, in bytes; 0 means unlimited. Keys are always in memory.
	ValueCache int64
	// LargeDeletion is the minimum number of keys for which a deletion yields one packed record. The default is rangedel.Large.
	LargeDeletion int
	Metrics       *Metrics
}

// Keyspace is a node's state in memory. Its methods are safe for concurrent use.
//
// A state is a copy-on-write tree of the live keys, so that a copy takes constant time. States come in two kinds:
//
//   - A Working belongs to the one goroutine that orders writes. Each write changes its tree at once, and yields the
//     records that the caller must store and replicate.
//   - A Snapshot is a Working's state at one revision, and never changes. Reads take no lock on it.
//
// Once its records are stored and committed, the caller publishes a Snapshot, and clients then read from that one. If they
// are never committed, the caller drops the Working, and nobody has seen its writes.
//
// Each key in a tree knows the position of its record. So the Keyspace keeps only as many values as fit, and reads the
// others from the History. For a read at a past revision, it copies the published tree, and undoes the changes since then.
type Keyspace struct {
	history       History
	metrics       *Metrics
	limits        limits
	largeDeletion int // see Options

	published atomic.Pointer[Snapshot]
	values    *valueStore

	// Old states, which last until their revisions are compacted.
	pins    pins
	streams streams

	copyMu sync.Mutex // see copyTree
}

// New returns a Keyspace whose published state is empty, at revision 0.
func New(h History, o Options) *Keyspace {
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	k := &Keyspace{history: h, metrics: o.Metrics, limits: defaultLimits(), largeDeletion: cmp.Or(o.LargeDeletion, rangedel.Large)}
	k.values = &valueStore{
		history: h, published: k.Snapshot,
		cache: &valueCache{bound: o.ValueCache, metrics: o.Metrics}, yielder: newYielder(o.Metrics.listsYielded),
	}
	k.published.Store(&Snapshot{tree: newTree()})
	return k
}

// Snapshot returns the published state: the newest committed one. It takes no lock.
func (k *Keyspace) Snapshot() *Snapshot { return k.published.Load() }

// Publish makes sn the state that reads see. The history must have its records, because the cache may now evict their
// values. The caller publishes one state at a time, and none that is older than the last.
func (k *Keyspace) Publish(sn *Snapshot) {
	k.published.Store(sn)
	if sn.written != nil {
		written := sn.written.take(sn.rev)
		k.values.cache.apply(written)
		clear(written) // don't let the backing array retain the items
	}
	k.metrics.published.Set(float64(sn.rev))
	k.metrics.keys.Set(float64(sn.Len()))
}

// DropCompacted frees the old states that clients may no longer read. Call it when the history's compaction revision has risen.
func (k *Keyspace) DropCompacted() {
	compacted := k.history.CompactRevision()
	k.pins.dropBelow(compacted)
	k.streams.dropBelow(compacted)
}

// NoteLoad tells the Keyspace that a load has replaced the history.
func (k *Keyspace) NoteLoad() {
	k.values.cache.lossy.Store(true) // the loaded values are only on disk, so the cache is incomplete
	k.DropCompacted()
}

// copyTree returns a tree that the caller may change. It needs a lock, because a copy modifies the source tree too.
func (k *Keyspace) copyTree(sn *Snapshot) *tree {
	k.copyMu.Lock()
	defer k.copyMu.Unlock()
	return sn.tree.Copy()
}
