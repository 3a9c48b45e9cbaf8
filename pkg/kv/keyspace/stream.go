package keyspace

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// streamBounds bound the memory of a stream.
type streamBounds struct {
	part int // maximum bytes per part, unless a single key is larger
	read int // maximum keys per part
}

// defaultBounds keep a part below the 4 MiB that gRPC's clients accept by default: the largest value has 1.5 MiB.
var defaultBounds = streamBounds{part: partBytes, read: partKeys}

const (
	partBytes = 1 << 20
	partKeys  = 2048
	// PartFootprint is the footprint of a full part of a RangeStream.
	PartFootprint = partBytes + partKeys*keyFootprint
)

// RangeStream sends the response to req in parts. Each part has the next keys, and the last also has Header, Count and
// More. All parts are from one revision, and merging them gives the result of Range.
//
// send may block indefinitely; if the revision is compacted meanwhile, the stream ends with ErrCompacted. Filters and
// any order other than key order return ErrUnsupported, because they need all keys up front. Other errors come from
// Range or send.
func (k *Keyspace) RangeStream(ctx context.Context, sn *Snapshot, req *etcdserverpb.RangeRequest, send func(*etcdserverpb.RangeResponse) error) error {
	return k.rangeStream(ctx, sn, req, defaultBounds, send)
}

func (k *Keyspace) rangeStream(ctx context.Context, sn *Snapshot, req *etcdserverpb.RangeRequest, bounds streamBounds, send func(*etcdserverpb.RangeResponse) error) error {
	if !inKeyOrder(req) || filtered(req) {
		return unsupported("a stream with filters or by %v, %v", req.SortTarget, req.SortOrder)
	}
	if single(req.RangeEnd) || req.CountOnly {
		resp, err := k.Range(ctx, sn, req)
		if err != nil {
			return err
		}
		return send(resp)
	}
	for {
		rev := sn.rev // copy the revision, because a later use of sn would keep the snapshot in memory while send blocks
		st := &stream{keyspace: k, req: req, bounds: bounds, send: send}
		err := st.run(ctx, sn)
		if st.sent || req.Revision > 0 || !errors.Is(err, kvbase.ErrCompacted) {
			return err
		}
		if sn, err = k.after(rev); err != nil {
			return err
		}
	}
}

// stream is the state of one RangeStream call.
type stream struct {
	keyspace *Keyspace
	req      *etcdserverpb.RangeRequest
	bounds   streamBounds
	send     func(*etcdserverpb.RangeResponse) error

	at   record.Revision
	from *atomic.Pointer[tree] // the state that the stream reads; set to nil when the revision is compacted
	sent bool                  // a part has been sent
}

func (st *stream) run(ctx context.Context, sn *Snapshot) error {
	state, err := st.open(ctx, sn)
	if err != nil {
		return err
	}
	left := count(state.tree, kvbase.NewKeyRange(st.req.Key, st.req.RangeEnd))
	last := etcdserverpb.RangeResponse{Header: &etcdserverpb.ResponseHeader{Revision: int64(sn.rev)}, Count: left}
	if st.req.Limit > 0 && st.req.Limit < left {
		left, last.More = st.req.Limit, true
	}
	if last.More {
		st.keyspace.pin(state, sn)
	}
	st.from = st.keyspace.streams.add(state.tree, st.at)
	defer st.keyspace.streams.remove(st.from)
	// The count identifies the last part in advance, so that part always has keys. kube-apiserver fails on a part that
	// sets More but has no keys.
	for key := st.req.Key; left > 0; {
		kvs, err := st.read(ctx, key, int(min(left, int64(st.bounds.read))))
		if err != nil {
			return err
		}
		if left -= int64(len(kvs)); left == 0 || len(kvs) == 0 {
			last.Kvs = kvs
			break
		}
		key = append(slices.Clip(kvs[len(kvs)-1].Key), 0)
		if err := st.emit(&etcdserverpb.RangeResponse{Kvs: kvs}); err != nil {
			return err
		}
	}
	return st.emit(&last)
}

// open returns a state that has the range at the stream's revision.
func (st *stream) open(ctx context.Context, sn *Snapshot) (pin, error) {
	s, keys := st.keyspace, kvbase.NewKeyRange(st.req.Key, st.req.RangeEnd)
	st.at = record.Revision(st.req.Revision)
	switch {
	case st.at > sn.rev:
		return pin{}, kvbase.ErrFutureRev
	case st.at <= 0:
		st.at = sn.rev
	case st.at < s.history.CompactRevision():
		return pin{}, kvbase.ErrCompacted
	}
	if st.at == sn.rev {
		return pin{rev: sn.rev, keys: kvbase.Everything, tree: sn.tree}, nil
	}
	if pinned := s.pins.at(st.at, keys); pinned != nil {
		return *pinned, nil
	}
	return s.stateAt(ctx, sn, st.at, keys, false)
}

// read returns the next part: up to n keys starting at key, as many as fit.
func (st *stream) read(ctx context.Context, key []byte, n int) ([]*mvccpb.KeyValue, error) {
	state := st.from.Load()
	if state == nil {
		return nil, kvbase.ErrCompacted
	}
	keys := kvbase.NewKeyRange(key, st.req.RangeEnd)
	f := found{bare: st.req.KeysOnly, most: int64(st.bounds.part)}
	f.collect(state, keys, n)
	kvs := f.kvs
	if f.bytes > f.most && len(kvs) > 1 {
		kvs = kvs[:len(kvs)-1] // the last key moves to the next part
	}
	if st.req.KeysOnly {
		return withoutValues(kvs), nil
	}
	return kvs, st.keyspace.classifyMissing(ctx, st.at, st.keyspace.values.fill(ctx, f, kvs))
}

func (st *stream) emit(part *etcdserverpb.RangeResponse) error {
	whole := part.Header != nil && !st.sent // like Range, send a single-part response even if its revision is now compacted
	if !whole && st.at < st.keyspace.history.CompactRevision() {
		return kvbase.ErrCompacted
	}
	st.sent = true
	return st.send(part)
}

// streams tracks the states that open streams are reading. Compaction drops the states of compacted revisions, so
// that a stalled client doesn't keep them in memory.
type streams struct {
	mu     sync.Mutex
	states map[*atomic.Pointer[tree]]record.Revision
}

func (s *streams) add(state *tree, at record.Revision) *atomic.Pointer[tree] {
	p := new(atomic.Pointer[tree])
	p.Store(state)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.states == nil {
		s.states = map[*atomic.Pointer[tree]]record.Revision{}
	}
	s.states[p] = at
	return p
}

func (s *streams) remove(p *atomic.Pointer[tree]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.states, p)
}

func (s *streams) dropBelow(rev record.Revision) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for p, at := range s.states {
		if at < rev {
			p.Store(nil)
		}
	}
}
