package keyspace

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sort"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// Range evaluates req on sn. It reads sn's revision and those of paginated lists from memory, and other revisions and
// uncached values from the history. The header has sn's revision, or a later published one if sn was compacted during the
// read. Count is exact regardless of the limit. The returned KeyValues are shared and must not be modified.
//
// It can fail with ErrCompacted, ErrFutureRev, ErrUnsupported (unknown sort), a read's error, ErrOvertaken or a *limit.Error.
func (k *Keyspace) Range(ctx context.Context, sn *Snapshot, req *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	return k.RangeWithin(ctx, sn, req, 0)
}

// RangeWithin is like Range, for a caller that has reserved memory for the response. The argument room is the number of
// bytes reserved, or 0 for no limit. A read that needs more returns an *OutgrownError.
func (k *Keyspace) RangeWithin(ctx context.Context, sn *Snapshot, req *etcdserverpb.RangeRequest, room int64) (*etcdserverpb.RangeResponse, error) {
	if err := checkSort(req); err != nil {
		return nil, err
	}
	for {
		resp, err := k.rangeOn(ctx, sn, req, &budget{most: k.limits.ranges, room: room})
		at, present := record.Revision(req.Revision), req.Revision <= 0
		if present {
			at = sn.rev
		}
		err = k.classifyMissing(ctx, at, err)
		if !present || !errors.Is(err, kvbase.ErrCompacted) {
			return resp, err
		}
		if sn, err = k.after(sn.rev); err != nil {
			return nil, err
		}
	}
}

// after returns a newer snapshot on which to retry a read of the current state, after rev was compacted. It returns
// ErrOvertaken if none is published yet.
func (k *Keyspace) after(rev record.Revision) (*Snapshot, error) {
	if sn := k.Snapshot(); sn.rev != rev {
		return sn, nil
	}
	return nil, kvbase.ErrOvertaken
}

func (k *Keyspace) rangeOn(ctx context.Context, sn *Snapshot, req *etcdserverpb.RangeRequest, b *budget) (*etcdserverpb.RangeResponse, error) {
	at := record.Revision(req.Revision)
	switch {
	case at > sn.rev:
		return nil, kvbase.ErrFutureRev
	case at <= 0 || at == sn.rev: // etcd also treats a negative revision as the current one
		resp, err := rangeTree(ctx, k.values, sn.tree, req, sn.rev, b)
		if err == nil && resp.More {
			k.pin(pin{rev: sn.rev, keys: kvbase.Everything, tree: sn.tree}, sn)
		}
		return resp, err
	case at < k.history.CompactRevision():
		return nil, kvbase.ErrCompacted
	}
	return k.rangeOld(ctx, sn, req, b)
}

// pin keeps a state for the later pages of a list. The rebuilt states together may be as large as the current one.
func (k *Keyspace) pin(state pin, current *Snapshot) {
	if state.rev < k.history.CompactRevision() {
		return // a load has made the revision unreadable, so later pages fail anyway
	}
	state.keys.Key, state.keys.End = bytes.Clone(state.keys.Key), bytes.Clone(state.keys.End) // or the pin would keep the request in memory
	k.pins.add(&state)
	if state.undone > 0 {
		k.pins.trim(current.tree.Len())
	}
}

func checkSort(req *etcdserverpb.RangeRequest) error {
	_, order := etcdserverpb.RangeRequest_SortOrder_name[int32(req.SortOrder)]
	_, target := etcdserverpb.RangeRequest_SortTarget_name[int32(req.SortTarget)]
	if !order || !target {
		return unsupported("sort order %d, target %d", req.SortOrder, req.SortTarget)
	}
	return nil
}

// rangeTree evaluates req on a tree, ignoring req.Revision.
func rangeTree(ctx context.Context, from filler, t *tree, req *etcdserverpb.RangeRequest, header record.Revision, b *budget) (*etcdserverpb.RangeResponse, error) {
	if single(req.RangeEnd) {
		f := found{bare: needsNoValues(req), keep: true}
		if it := find(t, req.Key); it != nil {
			f.add(it)
		}
		return answer(ctx, from, req, f, int64(len(f.kvs)), header, b)
	}
	keys := kvbase.NewKeyRange(req.Key, req.RangeEnd)
	if req.CountOnly {
		return answer(ctx, from, req, found{}, count(t, keys), header, b)
	}
	limit := fetchLimit(req)
	f := collect(t, keys, limit, needsNoValues(req))
	total := int64(len(f.kvs))
	if limit != 0 && len(f.kvs) == limit {
		total = count(t, keys)
	}
	return answer(ctx, from, req, f, total, header, b)
}

func answer(ctx context.Context, from filler, req *etcdserverpb.RangeRequest, f found, total int64, header record.Revision, b *budget) (*etcdserverpb.RangeResponse, error) {
	if req.CountOnly {
		f = found{}
	}
	if req.SortTarget == etcdserverpb.RangeRequest_VALUE {
		if err := b.readValues(f.size(f.kvs)); err != nil {
			return nil, err
		}
		if err := from.fill(ctx, f, f.kvs); err != nil {
			return nil, err
		}
		f.absent = nil
	}
	resp := shape(req, f.kvs, total, header)
	if err := b.answer(f.size(resp.Kvs)); err != nil {
		return nil, err
	}
	return resp, from.fill(ctx, f, resp.Kvs)
}

func needsNoValues(req *etcdserverpb.RangeRequest) bool {
	return req.CountOnly || (req.KeysOnly && req.SortTarget != etcdserverpb.RangeRequest_VALUE)
}

