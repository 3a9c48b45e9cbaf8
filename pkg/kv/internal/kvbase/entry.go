package kvbase

import (
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/record"
)

// Entry is what a state needs to know of a record: everything but its value and its origin.
type Entry struct {
	Pos  Pos
	Key  []byte
	Size int // length of the value

	Created, Deleted             bool
	CreateRevision, PrevRevision record.Revision
	Version, Lease               int64
}

// EntryOf returns r's entry, which shares its key. It fails if the record's position is out of range.
func EntryOf(r *record.Record) (Entry, error) {
	pos, err := PackPos(r.Revision, r.Sub)
	return Entry{
		Pos: pos, Key: r.Key, Size: len(r.Value), Created: r.Created, Deleted: r.Deleted,
		CreateRevision: r.CreateRevision, PrevRevision: r.PrevRevision, Version: r.Version, Lease: r.Lease,
	}, err
}

// KeyValue returns the KeyValue that the put r produces.
func KeyValue(r *record.Record) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{
		Key: r.Key, Value: r.Value, CreateRevision: int64(r.CreateRevision), ModRevision: int64(r.Revision),
		Version: r.Version, Lease: r.Lease,
	}
}
