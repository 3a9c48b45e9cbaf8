package primary

import (
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

// A batch fills up by the size of its records, the size of the values they replace, or their number. Only the records
// count towards the backlog.
func TestBatchIsFull(t *testing.T) {
	large := make([]byte, maxBatchBytes/4)
	tombstone := func() *keyspace.Change {
		return &keyspace.Change{Events: []*mvccpb.Event{{Type: mvccpb.Event_DELETE, PrevKv: &mvccpb.KeyValue{Value: large}}}}
	}
	for name, tc := range map[string]struct {
		change func() *keyspace.Change
		most   int
	}{
		"large values":          {func() *keyspace.Change { return &keyspace.Change{Records: []record.Record{{Value: large}}} }, 4},
		"many records in one":   {func() *keyspace.Change { return &keyspace.Change{Records: make([]record.Record, 2*maxBatchProposals)} }, 1},
		"large values deleted":  {tombstone, 4},
		"many without a change": {func() *keyspace.Change { return nil }, maxBatchProposals},
	} {
		b := &batch{}
		for !b.full() {
			b.add(&proposal{}, outcome{}, tc.change())
		}
		if got := len(b.proposals); got > tc.most || got < tc.most-1 {
			t.Errorf("%s: full after %d", name, got)
		}
		if name == "large values deleted" && b.bytes > 1000 {
			t.Errorf("%s: %d bytes to store", name, b.bytes)
		}
	}
}

// Read-only proposals don't add to the next batch's record capacity.
func TestNextBatchHasRoomForAsManyWrites(t *testing.T) {
	b := &batch{}
	b.add(&proposal{}, outcome{}, &keyspace.Change{Records: make([]record.Record, 1)})
	for range 99 {
		b.add(&proposal{}, outcome{}, nil)
	}
	if next := b.next(); !next.empty() || cap(next.proposals) != 100 || cap(next.records) != 1 {
		t.Errorf("room for %d proposals and %d records", cap(next.proposals), cap(next.records))
	}
}
