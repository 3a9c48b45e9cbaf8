package keyspace

import (
	"bytes"
	"cmp"
	"context"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// compare reports whether every key of c satisfies it, as in etcd.
func (e *evaluation) compare(c *etcdserverpb.Compare) (bool, error) {
	keys := int64(1)
	if !single(c.RangeEnd) {
		keys = count(e.tree, kvbase.NewKeyRange(c.Key, c.RangeEnd))
		if err := cmp.Or(e.ctx.Err(), e.budget.visit(keys)); err != nil {
			return false, err
		}
	} else if e.state.find(c.Key) == nil {
		keys = 0
	}
	switch {
	case keys == 0:
		return compareAbsent(c), nil
	case c.Target != etcdserverpb.Compare_VALUE:
		return e.everyKey(c, func(it *item) bool {
			kv := it.bare()
			return compareKey(c, &kv)
		}), nil
	}
	var values int64
	e.everyKey(c, func(it *item) bool {
		values += answerSize(it, true)
		return true
	})
	if err := e.budget.readValues(values); err != nil {
		return false, err
	}
	return e.state.compareValues(e, c)
}

// everyKey reports whether fn holds for all keys of c. It stops at the first for which it doesn't.
func (e *evaluation) everyKey(c *etcdserverpb.Compare, fn func(*item) bool) bool {
	if single(c.RangeEnd) {
		it := e.state.find(c.Key)
		return it == nil || fn(it)
	}
	keys, all := kvbase.NewKeyRange(c.Key, c.RangeEnd), true
	e.tree.Ascend(pivot(keys.Key), func(it *item) bool {
		if keys.Past(it.key()) {
			return false
		}
		all = fn(it)
		return all
	})
	return all
}

// failingValues returns the keys in t whose values don't satisfy c. It may read from disk.
func (k *Keyspace) failingValues(ctx context.Context, t *tree, c *etcdserverpb.Compare) (map[string]struct{}, error) {
	f := found{keep: single(c.RangeEnd)}
	f.collect(t, kvbase.NewKeyRange(c.Key, c.RangeEnd), 0)
	if err := k.values.fill(ctx, f, f.kvs); err != nil {
		return nil, err
	}
	failing := map[string]struct{}{}
	for _, kv := range f.kvs {
		if !compareKey(c, kv) {
			failing[asString(kv.Key)] = struct{}{}
		}
	}
	return failing, nil
}

// compareAbsent evaluates a compare that has no keys. Numeric fields compare as 0. A compare of values fails, because the
// wire format can't distinguish an absent value from an empty one.
func compareAbsent(c *etcdserverpb.Compare) bool {
	return c.Target != etcdserverpb.Compare_VALUE && compareKey(c, &mvccpb.KeyValue{})
}

func compareKey(c *etcdserverpb.Compare, kv *mvccpb.KeyValue) bool {
	switch c.Target {
	case etcdserverpb.Compare_VERSION:
		return holds(c.Result, cmp.Compare(kv.Version, c.GetVersion()))
	case etcdserverpb.Compare_CREATE:
		return holds(c.Result, cmp.Compare(kv.CreateRevision, c.GetCreateRevision()))
	case etcdserverpb.Compare_MOD:
		return holds(c.Result, cmp.Compare(kv.ModRevision, c.GetModRevision()))
	case etcdserverpb.Compare_VALUE:
		return holds(c.Result, bytes.Compare(kv.Value, c.GetValue()))
	case etcdserverpb.Compare_LEASE:
		return holds(c.Result, cmp.Compare(kv.Lease, c.GetLease()))
	}
	return false
}

func holds(want etcdserverpb.Compare_CompareResult, got int) bool {
	switch want {
	case etcdserverpb.Compare_EQUAL:
		return got == 0
	case etcdserverpb.Compare_GREATER:
		return got > 0
	case etcdserverpb.Compare_LESS:
		return got < 0
	case etcdserverpb.Compare_NOT_EQUAL:
		return got != 0
	}
	return false
}
