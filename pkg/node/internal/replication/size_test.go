package replication

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// A message holds whole revisions, and exceeds its limit only if it has a single one, whose size stays within its
// estimate.
func TestMessagesAreCutBeforeARevision(t *testing.T) {
	const most, revisions = 20_000, 300
	rng := rand.New(rand.NewPCG(3, 4))
	var batches []*batch
	records, counted := map[record.Revision]int{}, map[record.Revision]int64{}
	for rev := record.Revision(1); rev <= revisions; rev++ {
		first := record.Record{Revision: rev, Epoch: 1, CreatedAt: testNow, LeaderID: "p"}
		records[rev] = 1 + rng.IntN(1+rng.IntN(60))
		p := rangedel.NewPacker(&first, records[rev])
		var recs []record.Record
		for i := range records[rev] {
			r := first
			r.Sub, r.Key = int32(i), append(bytes.Repeat([]byte("k"), 500), byte(i))
			p.Add(r.Key, 1, 1)
			recs = append(recs, r)
		}
		if rng.IntN(2) == 0 {
			recs, records[rev] = []record.Record{p.Record()}, 1
		}
		for i := range recs {
			counted[rev] += max(limit.RecordSize(&recs[i]), int64(wireSize(recs[i].Value))) // a few keys grow by packing
		}
		batches = append(batches, newBatch(recs))
	}
	for after := record.Revision(0); after < revisions; {
		msgs, last := gather(batches, after, most)
		want, bound := 0, int64(most)
		for rev := after + 1; rev <= last; rev++ {
			want += records[rev]
		}
		if last == after+1 {
			bound = counted[last]
		}
		if size := int64(proto.Size(&peerpb.Append{Records: msgs})); last <= after || len(msgs) != want || size > bound {
			t.Fatalf("revisions %d to %d: %d records of %d, %d bytes of %d", after+1, last, len(msgs), want, size, bound)
		}
		after = last
	}
}

// A lagging replica gets the largest possible revision in a separate message. For a larger revision it is told to read
// the bucket.
func TestLargeRevisionsFromTheStore(t *testing.T) {
	p := newNode(t, "p")
	f := p.term(1)
	f.ring.limit = 1
	value := []byte(testutil.Incompressible(1 << 20))
	for i, sizes := range [][2]int{{1, 900_000}, {20, limit.Revision/20 - 200}, {21, len(value)}} {
		var recs []record.Record
		rev := record.Revision(2 + i)
		for sub := range sizes[0] {
			recs = append(recs, record.Record{Revision: rev, Sub: int32(sub), Epoch: 1, Key: []byte{'k', byte(sub)}, Value: value[:sizes[1]]})
		}
		f.Send(recs)
		p.store(recs)
		f.Stored(rev)
	}
	r := dialRaw(t, f, "away")
	r.join(record.Pos{Epoch: 1, Revision: 1})
	for got := 0; ; {
		m, err := r.s.Recv()
		if err != nil || proto.Size(m) > limit.ReplicationMessage {
			t.Fatalf("a message of %d bytes: %v", proto.Size(m), err)
		}
		if got += len(m.GetAppend().GetRecords()); m.GetBehind() != nil {
			if got != 1+20 {
				t.Errorf("%d records came", got)
			}
			return
		}
	}
}
