package mvcc

import (
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/record"
)

// keyValue returns the KeyValue that the put r produces.
func keyValue(r *record.Record) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{
		Key: r.Key, Value: r.Value, CreateRevision: int64(r.CreateRevision), ModRevision: int64(r.Revision),
		Version: r.Version, Lease: r.Lease,
	}
}

// event returns the watch event for r. prev is the key's previous state, if any.
func event(r *record.Record, prev *mvccpb.KeyValue) *mvccpb.Event {
	if r.Deleted {
		kv := &mvccpb.KeyValue{Key: r.Key, ModRevision: int64(r.Revision)}
		return &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: kv, PrevKv: prev}
	}
	return &mvccpb.Event{Type: mvccpb.Event_PUT, Kv: keyValue(r), PrevKv: prev}
}
