package keyspace

import (
	"context"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// txnState is the state that a transaction reads: the tentative state, or a snapshot.
type txnState interface {
	Revision() record.Revision
	find(key []byte) *item
	// compareValues evaluates a compare of values that has at least one key.
	compareValues(*evaluation, *etcdserverpb.Compare) (bool, error)
	// rangeNow evaluates a range on the state as it is, ignoring the revision in the request.
	rangeNow(*evaluation, *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error)
	// rangeAt evaluates a range at the revision in the request.
	rangeAt(*evaluation, *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error)
}

// evaluation holds the state of a running transaction.
type evaluation struct {
	ctx    context.Context
	state  txnState
	tree   *tree // the state's tree
	budget budget
	old    map[*etcdserverpb.RangeRequest]*etcdserverpb.RangeResponse // responses to ranges at old revisions

	// The remaining fields are unused for a read-only transaction on a snapshot.
	w       *Working
	stamp   Stamp
	size    revisionSize
	puts    int64 // number of puts prepared so far
	deletes []*etcdserverpb.DeleteRangeRequest
	change  *Change
}

// branch is the part of a transaction that its compares selected.
type branch struct {
	succeeded bool
	ops       []*etcdserverpb.RequestOp
	inner     []branch // one for each nested transaction in ops, in order
}

func (e *evaluation) choose(req *etcdserverpb.TxnRequest) (b branch, err error) {
	if b.succeeded, err = e.compareAll(req.Compare); err != nil {
		return b, err
	}
	b.ops = req.Failure
	if b.succeeded {
		b.ops = req.Success
	}
	for _, op := range b.ops {
		if txn := op.GetRequestTxn(); txn != nil {
			inner, err := e.choose(txn)
			if err != nil {
				return b, err
			}
			b.inner = append(b.inner, inner)
		}
	}
	return b, nil
}

func (e *evaluation) compareAll(compares []*etcdserverpb.Compare) (bool, error) {
	for _, c := range compares {
		if holds, err := e.compare(c); err != nil || !holds {
			return false, err
		}
	}
	return true, nil
}

// prepare runs every check that can refuse the transaction, before anything is changed. It checks puts against the
// state before the transaction, as etcd does, and counts the work and the revision's size. It also reads the ranges at
// old revisions, which the transaction's own writes can't affect.
func (e *evaluation) prepare(b *branch) error {
	inner := b.inner
	for _, op := range b.ops {
		var err error
		switch r := op.Request.(type) {
		case *etcdserverpb.RequestOp_RequestPut:
			e.puts++
			err = e.w.preparePut(r.RequestPut, e.stamp, &e.size, &e.budget)
		case *etcdserverpb.RequestOp_RequestDeleteRange:
			e.deletes = append(e.deletes, r.RequestDeleteRange)
		case *etcdserverpb.RequestOp_RequestRange:
			err = e.prepareRange(r.RequestRange)
		case *etcdserverpb.RequestOp_RequestTxn:
			err = e.prepare(&inner[0])
			inner = inner[1:]
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (e *evaluation) prepareRange(req *etcdserverpb.RangeRequest) error {
	if err := e.budget.visit(e.visited(req)); err != nil || req.Revision == 0 {
		return err
	}
	if err := e.ctx.Err(); err != nil {
		return err
	}
	resp, err := e.state.rangeAt(e, req)
	if err != nil {
		return err
	}
	if e.old == nil {
		e.old = map[*etcdserverpb.RangeRequest]*etcdserverpb.RangeResponse{}
	}
	e.old[req] = resp
	return nil
}

// visited returns an upper bound for the number of keys that a range visits. It allows for one new key from each
// earlier put in the transaction.
func (e *evaluation) visited(req *etcdserverpb.RangeRequest) int64 {
	if single(req.RangeEnd) || req.CountOnly {
		return 1
	}
	n := count(e.tree, kvbase.NewKeyRange(req.Key, req.RangeEnd)) + e.puts
	if most := fetchLimit(req); most > 0 {
		return min(n, int64(most))
	}
	return n
}

// answer executes the whole transaction and returns its response.
func (e *evaluation) answer(b *branch) (*etcdserverpb.TxnResponse, error) {
	resp, err := e.execute(b)
	if err != nil {
		return nil, err
	}
	resp.Header = &etcdserverpb.ResponseHeader{Revision: int64(e.state.Revision())}
	return resp, nil
}

// execute runs the operations of b, and stops at the first error.
func (e *evaluation) execute(b *branch) (*etcdserverpb.TxnResponse, error) {
	resp, inner := &etcdserverpb.TxnResponse{Succeeded: b.succeeded}, b.inner
	for _, op := range b.ops {
		var (
			out etcdserverpb.ResponseOp
			err error
		)
		switch r := op.Request.(type) {
		case *etcdserverpb.RequestOp_RequestRange:
			var answer *etcdserverpb.RangeResponse
			answer, err = e.read(r.RequestRange)
			out.Response = &etcdserverpb.ResponseOp_ResponseRange{ResponseRange: answer}
		case *etcdserverpb.RequestOp_RequestPut:
			var answer *etcdserverpb.PutResponse
			answer, err = e.w.put(r.RequestPut, e.stamp, e.change)
			out.Response = &etcdserverpb.ResponseOp_ResponsePut{ResponsePut: answer}
		case *etcdserverpb.RequestOp_RequestDeleteRange:
			var answer *etcdserverpb.DeleteRangeResponse
			answer, err = e.w.deleteRange(r.RequestDeleteRange, e.stamp, e.change)
			out.Response = &etcdserverpb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: answer}
		case *etcdserverpb.RequestOp_RequestTxn:
			var answer *etcdserverpb.TxnResponse
			if answer, err = e.execute(&inner[0]); err == nil {
				answer.Header = &etcdserverpb.ResponseHeader{} // etcd gives nested transactions an empty header
			}
			inner = inner[1:]
			out.Response = &etcdserverpb.ResponseOp_ResponseTxn{ResponseTxn: answer}
		}
		if err != nil {
			return nil, err
		}
		resp.Responses = append(resp.Responses, &out)
	}
	return resp, nil
}

// read evaluates a range operation, or returns the response that prepare has already read.
func (e *evaluation) read(req *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	if resp := e.old[req]; resp != nil {
		resp.Header.Revision = int64(e.state.Revision()) // earlier operations may have advanced the revision
		return resp, nil
	}
	if err := e.ctx.Err(); err != nil {
		return nil, err
	}
	return e.state.rangeNow(e, req)
}
