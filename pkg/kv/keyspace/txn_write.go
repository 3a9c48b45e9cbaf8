package keyspace

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// ErrReadAhead is returned by Working.Txn for a transaction that depends on data that isn't in memory. Nothing has
// changed. The caller calls WriteTxn.ReadAhead, and tries again.
var ErrReadAhead = errors.New("mvcc: the transaction must first read from disk")

// WriteTxn is a transaction on its way through the sequencer. All other writes wait for the sequencer, so the
// transaction's own goroutine does its reading: ReadAhead before, and Finish afterwards. It is valid for one Working.
type WriteTxn struct {
	keyspace *Keyspace
	req      *etcdserverpb.TxnRequest
	// began is the published revision when the transaction was made. The history keeps that state and all later ones,
	// because Finish runs after the commit, and so can't start again on a newer state as other reads do.
	began record.Revision

	// What Working.Txn has asked of ReadAhead.
	wantedCompares []*etcdserverpb.Compare
	wantedRanges   []*etcdserverpb.RangeRequest

	// What ReadAhead has found.
	verdicts map[*etcdserverpb.Compare]verdict
	past     map[*etcdserverpb.RangeRequest]pastRange
	read     budget // of the ranges in past

	// What Working.Txn has left to Finish.
	owed []owedRange
	base record.Revision // the revision before the transaction's own
}

// verdict is the result of a compare of values at one revision. It holds for each key until that key is written again.
type verdict struct {
	rev     record.Revision
	failing map[string]struct{}
}

// pastRange is the result of a range at a past revision. Its error counts only if the range's branch is still chosen.
type pastRange struct {
	resp *etcdserverpb.RangeResponse
	err  error
}

// owedRange is a range whose response is still empty, with the state that it must show.
type owedRange struct {
	req  *etcdserverpb.RangeRequest
	tree *tree
	resp *etcdserverpb.RangeResponse
}

// NewWriteTxn checks a request. It can fail with ErrUnsupported. The caller must close the transaction.
func (k *Keyspace) NewWriteTxn(req *etcdserverpb.TxnRequest) (*WriteTxn, error) {
	if err := checkTxn(req); err != nil {
		return nil, err
	}
	t := &WriteTxn{keyspace: k, req: req, began: k.Snapshot().rev, read: budget{most: k.limits.writes}}
	k.history.Hold(t.began)
	return t, nil
}

// Close ends the transaction, which lets the purge continue. It must be called only once.
func (t *WriteTxn) Close() { t.keyspace.history.Release(t.began) }

// Txn evaluates a transaction. It first evaluates all compares against the current state, and then runs the operations
// of the chosen branches in order, each seeing the earlier ones. All writes share one revision. The change is nil if
// nothing was written. The response is complete only after t.Finish.
//
// It can fail with ErrReadAhead, ErrKeyNotFound, ErrCompacted, ErrFutureRev, a *limit.Error, a read's error, or an error from
// stamp.LeaseValid or stamp.Admit. Nothing has changed after an error.
func (w *Working) Txn(t *WriteTxn, stamp Stamp) (*etcdserverpb.TxnResponse, *Change, error) {
	t.base = w.rev
	e := evaluation{ctx: context.Background(), state: tentativeState{w, t}, tree: w.tree, budget: t.read, w: w, stamp: stamp}
	b, err := e.choose(t.req)
	if err == nil && !t.wantsReads() {
		err = e.prepare(&b)
	}
	if t.wantsReads() { // the evaluation has gone on without these reads, so its error may be wrong
		return nil, nil, ErrReadAhead
	}
	if err != nil {
		return nil, nil, err
	}
	if err := w.prepareDeletes(e.deletes, &e.size, &e.budget); err != nil {
		return nil, nil, err
	}
	if e.change, err = w.begin(e.size, stamp); err != nil {
		return nil, nil, err
	}
	resp, err := e.answer(&b)
	if err != nil {
		w.rollBack(e.change)
		return nil, nil, err
	}
	return resp, e.change.orNil(), nil
}

func (t *WriteTxn) wantsReads() bool { return len(t.wantedCompares)+len(t.wantedRanges) > 0 }

