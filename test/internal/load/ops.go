package load

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/test/internal/check"
)

// Recorded is a client whose calls are recorded under a name of its own. It makes one
// call at a time.
type Recorded struct {
	*Client
	H    *check.History
	Name string
}

// Write makes the write that o describes, on the condition o.If.
func (r Recorded) Write(ctx context.Context, o check.Op) check.Op {
	o.Client, o.Node = r.Name, r.Node
	return r.H.Do(o, func(o *check.Op) {
		var resp *pb.TxnResponse
		if o.Kind == check.Delete {
			resp, o.Err = r.DeleteIf(ctx, o.Key, o.If)
		} else {
			resp, o.Err = r.PutIf(ctx, o.Key, o.Value, o.If)
		}
		if o.Err != nil {
			return
		}
		o.Rev, o.Outcome = resp.Header.Revision, check.Done
		if resp.Succeeded {
			return
		}
		o.Outcome = check.Refused
		if o.Kind == check.Put {
			o.Saw, o.Shown = check.EventsOfKVs(resp.Responses[0].GetResponseRange().Kvs), true
		}
	})
}

// Read reads o.Key, or the range up to o.End.
func (r Recorded) Read(ctx context.Context, o check.Op) check.Op {
	o.Kind, o.Client, o.Node = check.Read, r.Name, r.Node
	return r.H.Do(o, func(o *check.Op) {
		resp, err := r.KV.Range(ctx, &pb.RangeRequest{
			Key: []byte(o.Key), RangeEnd: []byte(o.End), Revision: o.At, Serializable: o.Serializable,
		})
		if o.Err = err; err != nil {
			return
		}
		o.Outcome, o.Rev, o.Saw, o.Shown = check.Done, resp.Header.Revision, check.EventsOfKVs(resp.Kvs), true
	})
}

// WriteTogether puts and deletes keys, or ranges of them, in one transaction, if all their conditions hold. Each is recorded as a
// write of its own.
func (r Recorded) WriteTogether(ctx context.Context, name string, ops ...check.Op) check.Outcome {
	first := ops[0]
	first.Client, first.Node, first.Txn = r.Name, r.Node, name
	first = r.H.Do(first, func(o *check.Op) {
		resp, err := r.KV.Txn(ctx, check.TxnOf(ops...))
		if o.Err = err; err != nil {
			return
		}
		if o.Rev, o.Outcome = resp.Header.Revision, check.Refused; resp.Succeeded {
			o.Outcome = check.Done
		}
	})
	for _, o := range ops[1:] {
		o.Client, o.Node, o.Txn, o.Outcome, o.Rev, o.Err, o.Call, o.Return = first.Client, first.Node, name, first.Outcome, first.Rev, first.Err, first.Call, first.Return
		r.H.Add(o)
	}
	return first.Outcome
}
