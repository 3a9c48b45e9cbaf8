package etcdcheck

import (
	"cmp"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/robustness/model"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/test/internal/check"
)

// In etcd's model only writes take revisions, but in Netsy a change of Primary takes one too. So the model is told of a
// write to ownKey, and the clients' keys get a prefix that keeps ownKey out of their ranges and watches.
const (
	ownKey       = record.EpochStartKey
	clientPrefix = "/"
)

func modelKey(key string) string {
	if record.IsReserved([]byte(key)) {
		return key
	}
	return clientPrefix + key
}

// loggedWrites returns a write without a condition for each record after revision 1, at which the model begins.
func loggedWrites(chunks []objectlog.Chunk) (writes []check.Op) {
	for _, c := range chunks {
		for _, r := range c.Records {
			o := check.Op{Key: string(r.Key), If: check.Always, Outcome: check.Done, Rev: int64(r.Revision), Return: endOfTime}
			switch {
			case r.Revision == 1, r.Internal() && r.Sub > 0:
				continue
			case r.Internal():
				o.Key = ownKey
			case r.Deleted:
				o.Kind = check.Delete
			default:
				o.Value = string(r.Value)
			}
			writes = append(writes, o)
		}
	}
	return writes
}

// ownWrites returns a write for each revision that Netsy took for itself.
func ownWrites(chunks []objectlog.Chunk) (writes []check.Op) {
	for _, o := range loggedWrites(chunks) {
		if o.Key == ownKey {
			writes = append(writes, o)
		}
	}
	return writes
}

// persisted returns the object log as the requests that etcd would have in its WAL. The log has no conditions, so each
// record gets the condition of the write that claims its revision.
func persisted(chunks []objectlog.Chunk, ops []check.Op) (requests []model.EtcdRequest) {
	conditions := map[int64]int64{}
	for _, o := range ops {
		if madeRevision(o) {
			conditions[o.Rev] = o.If
		}
	}
	for _, o := range loggedWrites(chunks) {
		if condition, ok := conditions[o.Rev]; ok {
			o.If = condition
		}
		requests = append(requests, request(o))
	}
	return requests
}

func untranslatable(o check.Op) bool {
	return o.Lease != 0 || o.Txn != "" || o.Outcome == check.Unknown
}

func operations(ops []check.Op) (out []porcupine.Operation) {
	for i, o := range ops {
		out = append(out, porcupine.Operation{
			ClientId: i, Call: int64(o.Call), Return: int64(o.Return),
			Input: request(o), Output: model.MaybeEtcdResponse{EtcdResponse: response(o)},
		})
	}
	return out
}

func request(o check.Op) model.EtcdRequest {
	if o.Write() {
		return model.EtcdRequest{Type: model.Txn, Txn: transaction(o)}
	}
	read := &model.RangeRequest{RangeOptions: keyRange(o), Revision: o.At}
	if o.Serializable { // the model knows such a read only as a read at a given revision
		read.Revision = cmp.Or(o.At, o.Rev)
	}
	return model.EtcdRequest{Type: model.Range, Range: read}
}

func transaction(o check.Op) *model.TxnRequest {
	txn, key := &model.TxnRequest{}, modelKey(o.Key)
	if o.If != check.Always {
		txn.Conditions = []model.EtcdCondition{{Key: key, ExpectedRevision: o.If}}
	}
	if o.Kind == check.Delete {
		txn.OperationsOnSuccess = []model.EtcdOperation{{Type: model.DeleteOperation, Delete: model.DeleteOptions{Key: key}}}
		return txn
	}
	put := model.PutOptions{Key: key, Value: model.ToValueOrHash(o.Value)}
	txn.OperationsOnSuccess = []model.EtcdOperation{{Type: model.PutOperation, Put: put}}
	txn.OperationsOnFailure = []model.EtcdOperation{{Type: model.RangeOperation, Range: keyRange(o)}}
	return txn
}

func keyRange(o check.Op) model.RangeOptions {
	r := model.RangeOptions{Start: modelKey(o.Key)}
	if o.End == "\x00" {
		r.End = clientv3.GetPrefixRangeEnd(clientPrefix)
	} else if o.End != "" {
		r.End = modelKey(o.End)
	}
	return r
}

// response translates an answer. Its empty slices are not nil, because the model compares with reflect.DeepEqual.
func response(o check.Op) model.EtcdResponse {
	saw := model.RangeResponse{KVs: []model.KeyValue{}, Count: int64(len(o.Saw))}
	for _, e := range o.Saw {
		saw.KVs = append(saw.KVs, model.KeyValue{Key: modelKey(e.Key), ValueRevision: valueOf(e)})
	}
	if !o.Write() {
		return model.EtcdResponse{Revision: o.Rev, Range: &saw}
	}
	txn := &model.TxnResponse{Failure: o.Outcome == check.Refused}
	switch {
	case o.Kind == check.Put && txn.Failure:
		txn.Results = []model.EtcdOperationResult{{RangeResponse: saw}}
	case o.Kind == check.Put:
		txn.Results = []model.EtcdOperationResult{{}}
	case txn.Failure:
		txn.Results = []model.EtcdOperationResult{}
	default:
		txn.Results = []model.EtcdOperationResult{{Deleted: 1}}
	}
	return model.EtcdResponse{Revision: o.Rev, Txn: txn}
}

func valueOf(e check.Event) model.ValueRevision {
	return model.ValueRevision{Value: model.ToValueOrHash(e.Value), ModRevision: e.Rev, Version: e.Version}
}

func watchOperations(streams []check.Stream) (watches []model.WatchOperation) {
	for _, s := range streams {
		w := model.WatchOperation{
			Request: model.WatchRequest{Key: clientPrefix, WithPrefix: true, WithPrevKV: true, Revision: s.From},
		}
		for _, r := range s.Responses {
			out := model.WatchResponse{
				Revision: r.Header.GetRevision(), IsProgressNotify: len(r.Events) == 0 && !r.Created && !r.Canceled,
			}
			for _, e := range r.Events {
				out.Events = append(out.Events, watchEvent(e))
			}
			w.Responses = append(w.Responses, out)
		}
		watches = append(watches, w)
	}
	return watches
}

func watchEvent(e *mvccpb.Event) (out model.WatchEvent) {
	out.Type, out.Key, out.Value = model.PutOperation, modelKey(string(e.Kv.Key)), model.ToValueOrHash(string(e.Kv.Value))
	out.Revision, out.IsCreate = e.Kv.ModRevision, e.IsCreate()
	if e.Type == mvccpb.Event_DELETE {
		out.Type = model.DeleteOperation
	}
	if e.PrevKv != nil {
		previous := valueOf(check.EventOfKV(e.PrevKv))
		out.PrevValue = &previous
	} else if !out.IsCreate {
		out.PrevValue = &model.ValueRevision{} // the validator would excuse nil as compacted, but nothing is compacted
	}
	return out
}
