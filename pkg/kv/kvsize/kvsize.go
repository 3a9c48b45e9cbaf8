// Package kvsize measures the protobuf encoding of the messages that carry keys and values.
//
// Each function returns what proto.Size does. proto.Size interprets a table of fields, and a node measures every
// response to every watch several times: that took a ninth of a node's processor time with 200 watchers of one prefix.
// The node builds these messages itself, so they have no unknown fields.
package kvsize

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
)

// tag is the size of a field's number and type. No field of these messages has a number above 15.
const tag = 1

// Field returns the size of a field that holds a message of the given size.
func Field(size int) int { return tag + protowire.SizeBytes(size) }

// KeyValue returns the size of kv.
func KeyValue(kv *mvccpb.KeyValue) int {
	return text(len(kv.Key)) + number(kv.CreateRevision) + number(kv.ModRevision) + number(kv.Version) +
		text(len(kv.Value)) + number(kv.Lease)
}

// Event returns the size of e.
func Event(e *mvccpb.Event) int {
	size := number(int64(e.Type))
	if e.Kv != nil {
		size += Field(KeyValue(e.Kv))
	}
	if e.PrevKv != nil {
		size += Field(KeyValue(e.PrevKv))
	}
	return size
}

// Header returns the size of h.
func Header(h *pb.ResponseHeader) int {
	return number(h.ClusterId) + number(h.MemberId) + number(h.Revision) + number(h.RaftTerm)
}

// Range returns the size of r.
func Range(r *pb.RangeResponse) int {
	size := headerField(r.Header) + flag(r.More) + number(r.Count)
	for _, kv := range r.Kvs {
		size += Field(KeyValue(kv))
	}
	return size
}

// Watch returns the size of r.
func Watch(r *pb.WatchResponse) int {
	size := headerField(r.Header) + number(r.WatchId) + flag(r.Created) + flag(r.Canceled) + number(r.CompactRevision) +
		text(len(r.CancelReason)) + flag(r.Fragment)
	for _, e := range r.Events {
		size += Field(Event(e))
	}
	return size
}

func headerField(h *pb.ResponseHeader) int {
	if h == nil {
		return 0
	}
	return Field(Header(h))
}

// number, flag and text measure a field. proto3 omits one that has its zero value.
func number[T int64 | uint64](v T) int {
	if v == 0 {
		return 0
	}
	return tag + protowire.SizeVarint(uint64(v))
}

func flag(v bool) int {
	if !v {
		return 0
	}
	return tag + 1
}

func text(length int) int {
	if length == 0 {
		return 0
	}
	return Field(length)
}
