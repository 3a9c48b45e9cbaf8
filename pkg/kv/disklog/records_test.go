package disklog

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

func TestRecordsComeBackWhole(t *testing.T) {
	b := begin(t)
	rich := record.Record{
		Revision: 2, Epoch: 1, Key: []byte("k\x00\xff"), Value: []byte("v\x00"), Created: true, CreateRevision: 2, Version: 1, Lease: -5, DEK: 7,
		CreatedAt: testNow, CompactedAt: testNow.Add(time.Nanosecond), ReplicatedAt: time.Unix(0, 0).UTC(), LeaderID: "n1",
	}
	batch := []record.Record{rich, {Revision: 2, Sub: 1, Epoch: 1, Key: []byte{}, Deleted: true, PrevRevision: 1}, {Revision: 3, Epoch: 2, Key: []byte("e")}}
	if err := b.appendFolded(batch); err != nil {
		t.Fatal(err)
	}
	i := 0
	err := b.Records(t.Context(), 2, 3, func(r *record.Record) error {
		if got, want := *r, batch[i]; string(got.Key) != string(want.Key) || string(got.Value) != string(want.Value) || !got.CreatedAt.Equal(want.CreatedAt) ||
			!got.CompactedAt.Equal(want.CompactedAt) || !got.ReplicatedAt.Equal(want.ReplicatedAt) || got.Sub != want.Sub || got.Lease != want.Lease ||
			got.DEK != want.DEK || got.Deleted != want.Deleted || got.Created != want.Created || got.Pos() != want.Pos() || got.LeaderID != want.LeaderID ||
			got.PrevRevision != want.PrevRevision || got.CreateRevision != want.CreateRevision || got.Version != want.Version {
			t.Errorf("got %+v\nwant %+v", got, want)
		}
		i++
		return nil
	})
	if err != nil || i != 3 {
		t.Fatal(i, err)
	}
	for rev, want := range map[record.Revision]record.Epoch{0: 0, 1: 1, 2: 1, 3: 2, 4: 0} {
		e, ok, err := b.EpochAt(t.Context(), rev)
		if err != nil || e != want || ok != (want != 0) {
			t.Errorf("epoch at %d: %d, %v, %v", rev, e, ok, err)
		}
	}
	far := []record.Record{{Revision: 4, Epoch: 2, Key: []byte("t"), CreatedAt: time.Date(2500, 1, 1, 0, 0, 0, 0, time.UTC)}}
	if err := b.Append(t.Context(), far); err == nil || b.Tail().Revision != 3 {
		t.Fatalf("a timestamp that doesn't fit: %v", err)
	}
	stop := errors.New("stop")
	if err := b.Records(t.Context(), 1, 3, func(*record.Record) error { return stop }); err != stop {
		t.Fatal(err)
	}
}

// Delta encoding loses no field of a record.
func TestDeletionsComeBackWhole(t *testing.T) {
	const run = 64
	changes := []func(*record.Record){
		func(*record.Record) {},
		func(r *record.Record) { r.Deleted = false },
		func(r *record.Record) { r.Created = true },
		func(r *record.Record) { r.Value = []byte("v") },
		func(r *record.Record) { r.Version = 1 },
		func(r *record.Record) { r.Lease = 1 },
		func(r *record.Record) { r.DEK = 1 },
		func(r *record.Record) { r.LeaderID = "n2" },
		func(r *record.Record) { r.CreatedAt = r.CreatedAt.Add(1) },
		func(r *record.Record) { r.CompactedAt = testNow },
		func(r *record.Record) { r.ReplicatedAt = testNow },
		func(r *record.Record) { r.CreatedAt = time.Time{} },
	}
	var recs []record.Record
	for i, change := range changes {
		tombstones := make([]record.Record, 2*run+1)
		for j := range tombstones {
			tombstones[j] = record.Record{
				Revision: record.Revision(i + 2), Sub: int32(j), Epoch: 1, Key: fmt.Appendf(nil, "k%d", j), Deleted: true,
				CreateRevision: record.Revision(j % 3), PrevRevision: record.Revision(j % 5), CreatedAt: testNow, LeaderID: "n1",
			}
		}
		change(&tombstones[run+i])
		recs = append(recs, tombstones...)
	}
	for i := range run { // each in a separate revision
		recs = append(recs, record.Record{Revision: record.Revision(len(changes) + 2 + i), Epoch: 2, Key: []byte("k"), Deleted: true, LeaderID: "n1"})
	}
	b := begin(t)
	if err := b.appendFolded(recs); err != nil {
		t.Fatal(err)
	}
	i := 0
	err := b.Records(t.Context(), 2, b.Tail().Revision, func(r *record.Record) error {
		if !reflect.DeepEqual(*r, recs[i]) {
			t.Errorf("got %+v\nwant %+v", *r, recs[i])
		}
		i++
		return nil
	})
	if err != nil || i != len(recs) {
		t.Fatal(i, err)
	}
	far := make([]record.Record, run)
	for j := range far {
		far[j] = record.Record{Revision: b.Tail().Revision + 1, Sub: int32(j), Epoch: 2, Deleted: true, CreatedAt: time.Date(2500, 1, 1, 0, 0, 0, 0, time.UTC)}
	}
	if err := b.Append(t.Context(), far); err == nil || b.Tail().Revision != recs[len(recs)-1].Revision {
		t.Fatalf("a timestamp that doesn't fit: %v", err)
	}
}

// Typical records survive a round trip, and so do records with an optional field.
func TestUsualRecordsComeBackWhole(t *testing.T) {
	for i, change := range []func(*record.Record){
		func(*record.Record) {},
		func(r *record.Record) { r.Epoch++ },
		func(r *record.Record) { r.LeaderID = "n2" },
		func(r *record.Record) { r.DEK = 1 },
		func(r *record.Record) { r.CompactedAt = testNow },
		func(r *record.Record) { r.ReplicatedAt = testNow },
	} {
		recs := make([]record.Record, 62)
		for j := range recs {
			n := record.Revision(j)
			recs[j] = record.Record{
				Revision: n + 2, Epoch: 1, Key: fmt.Appendf(nil, "k%d", j), Value: fmt.Appendf(nil, "v%d", j), Created: j%2 == 0, Deleted: j%3 == 0,
				CreateRevision: n + 100, PrevRevision: n + 200, Version: int64(j + 300), Lease: int64(j + 400), CreatedAt: testNow.Add(time.Duration(j)), LeaderID: "n1",
			}
		}
		change(&recs[len(recs)-1])
		b := begin(t)
		if err := b.appendFolded(recs); err != nil {
			t.Fatal(err)
		}
		var got []record.Record
		err := b.Records(t.Context(), 2, b.Tail().Revision, func(r *record.Record) error { got = append(got, *r); return nil })
		if err != nil || !reflect.DeepEqual(got, recs) {
			t.Errorf("change %d: %v\ngot  %+v\nwant %+v", i, err, got, recs)
		}
	}
}
