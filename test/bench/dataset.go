package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// dataset describes the keys that a target was filled with. Loads read and update them.
type dataset struct {
	size int     // of each value
	revs []int64 // the mod revision of each key
}

// revision returns that of the last write. No worker may write meanwhile.
func (d *dataset) revision() int64 { return slices.Max(d.revs) }

const dataPrefix = "/registry/data/"

func dataKey(i int) []byte { return fmt.Appendf(nil, "%s%08d", dataPrefix, i) }

// corpus is so long that a store's compression finds few repetitions among the values that are cut from it.
var corpus = sync.OnceValue(func() []byte { return text(rand.New(rand.NewPCG(0, 0)), 64<<20) })

// valueOf returns the i-th value. The caller must not change it.
func valueOf(i, size int) []byte {
	at := int(scatter(i)) % (len(corpus()) - size)
	return corpus()[at : at+size]
}

// scatter maps neighbouring numbers to distant ones. Multiplying by an odd number is a permutation of 32 bits.
func scatter(i int) uint32 { return uint32(i) * 0x9E3779B1 }

// fill creates keys one by one and in random order, so that neighbours in a list are not neighbours on the disk.
func (t *target) fill(ctx context.Context, keys, size int) error {
	logf("filling %s with %s keys", t.name, grouped(keys))
	t.data = &dataset{size: size, revs: make([]int64, keys)}
	order := rand.New(rand.NewPCG(0, 0)).Perm(keys)
	ws, done, err := t.workers(load{clients: 256})
	if err != nil {
		return err
	}
	defer done()
	return t.within(ctx, time.Minute+time.Duration(keys*max(size, 2000))*2*time.Microsecond, func(ctx context.Context) error {
		return each(ctx, ws, func(ctx context.Context, w *worker) error {
			for i := w.id; i < keys; i += len(ws) {
				if err := w.update(ctx, order[i]); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// ownKey draws a key from this worker's share of the dataset.
func (w *worker) ownKey(workers int) int { return w.id + workers*w.rng.IntN(len(w.data.revs)/workers) }

// update writes the i-th key of the dataset, which no other worker may write at the same time.
func (w *worker) update(ctx context.Context, i int) error {
	rev, err := w.txn(ctx, putIf(dataKey(i), valueOf(i, w.data.size), w.data.revs[i]))
	if err == nil {
		w.data.revs[i] = rev
	}
	return err
}

// get reads the i-th key of the dataset.
func (w *worker) get(ctx context.Context, i int) error {
	resp, err := w.list(ctx, dataKey(i), nil, 0)
	if err != nil {
		return err
	}
	if len(resp.Kvs) != 1 {
		return fmt.Errorf("a get of %s returned %d keys", dataKey(i), len(resp.Kvs))
	}
	return w.data.check(resp.Kvs[0], i)
}

// page reads a page of the dataset from the first-th key on. It checks the revision and the size of every key, and
// everything of each stride-th: the clients share the processors with the servers.
func (w *worker) page(ctx context.Context, first, limit, stride int) error {
	resp, err := w.list(ctx, dataKey(first), end(dataPrefix), limit)
	if err != nil {
		return err
	}
	left := len(w.data.revs) - first
	if len(resp.Kvs) != min(limit, left) || resp.More != (left > limit) {
		return fmt.Errorf("a list of %d of the last %d keys returned %d, and more=%v", limit, left, len(resp.Kvs), resp.More)
	}
	for i, kv := range resp.Kvs {
		if i%stride == 0 || kv.ModRevision != w.data.revs[first+i] || len(kv.Value) != w.data.size {
			if err := w.data.check(kv, first+i); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *dataset) check(kv *mvccpb.KeyValue, i int) error {
	switch {
	case !bytes.Equal(kv.Key, dataKey(i)) || kv.ModRevision != d.revs[i]:
		return fmt.Errorf("got %s at revision %d in the place of %s at %d", kv.Key, kv.ModRevision, dataKey(i), d.revs[i])
	case !bytes.Equal(kv.Value, valueOf(i, d.size)):
		return fmt.Errorf("%s doesn't have the value that was written", kv.Key)
	}
	return nil
}

// verify checks every key of the dataset against its last acknowledged write.
func (t *target) verify(ctx context.Context) error {
	ws, done, err := t.workers(load{clients: 1})
	if err != nil {
		return err
	}
	defer done()
	return t.within(ctx, 5*time.Minute, func(ctx context.Context) error { return ws[0].allPages(ctx, 5000, 1) })
}

// allPages reads the whole dataset, one page after another.
func (w *worker) allPages(ctx context.Context, limit, stride int) error {
	for first := 0; first < len(w.data.revs); first += limit {
		if err := w.page(ctx, first, limit, stride); err != nil {
			return err
		}
	}
	return nil
}
