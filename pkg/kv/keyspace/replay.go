package keyspace

import (
	"context"
	"fmt"
	"math"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// replayTo advances w to the given revision by replaying stored records. It reads no values, except those of users and roles.
func (w *Working) replayTo(ctx context.Context, to record.Revision) error {
	to = max(to, w.rev)
	r := &replay{w: w, cache: w.keyspace.values.cache}
	if err := w.keyspace.history.Replay(ctx, w.rev, to, r); err != nil {
		return err
	}
	w.rev = to
	if r.fresh == nil {
		return nil
	}
	if err := r.fresh.fold(); err != nil {
		return err
	}
	w.tree = newTree()
	for _, it := range r.fresh.items {
		w.tree.Load(it)
	}
	return nil
}

// replay is the kvbase.Replayer of Working.replayTo.
type replay struct {
	w     *Working
	cache *valueCache
	fresh *stateBuilder // collects the keys after a Restart; otherwise they go straight to the tree
}

func (r *replay) Restart(purged record.Revision) {
	r.cache.clear()
	r.w.auth, r.w.ownAuth, r.w.ages = nil, false, leaseAges{}
	r.fresh = &stateBuilder{purged: purged, refuse: func(rev record.Revision) error {
		return fmt.Errorf("%w: revision %d has a tombstone or a key's second record, purged up to %d", kvbase.ErrCorrupt, rev, purged)
	}}
}

func (r *replay) Apply(e *kvbase.Entry, read func() (*record.Record, error)) error {
	switch {
	case !record.IsReserved(e.Key):
		return r.applyKey(e)
	case !auth.Concerns(e.Key):
		r.w.ages.observe(e.Key, e.CreateRevision, e.Pos.Revision(), e.Version)
		return nil
	}
	whole, err := read()
	if err != nil {
		return err
	}
	return r.w.applyAuth(whole)
}

// applyKey applies the record of a client's key.
func (r *replay) applyKey(e *kvbase.Entry) error {
	if !r.cache.lossy.Load() {
		r.cache.lossy.Store(true) // this value is only on disk, so the cache is incomplete
	}
	if r.fresh != nil {
		return r.fresh.add(e)
	}
	var old *item
	if e.Deleted {
		old, _ = r.w.tree.Delete(pivot(e.Key))
	} else {
		old, _ = r.w.tree.Set(itemOfEntry(e, nil))
	}
	if old != nil {
		r.cache.apply([]replacement{{old: old}})
	}
	return nil
}

// itemOfEntry returns the item of the put e, without its value in memory. s may be nil.
func itemOfEntry(e *kvbase.Entry, s *slabs) *item {
	it := itemIn(s, e.Key)
	it.pos, it.version, it.lease = e.Pos, e.Version, e.Lease
	it.createRevAndSize = newCreateRevAndSize(int64(e.CreateRevision), e.Size)
	return it
}

// stateBuilder turns a history into the sorted keys of its last state. Sorting all records and keeping the last one of
// each key is several times faster than applying them to a tree.
type stateBuilder struct {
	purged record.Revision
	refuse func(record.Revision) error // builds the error for a duplicate key or a tombstone up to the purged revision

	items      []*item // the sorted state from the last call of fold, followed by the records added since
	supersedes int     // number of records added since the last fold that supersede an earlier record
	slabs      slabs   // allocates the items up to the purged revision
}

const (
	// deletedVersion marks the item of a tombstone in a stateBuilder.
	deletedVersion = math.MinInt64
	// foldRecords is how many superseded records a stateBuilder may hold, however small the state is.
	foldRecords = 1 << 18
)

func (b *stateBuilder) add(e *kvbase.Entry) error {
	var from *slabs
	inState := e.Pos.Revision() <= b.purged
	if inState {
		from = &b.slabs
	}
	it := itemOfEntry(e, from)
	if e.Deleted {
		if inState {
			return b.refuse(e.Pos.Revision())
		}
		it.version = deletedVersion
	}
	b.items = append(b.items, it)
	if !e.Created && !inState {
		b.supersedes++
	}
	if b.supersedes > max(foldRecords, len(b.items)/3) {
		return b.fold()
	}
	return nil
}

// fold reduces b.items to the newest record of each live key, which frees the superseded records.
func (b *stateBuilder) fold() error {
	all := b.items
	sortItems(all)
	b.items, b.supersedes = all[:0], 0
	for i, it := range all {
		if i+1 < len(all) && all[i+1].name == it.name {
			if rev := all[i+1].pos.Revision(); rev <= b.purged {
				return b.refuse(rev)
			}
		} else if it.version != deletedVersion {
			b.items = append(b.items, it)
		}
	}
	clear(all[len(b.items):])
	return nil
}
