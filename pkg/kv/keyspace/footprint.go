package keyspace

import (
	"container/heap"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/record"
)

// The footprint of a request is the memory that its response occupies until it has been sent. It is computed from the
// tree without reading values, so a server can delay a request before it uses any memory.

// keyFootprint is the memory overhead of each key that a range collects: the KeyValue, the entry that tracks its unread
// value, and its buffers in the encoded message.
const keyFootprint = 200

// OutgrownError is returned by a read that needs more memory than it was granted. It can be retried with more.
type OutgrownError struct {
	Bytes int64 // lower bound of the memory needed
}

func (e *OutgrownError) Error() string {
	return fmt.Sprintf("mvcc: the read needs room for at least %d bytes", e.Bytes)
}

// RangeFootprint returns the footprint of a range on sn. It is an upper bound, with two exceptions for which RangeWithin
// may return an *OutgrownError: it is only a guess for a past revision whose state isn't in memory, and it is 0 for a
// single key, which would otherwise be looked up twice. The error is the *limit.Error of an answer that is too large.
func (k *Keyspace) RangeFootprint(sn *Snapshot, req *etcdserverpb.RangeRequest) (int64, error) {
	if single(req.RangeEnd) {
		return 0, nil
	}
	f := footprint{keyspace: k, sn: sn, most: k.limits.ranges.Answer}
	if exact := f.addRange(req); exact && f.answer > f.most {
		return 0, (&budget{most: k.limits.ranges}).answer(f.answer)
	}
	return f.total(), nil
}

// StreamFootprint returns the footprint of the first part of a RangeStream. No part has more than PartFootprint, unless
// it consists of one large value.
func (k *Keyspace) StreamFootprint(sn *Snapshot, req *etcdserverpb.RangeRequest) int64 {
	f := footprint{keyspace: k, sn: sn, most: PartFootprint}
	f.addRange(req)
	if f.guessed {
		return PartFootprint
	}
	return min(f.total(), PartFootprint)
}

// TxnFootprint returns the footprint of a transaction on sn. It counts both branches, because only the evaluation shows
// which one is taken.
func (k *Keyspace) TxnFootprint(sn *Snapshot, req *etcdserverpb.TxnRequest) int64 {
	f := footprint{keyspace: k, sn: sn, most: k.limits.readOnlyTxns.Answer}
	f.addTxn(req)
	if f.guessed && !ReadOnly(req) {
		return max(f.total(), k.limits.writes.Answer) // a write can't be retried with more memory
	}
	return f.total()
}

// DeleteFootprint returns the footprint of a delete on sn.
func (k *Keyspace) DeleteFootprint(sn *Snapshot, req *etcdserverpb.DeleteRangeRequest) int64 {
	f := footprint{keyspace: k, sn: sn, most: k.limits.writes.Answer}
	f.addPrevious(req.PrevKv, req.Key, req.RangeEnd)
	return f.total()
}

// PutFootprint returns the footprint of a put on sn.
func (k *Keyspace) PutFootprint(sn *Snapshot, req *etcdserverpb.PutRequest) int64 {
	f := footprint{keyspace: k, sn: sn, most: k.limits.writes.Answer}
	f.addPrevious(req.PrevKv, req.Key, nil)
	return f.total()
}

// footprint adds up the parts of one request.
type footprint struct {
	keyspace *Keyspace
	sn       *Snapshot
	most     int64 // counting stops beyond this many bytes, so that it never costs more than the request itself

	answer  int64 // bytes of keys and values, as limit.KeyValueSize counts them
	keys    int64 // number of keys collected
	guessed bool  // true if the request reads several keys at a revision whose state isn't in memory
}

func (f *footprint) total() int64 {
	bytes := f.answer + f.keys*keyFootprint
	if f.guessed {
		return bytes + bytes/4 // add a margin for keys that were deleted after the requested revision
	}
	return bytes
}

func (f *footprint) addTxn(req *etcdserverpb.TxnRequest) {
	for _, c := range req.Compare {
		// Only a compare of a range's values collects them. A swap of one key must not queue behind large answers.
		if c.Target == etcdserverpb.Compare_VALUE && !single(c.RangeEnd) {
			f.addRange(&etcdserverpb.RangeRequest{Key: c.Key, RangeEnd: c.RangeEnd})
		}
	}
	for _, ops := range [...][]*etcdserverpb.RequestOp{req.Success, req.Failure} {
		for _, op := range ops {
			switch r := op.Request.(type) {
			case *etcdserverpb.RequestOp_RequestRange:
				f.addRange(r.RequestRange)
			case *etcdserverpb.RequestOp_RequestPut:
				f.addPrevious(r.RequestPut.PrevKv, r.RequestPut.Key, nil)
			case *etcdserverpb.RequestOp_RequestDeleteRange:
				f.addPrevious(r.RequestDeleteRange.PrevKv, r.RequestDeleteRange.Key, r.RequestDeleteRange.RangeEnd)
			case *etcdserverpb.RequestOp_RequestTxn:
				f.addTxn(r.RequestTxn)
			}
		}
	}
}