// ReadAhead reads what the last call of Working.Txn lacked. The state which that call saw must be published by now. It
// can fail as Range does.
func (t *WriteTxn) ReadAhead(ctx context.Context) error {
	if t.verdicts == nil {
		t.verdicts, t.past = map[*etcdserverpb.Compare]verdict{}, map[*etcdserverpb.RangeRequest]pastRange{}
	}
	s, sn := t.keyspace, t.keyspace.Snapshot()
	for _, c := range t.wantedCompares {
		failing, err := s.failingValues(ctx, sn.tree, c)
		switch err = s.classifyMissing(ctx, sn.rev, err); {
		case errors.Is(err, kvbase.ErrCompacted): // a compaction has overtaken the read; Working.Txn will ask again
		case err != nil:
			return err
		default:
			t.verdicts[c] = verdict{sn.rev, failing}
		}
	}
	for _, req := range t.wantedRanges {
		resp, err := s.rangeOn(ctx, sn, req, &t.read)
		t.past[req] = pastRange{resp, s.classifyMissing(ctx, record.Revision(req.Revision), err)}
	}
	t.wantedCompares, t.wantedRanges, t.owed = nil, nil, nil
	return ctx.Err()
}

// Finish completes the response of Working.Txn. It fails only with ctx, with the disk, or with ErrCompacted if a
// load has meanwhile replaced the history. The transaction's writes stand nevertheless.
func (t *WriteTxn) Finish(ctx context.Context) error {
	b := budget{most: t.keyspace.limits.writes}
	for _, r := range t.owed {
		resp, err := rangeTree(ctx, unyielding{t.keyspace.values}, r.tree, r.req, 0, &b)
		if err != nil {
			return t.keyspace.classifyMissing(ctx, t.base, err)
		}
		r.resp.Kvs, r.resp.More, r.resp.Count = resp.Kvs, resp.More, resp.Count
	}
	return nil
}

// unyielding reads values without yielding to late writes, because it reads them for one.
type unyielding struct{ *valueStore }

func (u unyielding) fill(ctx context.Context, f found, kvs []*mvccpb.KeyValue) error {
	return u.fillFor(ctx, forRequest, f, kvs)
}

// tentativeState adapts a Working to txnState, for one transaction.
type tentativeState struct {
	*Working
	txn *WriteTxn
}

// compareValues uses the values in memory and the verdict of ReadAhead. If it needs a verdict that it lacks, it asks for
// one and reports true, so that a single ReadAhead serves the later compares too.
func (s tentativeState) compareValues(e *evaluation, c *etcdserverpb.Compare) (holds bool, err error) {
	v, judged := s.txn.verdicts[c]
	wanted := false
	holds = e.everyKey(c, func(it *item) bool {
		if judged && it.pos.Revision() <= v.rev {
			_, fails := v.failing[it.name]
			return !fails
		}
		kv := it.inMemory()
		if kv == nil && judged { // written since the verdict, and evicted already; asking again might never end
			kv, err = s.value(it)
		}
		wanted = kv == nil && err == nil
		return kv != nil && err == nil && compareKey(c, kv)
	})
	if wanted {
		s.txn.wantedCompares = append(s.txn.wantedCompares, c)
	}
	return holds || wanted, err
}

// rangeNow answers a count, and a single key that needs no disk. It leaves any other range to Finish, and only makes sure
// that Finish can't exceed a limit.
func (s tentativeState) rangeNow(e *evaluation, req *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	if req.CountOnly || (single(req.RangeEnd) && s.needsNoDisk(req)) {
		return rangeTree(e.ctx, s.Working, s.tree, req, s.rev, &e.budget)
	}
	most := measure(s.tree, req, func(extent) bool { return false })
	if err := e.budget.readValues(most.values); err != nil {
		return nil, err
	}
	if err := e.budget.answer(most.answer); err != nil {
		return nil, err
	}
	resp := &etcdserverpb.RangeResponse{Header: s.header()}
	s.txn.owed = append(s.txn.owed, owedRange{req, s.tree.Copy(), resp})
	return resp, nil
}

func (s tentativeState) needsNoDisk(req *etcdserverpb.RangeRequest) bool {
	it := s.find(req.Key)
	return it == nil || needsNoValues(req) || it.inMemory() != nil
}

// rangeAt leaves a range at a past revision to ReadAhead, because its size is known only once it has been read.
func (s tentativeState) rangeAt(e *evaluation, req *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	switch at := record.Revision(req.Revision); {
	case at > s.rev:
		return nil, kvbase.ErrFutureRev
	case at < s.keyspace.history.CompactRevision():
		return nil, kvbase.ErrCompacted
	case at < 0 || at == s.rev:
		return s.rangeNow(e, req)
	}
	r, read := s.txn.past[req]
	if !read {
		s.txn.wantedRanges = append(s.txn.wantedRanges, req)
	}
	return r.resp, r.err
}