// filler reads the missing values of kvs, a subset of f.
type filler interface {
	fill(ctx context.Context, f found, kvs []*mvccpb.KeyValue) error
}

// fetchLimit returns the number of keys, in key order, needed to answer req: one more than its limit, to compute More.
// It returns 0, meaning all, if a filter or a sort order could move any key to the front. As in etcd, a sort target
// without a sort order sorts only the first page.
func fetchLimit(req *etcdserverpb.RangeRequest) int {
	const most = 1 << 40 // treat larger limits as unlimited, so that limit+1 can't overflow
	if req.SortOrder != etcdserverpb.RangeRequest_NONE || filtered(req) || req.Limit <= 0 || req.Limit > most {
		return 0
	}
	return int(req.Limit) + 1
}

func filtered(req *etcdserverpb.RangeRequest) bool {
	return req.MinModRevision != 0 || req.MaxModRevision != 0 || req.MinCreateRevision != 0 || req.MaxCreateRevision != 0
}

// shape builds the response from the fetched keys (see fetchLimit) and the total number of keys in the range. It may
// reorder kvs, but never modifies the KeyValues.
func shape(req *etcdserverpb.RangeRequest, kvs []*mvccpb.KeyValue, total int64, header record.Revision) *etcdserverpb.RangeResponse {
	resp := &etcdserverpb.RangeResponse{
		Header: &etcdserverpb.ResponseHeader{Revision: int64(header)},
		Count:  total,
	}
	kvs = filter(req, kvs)
	sortKeys(req, kvs)
	if req.Limit > 0 && int64(len(kvs)) > req.Limit {
		kvs, resp.More = kvs[:req.Limit], true
	}
	if req.KeysOnly {
		kvs = withoutValues(kvs)
	}
	resp.Kvs = kvs
	return resp
}

func filter(req *etcdserverpb.RangeRequest, kvs []*mvccpb.KeyValue) []*mvccpb.KeyValue {
	kept := kvs[:0]
	for _, kv := range kvs {
		if passes(req, kv.ModRevision, kv.CreateRevision) {
			kept = append(kept, kv)
		}
	}
	return kept
}

// passes reports whether a key with these revisions passes the filters of req.
func passes(req *etcdserverpb.RangeRequest, modified, created int64) bool {
	within := func(v, low, high int64) bool { return (low == 0 || v >= low) && (high == 0 || v <= high) }
	return within(modified, req.MinModRevision, req.MaxModRevision) && within(created, req.MinCreateRevision, req.MaxCreateRevision)
}

// withoutValues replaces each element of kvs that has a value by a copy that has none.
func withoutValues(kvs []*mvccpb.KeyValue) []*mvccpb.KeyValue {
	n := 0
	for _, kv := range kvs {
		if kv.Value != nil {
			n++
		}
	}
	copies := make([]mvccpb.KeyValue, n)
	for i, kv := range kvs {
		if kv.Value != nil {
			// Copy field by field. Encoding another response writes to kv, so copying the whole struct would be a data race.
			copies[0] = mvccpb.KeyValue{Key: kv.Key, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease}
			kvs[i], copies = &copies[0], copies[1:]
		}
	}
	return kvs
}

// sortKeys sorts kvs, which are in key order, as req specifies. A target other than KEY without an order sorts
// ascending. It uses the unstable sort.Sort because etcd does, so ties come out in the same order.
func sortKeys(req *etcdserverpb.RangeRequest, kvs []*mvccpb.KeyValue) {
	if inKeyOrder(req) {
		return
	}
	var s sort.Interface = kvSorter{kvs, compareBy(req.SortTarget)}
	if req.SortOrder == etcdserverpb.RangeRequest_DESCEND {
		s = sort.Reverse(s)
	}
	sort.Sort(s)
}

func inKeyOrder(req *etcdserverpb.RangeRequest) bool {
	return req.SortTarget == etcdserverpb.RangeRequest_KEY && req.SortOrder != etcdserverpb.RangeRequest_DESCEND
}

func compareBy(target etcdserverpb.RangeRequest_SortTarget) func(a, b *mvccpb.KeyValue) int {
	switch target {
	case etcdserverpb.RangeRequest_VERSION:
		return func(a, b *mvccpb.KeyValue) int { return cmp.Compare(a.Version, b.Version) }
	case etcdserverpb.RangeRequest_CREATE:
		return func(a, b *mvccpb.KeyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) }
	case etcdserverpb.RangeRequest_MOD:
		return func(a, b *mvccpb.KeyValue) int { return cmp.Compare(a.ModRevision, b.ModRevision) }
	case etcdserverpb.RangeRequest_VALUE:
		return func(a, b *mvccpb.KeyValue) int { return bytes.Compare(a.Value, b.Value) }
	}
	return func(a, b *mvccpb.KeyValue) int { return bytes.Compare(a.Key, b.Key) }
}

type kvSorter struct {
	kvs     []*mvccpb.KeyValue
	compare func(a, b *mvccpb.KeyValue) int
}

func (s kvSorter) Len() int           { return len(s.kvs) }
func (s kvSorter) Swap(i, j int)      { s.kvs[i], s.kvs[j] = s.kvs[j], s.kvs[i] }
func (s kvSorter) Less(i, j int) bool { return s.compare(s.kvs[i], s.kvs[j]) < 0 }

// single reports whether the range is exactly one key.
func single(rangeEnd []byte) bool { return len(rangeEnd) == 0 }
