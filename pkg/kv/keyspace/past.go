package keyspace

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// This file derives the state at a past revision from a later one, the base, which must be published.

// rangeOld evaluates req at req.Revision.
func (k *Keyspace) rangeOld(ctx context.Context, base *Snapshot, req *etcdserverpb.RangeRequest, b *budget) (*etcdserverpb.RangeResponse, error) {
	start, at, keys := time.Now(), record.Revision(req.Revision), kvbase.NewKeyRange(req.Key, req.RangeEnd)
	if pinned := k.pins.at(at, keys); pinned != nil {
		if single(req.RangeEnd) {
			return k.answerOld(ctx, find(pinned.tree, req.Key), req, base.rev, b)
		}
		return rangeTree(ctx, k.values, pinned.tree, req, base.rev, b)
	}
	defer func() { k.metrics.oldRangeSeconds.Observe(time.Since(start).Seconds()) }()
	if single(req.RangeEnd) {
		it, err := k.itemAt(ctx, base, req.Key, at)
		if err != nil {
			return nil, err
		}
		return k.answerOld(ctx, it, req, base.rev, b)
	}
	state, err := k.stateAt(ctx, base, at, keys, req.CountOnly)
	if err != nil {
		return nil, err
	}
	resp, err := rangeTree(ctx, k.values, state.tree, req, base.rev, b)
	if err == nil && resp.More {
		k.pin(state, base)
	}
	return resp, err
}

// answerOld answers a request for one key with its past item, which may be nil. Unlike rangeTree, it caches the value only
// if it is still current. No write would ever drop another one from the cache.
func (k *Keyspace) answerOld(ctx context.Context, it *item, req *etcdserverpb.RangeRequest, header record.Revision, b *budget) (*etcdserverpb.RangeResponse, error) {
	f := found{bare: needsNoValues(req)}
	if it != nil {
		f.add(it)
	}
	return answer(ctx, k.values, req, f, int64(len(f.kvs)), header, b)
}

// itemAt returns the item of a key at a past revision, or nil if the key didn't exist.
func (k *Keyspace) itemAt(ctx context.Context, base *Snapshot, key []byte, at record.Revision) (*item, error) {
	now := find(base.tree, key)
	if record.IsReserved(key) || (now != nil && now.pos.Revision() <= at) {
		return now, nil
	}
	var modified record.Revision
	if now != nil {
		modified = now.pos.Revision()
	}
	then, err := k.history.EntryAt(ctx, key, at, base.rev, modified)
	if then == nil {
		return nil, err
	}
	return itemOfEntry(then, nil), err
}

// stateAt returns the state of the keys at a past revision. The history scans all later changes, however few keys
// are wanted. With onlyNames, the tree shows only which keys existed.
func (k *Keyspace) stateAt(ctx context.Context, base *Snapshot, at record.Revision, keys kvbase.KeyRange, onlyNames bool) (pin, error) {
	state := pin{rev: at, keys: keys, tree: k.copyTree(base)}
	err := k.history.Undo(ctx, keys, at, base.rev, onlyNames, func(key []byte, then *kvbase.Entry) {
		state.undone++
		if then == nil {
			state.tree.Delete(pivot(key))
		} else {
			state.tree.Set(itemOfEntry(then, nil))
		}
	})
	return state, err
}
