package keyspace

import (
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// ReadOnly reports whether no branch of req, at any depth, has a put or a delete.
func ReadOnly(req *etcdserverpb.TxnRequest) bool {
	writes := func(op *etcdserverpb.RequestOp) bool {
		if txn := op.GetRequestTxn(); txn != nil {
			return !ReadOnly(txn)
		}
		return op.GetRequestRange() == nil
	}
	return !slices.ContainsFunc(req.Success, writes) && !slices.ContainsFunc(req.Failure, writes)
}

// Txn evaluates a read-only transaction on sn, with the same behaviour and errors as Range. It never blocks writes, and
// stops when ctx is done.
func (k *Keyspace) Txn(ctx context.Context, sn *Snapshot, req *etcdserverpb.TxnRequest) (*etcdserverpb.TxnResponse, error) {
	return k.TxnWithin(ctx, sn, req, 0)
}

// TxnWithin is like Txn, with a memory limit as in RangeWithin.
func (k *Keyspace) TxnWithin(ctx context.Context, sn *Snapshot, req *etcdserverpb.TxnRequest, room int64) (*etcdserverpb.TxnResponse, error) {
	if err := checkOperations(req); err != nil {
		return nil, err
	}
	if !ReadOnly(req) {
		return nil, unsupported("a snapshot can't be written to")
	}
	for {
		resp, err := k.txnOn(ctx, sn, req, room)
		if !errors.As(err, new(*kvbase.MissingError)) {
			return resp, err
		}
		if err = k.classifyMissing(ctx, sn.rev, err); !errors.Is(err, kvbase.ErrCompacted) {
			return nil, err
		}
		if sn, err = k.after(sn.rev); err != nil {
			return nil, err
		}
	}
}

func (k *Keyspace) txnOn(ctx context.Context, sn *Snapshot, req *etcdserverpb.TxnRequest, room int64) (*etcdserverpb.TxnResponse, error) {
	e := evaluation{ctx: ctx, state: readOnlyState{k, sn}, tree: sn.tree, budget: budget{most: k.limits.readOnlyTxns, room: room}}
	b, err := e.choose(req)
	if err != nil {
		return nil, err
	}
	if err := e.prepare(&b); err != nil {
		return nil, err
	}
	return e.answer(&b)
}

// readOnlyState adapts a snapshot to txnState.
type readOnlyState struct {
	*Keyspace
	sn *Snapshot
}

func (r readOnlyState) Revision() record.Revision { return r.sn.rev }
func (r readOnlyState) find(key []byte) *item     { return find(r.sn.tree, key) }

func (r readOnlyState) compareValues(e *evaluation, c *etcdserverpb.Compare) (bool, error) {
	failing, err := r.failingValues(e.ctx, r.sn.tree, c)
	return len(failing) == 0, err
}

func (r readOnlyState) rangeNow(e *evaluation, req *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	return rangeTree(e.ctx, r.values, r.sn.tree, req, r.sn.rev, &e.budget)
}

func (r readOnlyState) rangeAt(e *evaluation, req *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	resp, err := r.rangeOn(e.ctx, r.sn, req, &e.budget)
	if req.Revision < 0 { // a negative revision means the current state; Txn retries if that state gets compacted
		return resp, err
	}
	return resp, r.classifyMissing(e.ctx, record.Revision(req.Revision), err)
}
