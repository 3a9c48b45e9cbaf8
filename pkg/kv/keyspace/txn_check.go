package keyspace

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// ErrUnsupported is returned for a request that the caller's validation should have rejected: a reserved key, a key
// that is written twice, or an unknown operation. Nothing was changed.
var ErrUnsupported = errors.New("mvcc: request not supported")

// The API layer rejects invalid requests with etcd's errors. The checks below are a second line of defence, so that no
// request is ever half evaluated.

func unsupported(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrUnsupported}, args...)...)
}

func checkTxn(req *etcdserverpb.TxnRequest) error {
	if err := checkOperations(req); err != nil {
		return err
	}
	if WritesTwice(req) {
		return unsupported("a key is written twice")
	}
	return nil
}

func checkOperations(req *etcdserverpb.TxnRequest) error {
	for _, c := range req.Compare {
		_, target := etcdserverpb.Compare_CompareTarget_name[int32(c.Target)]
		_, result := etcdserverpb.Compare_CompareResult_name[int32(c.Result)]
		if !target || !result {
			return unsupported("compare target %d, result %d", c.Target, c.Result)
		}
	}
	if err := checkBranch(req.Success); err != nil {
		return err
	}
	return checkBranch(req.Failure)
}

func checkBranch(ops []*etcdserverpb.RequestOp) error {
	for _, op := range ops {
		var err error
		switch r := op.Request.(type) {
		case *etcdserverpb.RequestOp_RequestRange:
			err = checkSort(r.RequestRange)
		case *etcdserverpb.RequestOp_RequestPut:
			err = checkPut(r.RequestPut)
		case *etcdserverpb.RequestOp_RequestDeleteRange:
			err = checkDelete(r.RequestDeleteRange)
		case *etcdserverpb.RequestOp_RequestTxn:
			err = checkOperations(r.RequestTxn)
		default:
			err = unsupported("operation %T in a transaction", op.Request)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func checkPut(req *etcdserverpb.PutRequest) error {
	if record.IsReserved(req.Key) {
		return unsupported("key %q is reserved", req.Key)
	}
	return nil
}

func checkDelete(req *etcdserverpb.DeleteRangeRequest) error {
	if single(req.RangeEnd) && record.IsReserved(req.Key) { // a range never includes reserved keys
		return unsupported("key %q is reserved", req.Key)
	}
	return nil
}

// WritesTwice reports whether any path through the transaction could write a key twice. etcd rejects such transactions
// too, except that it allows a put in one nested transaction followed by a delete in a later nested transaction.
func WritesTwice(req *etcdserverpb.TxnRequest) bool {
	return conflict(req.Success) || conflict(req.Failure)
}

func conflict(ops []*etcdserverpb.RequestOp) bool {
	if len(ops) == 0 || (len(ops) == 1 && ops[0].GetRequestTxn() == nil) {
		return false
	}
	_, twice := collide(ops)
	return twice
}

// written is a key range that an operation may write.
type written struct {
	keys kvbase.KeyRange
	put  bool
	op   int // index of the operation, or of the nested transaction that contains it
}

// collide returns the ranges that ops may write, and reports whether a put conflicts with another operation's write.
// Overlapping deletes are allowed, because the second finds nothing to delete.
func collide(ops []*etcdserverpb.RequestOp) (all []written, twice bool) {
	for i, op := range ops {
		switch r := op.Request.(type) {
		case *etcdserverpb.RequestOp_RequestPut:
			all = append(all, written{kvbase.NewKeyRange(r.RequestPut.Key, nil), true, i})
		case *etcdserverpb.RequestOp_RequestDeleteRange:
			all = append(all, written{kvbase.NewKeyRange(r.RequestDeleteRange.Key, r.RequestDeleteRange.RangeEnd), false, i})
		case *etcdserverpb.RequestOp_RequestTxn:
			for _, branch := range [...][]*etcdserverpb.RequestOp{r.RequestTxn.Success, r.RequestTxn.Failure} {
				inner, twice := collide(branch) // only one branch runs, so the two can't conflict
				if twice {
					return nil, true
				}
				for _, w := range inner {
					all = append(all, written{w.keys, w.put, i})
				}
			}
		}
	}
	if len(ops) < 2 {
		return all, false
	}
	slices.SortFunc(all, func(a, b written) int {
		if c := bytes.Compare(a.keys.Key, b.keys.Key); c != 0 || a.put == b.put {
			return c
		}
		if a.put { // sort puts after deletes, so that only puts need checking against earlier entries
			return 1
		}
		return -1
	})
	// Among the ranges seen so far, the variable far has the highest end. The variable other has the highest end among
	// the ranges that don't belong to operation far.op.
	var far, other *written
	for i := range all {
		w := &all[i]
		if w.put {
			for _, before := range [...]*written{far, other} {
				if before != nil && before.op != w.op && !before.keys.Past(w.keys.Key) {
					return nil, true
				}
			}
		}
		switch {
		case far == nil || (far.op == w.op && beyond(w, far)):
			far = w
		case far.op == w.op:
		case beyond(w, far):
			far, other = w, far
		case other == nil || beyond(w, other):
			other = w
		}
	}
	return all, false
}

// beyond reports whether a ends after b.
func beyond(a, b *written) bool {
	return !b.keys.Open && (a.keys.Open || bytes.Compare(a.keys.End, b.keys.End) > 0)
}
