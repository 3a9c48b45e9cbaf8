package check

import (
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/record"
)

// Event is a change to one key, as reported by a watch, a read or the object log. In a state, it represents the key's
// current value.
type Event struct {
	Rev                    int64
	Delete                 bool
	Key, Value             string
	Create, Version, Lease int64 // 0 in a deletion
}

// Live reports whether the key exists after the event. The zero Event is not live.
func (e Event) Live() bool { return e.Rev != 0 && !e.Delete }

// EventOf converts a watch event.
func EventOf(e *mvccpb.Event) Event {
	if e.Type == mvccpb.Event_DELETE {
		return Event{Rev: e.Kv.ModRevision, Delete: true, Key: string(e.Kv.Key)}
	}
	return EventOfKV(e.Kv)
}

// EventOfKV converts a key-value pair from a read.
func EventOfKV(kv *mvccpb.KeyValue) Event {
	return Event{
		Rev: kv.ModRevision, Key: string(kv.Key), Value: string(kv.Value),
		Create: kv.CreateRevision, Version: kv.Version, Lease: kv.Lease,
	}
}

// EventsOfKVs converts the key-value pairs of a range response.
func EventsOfKVs(kvs []*mvccpb.KeyValue) (out []Event) {
	for _, kv := range kvs {
		out = append(out, EventOfKV(kv))
	}
	return out
}

// EventOfRecord translates a record of the object log or of a node's copy.
func EventOfRecord(r *record.Record) Event {
	if r.Deleted {
		return Event{Rev: int64(r.Revision), Delete: true, Key: string(r.Key)}
	}
	return Event{
		Rev: int64(r.Revision), Key: string(r.Key), Value: string(r.Value),
		Create: int64(r.CreateRevision), Version: r.Version, Lease: r.Lease,
	}
}
