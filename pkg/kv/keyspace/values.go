package keyspace

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/record"
)

// valueStore gives the values of live keys to reads and writes: from its cache, or else from the history. It needs the
// published state so that it doesn't cache a value that a write has replaced.
type valueStore struct {
	history   History
	published func() *Snapshot
	cache     *valueCache
	yielder   *yielder
}

// purpose says who waits for a read of values.
type purpose int

const (
	forRequest   purpose = iota // one client
	forList                     // one client, whose read yields to writes if it is long
	forSequencer                // all writes
)

// found holds the keys collected for a response. The field absent lists the keys whose value is only on disk. Their
// KeyValues are private to the response, and have no value until valueStore.fill has read it.
type found struct {
	kvs    []*mvccpb.KeyValue
	absent map[*mvccpb.KeyValue]*cached
	bare   bool // don't read uncached values
	keep   bool // cache the values that are read

	bytes int64 // response size of kvs
	most  int64 // stop collecting keys once the response exceeds this many bytes; 0 means unlimited
}

// full reports whether f has reached the given limit on its number of keys, or has more than f.most bytes. For both
// limits, 0 means unlimited.
func (f *found) full(limit int) bool {
	return (limit != 0 && len(f.kvs) >= limit) || (f.most != 0 && f.bytes > f.most)
}

// push adds a key whose value has, or will have, the given size.
func (f *found) push(kv *mvccpb.KeyValue, valueSize int64) {
	if f.bare {
		valueSize = 0
	}
	f.kvs = append(f.kvs, kv)
	f.bytes += limit.KeyValueSize(int64(len(kv.Key)), valueSize)
}

func (f *found) add(it *item) {
	if kv := it.inMemory(); kv != nil {
		f.push(kv, it.valueSize())
		return
	}
	if f.bare {
		f.push(new(it.bare()), 0)
		return
	}
	c := &cached{kv: it.bare(), item: it}
	f.push(&c.kv, it.valueSize())
	if f.absent == nil {
		f.absent = map[*mvccpb.KeyValue]*cached{}
	}
	f.absent[&c.kv] = c
}

// lacking returns the entries of kvs whose values must still be read.
func (f found) lacking(kvs []*mvccpb.KeyValue) []*cached {
	if len(f.absent) == 0 {
		return nil
	}
	var lacking []*cached
	for _, kv := range kvs {
		if c := f.absent[kv]; c != nil {
			lacking = append(lacking, c)
		}
	}
	return lacking
}

// fill reads the missing values of kvs, a subset of f, for a client's read.
func (v *valueStore) fill(ctx context.Context, f found, kvs []*mvccpb.KeyValue) error {
	if f.keep {
		return v.fillFor(ctx, forRequest, f, kvs)
	}
	return v.fillFor(ctx, forList, f, kvs)
}

func (v *valueStore) fillFor(ctx context.Context, p purpose, f found, kvs []*mvccpb.KeyValue) error {
	lacking := f.lacking(kvs)
	if len(lacking) == 0 {
		return nil
	}
	if err := v.read(ctx, p, lacking); err != nil {
		return err
	}
	if f.keep {
		v.keep(lacking)
	} else if len(kvs) <= shortRange || v.cache.bound == 0 {
		v.keepIfRoom(lacking)
	}
	return nil
}

// read gives each of the entries its value from the history.
func (v *valueStore) read(ctx context.Context, p purpose, lacking []*cached) error {
	wanted, bytes := make([]kvbase.WantedValue, len(lacking)), int64(0)
	for i, c := range lacking {
		wanted[i] = kvbase.WantedValue{Pos: c.item.pos, Size: c.item.createRevAndSize.size(), Into: &c.kv.Value}
		bytes += wanted[i].Size
	}
	how := kvbase.Reading{Sequenced: p == forSequencer}
	if p == forList && bytes >= longList {
		how.Pace = v.yielder.yield
	}
	return v.history.ReadValues(ctx, wanted, how)
}

// get returns the item's key and value, reading and caching the value if necessary. It returns nil for a nil item.
func (v *valueStore) get(ctx context.Context, p purpose, it *item) (*mvccpb.KeyValue, error) {
	if it == nil {
		return nil, nil
	}
	if kv := it.inMemory(); kv != nil {
		return kv, nil
	}
	f := found{keep: true}
	f.add(it)
	return f.kvs[0], v.fillFor(ctx, p, f, f.kvs)
}

// keep offers values to the cache.
func (v *valueStore) keep(values []*cached) {
	for _, c := range values {
		if c.item.value.CompareAndSwap(nil, c) {
			v.cache.add(c)
		}
	}
}

// shortRange is the maximum number of keys in a range whose values are cached. Programs poll short ranges, such as a
// service's addresses. A longer range is usually a list by a client that has its own cache.
const shortRange = 64

// keepIfRoom caches the values of a range, unless that would evict others.
func (v *valueStore) keepIfRoom(values []*cached) {
	for _, c := range values {
		if !v.cache.hasRoom(c.size()) {
			return
		}
		if !c.item.value.CompareAndSwap(nil, c) {
			continue
		}
		// Check that the item is still current only after the swap. Then either this check sees a concurrent write that
		// replaces the item, or that write sees c and drops it from the cache.
		if find(v.published().tree, c.item.key()) == c.item {
			v.cache.add(c)
		} else {
			c.item.value.CompareAndSwap(c, nil)
		}
	}
}

// Warm loads the current values of keys into the cache in one batch. Each write needs its key's previous value, and
// writes are evaluated serially, so this avoids waiting for the disk once per write. It does nothing while all values
// are in memory. It ignores errors, which the write will report.
func (k *Keyspace) Warm(ctx context.Context, keys iter.Seq[[]byte]) { k.values.warm(ctx, keys) }

func (v *valueStore) warm(ctx context.Context, keys iter.Seq[[]byte]) {
	if !v.cache.lossy.Load() {
		return
	}
	var (
		items []*item
		t     = v.published().tree
	)
	for key := range keys {
		if it := find(t, key); it != nil && it.value.Load() == nil {
			items = append(items, it)
		}
	}
	slices.SortFunc(items, func(a, b *item) int { return cmp.Compare(a.pos, b.pos) })
	f := found{keep: true}
	for _, it := range slices.Compact(items) {
		f.add(it)
	}
	_ = v.fill(ctx, f, f.kvs)
}

// classifyMissing converts the error of a missing value into ErrCompacted if the given revision has been compacted since
// the read began. It returns other errors unchanged.
func (k *Keyspace) classifyMissing(ctx context.Context, at record.Revision, err error) error {
	if missing, ok := errors.AsType[*kvbase.MissingError](err); ok {
		return k.history.ExplainMissing(ctx, at, missing)
	}
	return err
}
