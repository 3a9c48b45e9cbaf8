// Package limit defines how much one request may write, read and return, and how records count towards those limits. A
// request that exceeds a limit is refused before anything has changed. docs/internals/etcd-api.md documents the limits
// for users.
package limit

import (
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// A revision is never split: it is one message to a replica, a part of one chunk, and one response to a watch.
const (
	// ReplicationMessage is the largest message that replicas of every released version accept.
	ReplicationMessage = 20 << 20
	// Revision bounds the records of one revision, as RecordSize counts them. It leaves room for the other fields of a
	// replication message.
	Revision = ReplicationMessage - 16<<10
	// Replaced bounds the values that one revision overwrites or deletes. A watch with prev_kv gets them all in one
	// response, and gRPC sends no message above 2 GiB.
	Replaced = 1 << 30
	// Chunk bounds the records of a chunk that has several revisions. It is half of what readers accept.
	Chunk = 32 << 20
)

// Request is an upper bound for the size of a request, unless the operator has raised the limit.
const Request = 2 << 20

// The highest limits that an operator may set.
const (
	// MaxRequestBytes is the most that etcd recommends. A value of this size fits into a record of a data file.
	MaxRequestBytes = 10 << 20
	// MaxTxnOps keeps the records of a transaction, with their overhead, within a Revision.
	MaxTxnOps = 65536
)

// Reading is how much one request may read.
type Reading struct {
	Keys   int64 // keys visited by the ranges and compares of a transaction
	Values int64 // bytes of the values that are compared, sorted by, overwritten, or read from the history
	Answer int64 // bytes of the keys and values in the answer, as KeyValueSize counts them
}

// ForRange returns the limits of a plain range: its answer may be as large as a gRPC message can be.
func ForRange() Reading { return Reading{Values: 2000 << 20, Answer: 2000 << 20} }

// ForReadOnlyTxn returns the limits of a transaction without puts and deletes. It blocks no other request, but its
// response is encoded into one buffer.
func ForReadOnlyTxn() Reading { return Reading{Keys: 5_000_000, Values: 256 << 20, Answer: 256 << 20} }

// ForWrite returns the limits of a request that writes. All other writes wait for it, and its answer must fit into the
// message that takes it to a replica.
func ForWrite() Reading { return Reading{Keys: 500_000, Values: 256 << 20, Answer: 60 << 20} }

// Upper bounds for the encoded size of all fields other than key and value, including tags and lengths, in a data file
// or a message.
const (
	tombstoneOverhead = 108
	putOverhead       = 136
	keyValueOverhead  = 50
)

// PutSize returns an upper bound for the encoded size of a put record.
func PutSize(key, value int64) int64 { return key + value + putOverhead }

// TombstoneSize returns an upper bound for the encoded size of a tombstone.
func TombstoneSize(key int64) int64 { return key + tombstoneOverhead }

// KeyValueSize returns an upper bound for the encoded size of a KeyValue in a response.
func KeyValueSize(key, value int64) int64 { return key + value + keyValueOverhead }

// RecordSize returns an upper bound of the encoded size of a record that the sequencer made. A packed deletion counts
// for all its tombstones, since that is how chunks store it.
func RecordSize(r *record.Record) int64 {
	if rangedel.Packed(r) {
		if d, err := rangedel.Open(r.Value); err == nil { // damage is reported when the record is unpacked
			return int64(d.KeyBytes() + d.Len*tombstoneOverhead)
		}
	}
	if r.Deleted {
		return TombstoneSize(int64(r.Size()))
	}
	return PutSize(int64(len(r.Key)), int64(len(r.Value)))
}