func (f *footprint) addPrevious(wanted bool, key, rangeEnd []byte) {
	if wanted {
		f.addRange(&etcdserverpb.RangeRequest{Key: key, RangeEnd: rangeEnd})
	}
}

// addRange counts a range, and reports whether the count is exact rather than an estimate.
func (f *footprint) addRange(req *etcdserverpb.RangeRequest) (exact bool) {
	at := record.Revision(req.Revision)
	if req.CountOnly || f.beyond(0, 0) || (at > 0 && at < f.keyspace.history.CompactRevision()) {
		return true
	}
	t, known := f.sn.tree, at <= 0 || at == f.sn.rev
	if !known {
		if pinned := f.keyspace.pins.at(at, kvbase.NewKeyRange(req.Key, req.RangeEnd)); pinned != nil {
			t, known = pinned.tree, true
		}
	}
	if single(req.RangeEnd) {
		if it := find(t, req.Key); it != nil {
			f.keys++
			f.answer += answerSize(it, !needsNoValues(req))
		}
		return known
	}
	f.guessed = f.guessed || !known
	e := measure(t, req, func(e extent) bool { return f.beyond(e.keys, e.memory()) })
	f.keys += e.keys
	f.answer += e.memory()
	return e.exact && known
}

// beyond reports whether the given additional keys and bytes exceed f.most, so that counting can stop.
func (f *footprint) beyond(keys, bytes int64) bool {
	return f.answer+bytes > f.most || limit.KeyValueSize(0, 0)*(f.keys+keys) > f.most
}

// extent is an upper bound for the size of a range. Its bytes are as limit.KeyValueSize counts them.
type extent struct {
	keys   int64 // number of keys collected
	values int64 // bytes read to sort by value
	answer int64 // bytes in the response
	exact  bool  // memory returns the true size of the response
}

func (e extent) memory() int64 { return max(e.values, e.answer) }

// measure returns the extent of a range on t. It reads no value and doesn't sort. It stops early when enough returns
// true.
func measure(t *tree, req *etcdserverpb.RangeRequest, enough func(extent) bool) extent {
	var (
		keys    = kvbase.NewKeyRange(req.Key, req.RangeEnd)
		fetched = int64(fetchLimit(req))
		byValue = req.SortTarget == etcdserverpb.RangeRequest_VALUE
		inOrder = inKeyOrder(req)

		e       = extent{exact: !byValue}
		passed  int64
		largest sizeHeap // the largest keys so far, which a sort may move into the page
	)
	t.Ascend(pivot(keys.Key), func(it *item) bool {
		if keys.Past(it.key()) {
			return false
		}
		e.keys++
		if byValue {
			e.values += answerSize(it, true)
		}
		cut := req.Limit > 0 && passed >= req.Limit
		if passes(req, it.modRevision(), it.createRevAndSize.revision()) && !(cut && inOrder) {
			size := answerSize(it, !req.KeysOnly)
			passed, e.answer = passed+1, e.answer+size
			if cut {
				e.answer, e.exact = e.answer-largest.exchange(size), false
			} else if req.Limit > 0 && !inOrder {
				heap.Push(&largest, size)
			}
			e.exact = e.exact && it.createRevAndSize.size() < maxSize
		}
		return e.keys != fetched && !enough(e)
	})
	return e
}

// sizeHeap is a heap with the smallest size first. It implements heap.Interface.
type sizeHeap []int64

func (h sizeHeap) Len() int           { return len(h) }
func (h sizeHeap) Less(i, j int) bool { return h[i] < h[j] }
func (h sizeHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *sizeHeap) Push(size any)     { *h = append(*h, size.(int64)) }

func (h *sizeHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// exchange adds a size to a heap that isn't empty, and then removes and returns the smallest.
func (h *sizeHeap) exchange(size int64) int64 {
	smallest := (*h)[0]
	if size <= smallest {
		return size
	}
	(*h)[0] = size
	heap.Fix(h, 0)
	return smallest
}

func answerSize(it *item, withValue bool) int64 {
	if withValue {
		return limit.KeyValueSize(int64(len(it.name)), it.valueSize())
	}
	return limit.KeyValueSize(int64(len(it.name)), 0)
}
