package limit

import (
	"bytes"
	"math"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

const lastRevision = 1<<42 - 1

// TestSizesAreUpperBounds gives every field the value with the longest encoding.
func TestSizesAreUpperBounds(t *testing.T) {
	put := record.Record{
		Revision: lastRevision, Sub: 1<<20 - 1, Epoch: math.MaxInt64, Key: make([]byte, 64<<10), Value: make([]byte, 3<<20),
		Created: true, CreateRevision: lastRevision, PrevRevision: lastRevision, Version: math.MaxInt64, Lease: -1,
		CreatedAt: time.Date(9999, 1, 1, 0, 0, 0, 999_999_999, time.UTC), LeaderID: strings.Repeat("n", identity.MaxNameLen),
	}
	tombstone := put
	tombstone.Created, tombstone.Deleted, tombstone.Value, tombstone.Version, tombstone.Lease = false, true, nil, 0, 0
	for _, r := range []record.Record{put, tombstone} {
		for range 16 { // the checksum's length varies
			r.Revision--
			encoded := int64(1 + protowire.SizeBytes(len(datafile.AppendRecord(nil, &r))))
			if got := RecordSize(&r); got < encoded || got > encoded+16 {
				t.Errorf("a record of %d bytes counts for %d", encoded, got)
			}
		}
	}
	answer := pb.RangeResponse{Kvs: []*mvccpb.KeyValue{{
		Key: put.Key, Value: put.Value, CreateRevision: lastRevision, ModRevision: lastRevision, Version: math.MaxInt64, Lease: -1,
	}}}
	if got := KeyValueSize(int64(len(put.Key)), int64(len(put.Value))); got < int64(proto.Size(&answer)) {
		t.Errorf("an answer of %d bytes counts for %d", proto.Size(&answer), got)
	}
}

func TestPackedDeletionCountsForItsTombstones(t *testing.T) {
	p, want := rangedel.NewPacker(&record.Record{Revision: 2, Epoch: 1}, 100), int64(0)
	for i := range 100 {
		key := append(bytes.Repeat([]byte("k"), 5000), byte(i))
		p.Add(key, 1, 1)
		want += TombstoneSize(int64(len(key)))
	}
	if r := p.Record(); RecordSize(&r) != want || int64(r.Size()) > want/10 {
		t.Errorf("%d bytes count for %d, want %d", r.Size(), RecordSize(&r), want)
	}
}

// TestLimitsFitTogether checks the limits against those of the file formats and of gRPC.
func TestLimitsFitTogether(t *testing.T) {
	if max(Chunk, Revision) > datafile.MaxChunkSize/2 {
		t.Error("a chunk may be too large to be read")
	}
	if events := int64(Replaced + 2*Revision); max(events, ForRange().Answer) > math.MaxInt32 { // each event has its key twice
		t.Error("a response may be too large for gRPC")
	}
}

func TestAdvice(t *testing.T) {
	const before = "etcdserver: request is too large: cause; "
	const first = "delete these parts first, then repeat the request: "
	for want, parts := range map[string][]Range{
		"advice": {{strings.Repeat("k", maxAdvice), "l"}},
		first + `del -- -a '$b c' and then del -- '$b c' d`:               {{"-a", "$b c"}, {"$b c", "d"}},
		first + `del -- a 'b'\'''`:                                        {{"a", "b'"}},
		first + `del -- a b and then the keys from "b" up to "c\x00\xff"`: {{"a", "b"}, {"b", "c\x00\xff"}},
	} {
		if got := (&Error{Cause: "cause", Advice: "advice", Parts: parts}).GRPCStatus().Message(); got != before+want {
			t.Errorf("got  %s\nwant %s", got, before+want)
		}
	}
}
