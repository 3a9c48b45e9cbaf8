package block

import (
	"reflect"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

// For each tail that the tables may have reached, the recent records either continue that very position, or are left out.
func TestRecentContinuesOnlyItsOwnHistory(t *testing.T) {
	r := Recent{After: record.Pos{Epoch: 1, Revision: 2}, Records: []record.Record{
		{Epoch: 1, Revision: 3}, {Epoch: 1, Revision: 3, Sub: 1}, {Epoch: 2, Revision: 4}, {Epoch: 2, Revision: 5, Sub: 9},
	}}
	left := map[record.Pos]int{r.After: 4, {Epoch: 1, Revision: 3}: 2, {Epoch: 2, Revision: 4}: 1}
	for epoch := range record.Epoch(4) {
		for rev := range record.Revision(7) {
			tail := record.Pos{Epoch: epoch, Revision: rev}
			got := r.continuing(tail)
			if got.After != tail || len(got.Records) != left[tail] || (left[tail] > 0 && got.Records[0].Revision != rev+1) {
				t.Errorf("after %v: %+v", tail, got)
			}
		}
	}
}

func FuzzBatch(f *testing.F) {
	seed, err := NewBatch([]record.Record{
		{Revision: 7, Epoch: 2, Key: []byte("key"), Value: []byte("value"), Lease: 5, CreatedAt: time.Unix(1, 2), LeaderID: "n1"},
		{Revision: 7, Sub: 1, Epoch: 2, Key: []byte("keys"), Deleted: true},
	})
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte(seed))
	f.Fuzz(func(t *testing.T, b []byte) {
		recs, err := Batch(b).AppendRecords(nil)
		if err != nil || len(recs) == 0 {
			return
		}
		encoded, err := NewBatch(recs)
		if err != nil { // a position or a time is out of range
			return
		}
		if again, err := encoded.AppendRecords(nil); err != nil || !reflect.DeepEqual(again, recs) {
			t.Fatalf("%v\ngot  %+v\nwant %+v", err, again, recs)
		}
	})
}
