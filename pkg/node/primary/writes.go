package primary

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/limit"
)

// Txn evaluates and commits one transaction. The request must have been validated.
func (t *Term) Txn(ctx context.Context, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	if err := t.leases.awaitLeasesOf(ctx, req); err != nil {
		return nil, err
	}
	txn, err := t.cfg.Store.NewWriteTxn(req)
	if err != nil {
		return nil, err
	}
	defer txn.Close()
	allowed := func(a auth.Access) error { return a.Txn(req, t.leases.table) }
	eval := authorize(ctx, allowed, func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) { return w.Txn(txn, s) })
	resp, err := evaluated[pb.TxnResponse](t.propose(ctx, valuesOf(req), needed(req), eval))
	for errors.Is(err, keyspace.ErrReadAhead) { // like any outcome, it arrives once the state that it saw is published
		if err = txn.ReadAhead(ctx); err == nil {
			resp, err = evaluated[pb.TxnResponse](t.proposeUncharged(ctx, valuesOf(req), needed(req), eval))
		}
	}
	if err != nil {
		return nil, err
	}
	if err := txn.Finish(ctx); err != nil {
		// The cause isn't wrapped, because a caller would take it for a sign that nothing was written.
		return nil, fmt.Errorf("%w: reading the transaction's ranges: %v", ErrUnknownOutcome, err)
	}
	return resp, nil
}

// valuesOf returns req if it may store a value, else nil.
func valuesOf(req *pb.TxnRequest) storing {
	if !puts(req) {
		return nil
	}
	return req
}

// puts reports whether a transaction stores a value in either branch.
func puts(req *pb.TxnRequest) bool {
	put := func(op *pb.RequestOp) bool {
		txn := op.GetRequestTxn()
		return op.GetRequestPut() != nil || (txn != nil && puts(txn))
	}
	return slices.ContainsFunc(req.Success, put) || slices.ContainsFunc(req.Failure, put)
}

// needed returns the keys whose values a transaction is likely to need: those that it compares or replaces. It returns
// no keys for a transaction that only creates a key.
func needed(req *pb.TxnRequest) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if len(req.Compare) == 1 && len(req.Success) == 1 && expectsAbsent(req.Compare[0], req.Success[0].GetRequestPut().GetKey()) {
			return
		}
		for _, c := range req.Compare {
			if c.Target == pb.Compare_VALUE && len(c.RangeEnd) == 0 && !yield(c.Key) {
				return
			}
		}
		written(req.Success)(yield)
	}
}

// expectsAbsent reports whether c is one of the usual checks that key doesn't exist.
func expectsAbsent(c *pb.Compare, key []byte) bool {
	numbered := c.Target == pb.Compare_MOD || c.Target == pb.Compare_CREATE || c.Target == pb.Compare_VERSION
	zero := c.GetModRevision() == 0 && c.GetCreateRevision() == 0 && c.GetVersion() == 0
	return numbered && zero && c.Result == pb.Compare_EQUAL && bytes.Equal(c.Key, key)
}

// written returns the keys that ops write, excluding ranges and nested transactions.
func written(ops []*pb.RequestOp) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, op := range ops {
			key := op.GetRequestPut().GetKey()
			if del := op.GetRequestDeleteRange(); del != nil && len(del.RangeEnd) == 0 {
				key = del.Key
			}
			if key != nil && !yield(key) {
				return
			}
		}
	}
}

// Put evaluates and commits one put.
func (t *Term) Put(ctx context.Context, req *pb.PutRequest) (*pb.PutResponse, error) {
	if err := t.leases.awaitLeaseOf(ctx, req); err != nil {
		return nil, err
	}
	eval := func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) { return w.Put(req, s) }
	allowed := func(a auth.Access) error { return a.Put(req, t.leases.table) }
	return evaluated[pb.PutResponse](t.propose(ctx, req, slices.Values([][]byte{req.Key}), authorize(ctx, allowed, eval)))
}

// DeleteRange evaluates and commits the deletion of a key or a range of keys.
func (t *Term) DeleteRange(ctx context.Context, req *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	op := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: req}}
	eval := func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) {
		resp, change, err := w.DeleteRange(req, s)
		var tooLarge *limit.Error
		if errors.As(err, &tooLarge) && w.Auth().Access(auth.CallerOf(ctx), s.Now).Read(req.Key, req.RangeEnd) != nil {
			tooLarge.Parts = nil // Parts would reveal keys that the caller may not read
		}
		return resp, change, err
	}
	allowed := func(a auth.Access) error { return a.Delete(req) }
	return evaluated[pb.DeleteRangeResponse](t.propose(ctx, nil, written([]*pb.RequestOp{op}), authorize(ctx, allowed, eval)))
}
