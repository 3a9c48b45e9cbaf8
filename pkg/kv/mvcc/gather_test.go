package mvcc

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/record"
)

// randomSnapshot generates n revisions over a few keys, and returns the state at purged followed by all later records.
func randomSnapshot(rng *rand.Rand, n, purged record.Revision) []record.Record {
	var recs []record.Record
	newest := map[string]record.Record{}
	for rev := record.Revision(1); rev <= n; rev++ {
		key := fmt.Sprintf("k%d", rng.IntN(6))
		switch rng.IntN(8) {
		case 0:
			key = record.EpochStartKey
		case 1:
			key = "" // use a unique key
		}
		if key == "" {
			key = fmt.Sprintf("once%d", rev)
		}
		was, lives := newest[key]
		r := rec(1, rev, key, fmt.Sprint(rev))
		if lives {
			r.Created, r.CreateRevision, r.Version, r.PrevRevision = false, was.CreateRevision, was.Version+1, was.Revision
		}
		if lives && key != record.EpochStartKey && rng.IntN(3) == 0 {
			r = gone(1, rev, was.Revision, key)
			delete(newest, key)
		} else {
			newest[key] = r
		}
		recs = append(recs, r)
		if rev == purged {
			kept := recs[:0]
			for _, r := range recs {
				if newest[string(r.Key)].Revision == r.Revision {
					kept = append(kept, r)
				}
			}
			recs = kept
		}
	}
	return recs
}

// contents returns the keys at the end of the history, with all their fields.
func contents(t *testing.T, s *Store) (all []string) {
	t.Helper()
	w, err := s.NewWorking(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, kv := range stateOf(t, s, w.Snapshot()) {
		all = append(all, kv.String())
	}
	return append(all, fmt.Sprint(w.Revision()))
}

// The state that a load builds equals the state read from the file after a restart, whether or not the values fit in
// memory.
func TestGatheredState(t *testing.T) {
	for seed := range testutil.Effort(uint64(60)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		n := record.Revision(2 + rng.IntN(60))
		purged := record.Revision(rng.Int64N(int64(n)))
		o := options(t.TempDir())
		o.ValueCache = []int64{0, fewValues}[seed%2]
		s := open(t, o)
		recs := randomSnapshot(rng, n, purged)
		if err := loadAll(t, s, recs, record.Pos{Epoch: 1, Revision: n}, purged); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if s.prepared.Load() == nil {
			t.Fatal("nothing was gathered")
		}
		got := contents(t, s)
		s.prepared.Store(nil)
		if want := contents(t, s); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("seed %d: %v\nthe file has %v", seed, got, want)
		}
	}
}

// The state that a load builds is discarded when any of its records is removed, or another state is published.
func TestGatheredStateIsOver(t *testing.T) {
	s := openDir(t, t.TempDir())
	if err := loadAll(t, s, aSnapshot(), aSnapshotEnd, 9); err != nil {
		t.Fatal(err)
	}
	if err := s.TruncateAfter(t.Context(), 11); err != nil {
		t.Fatal(err)
	}
	if err := s.AppendLogged(t.Context(), []record.Record{rec(4, 12, "f", "12")}); err != nil {
		t.Fatal(err)
	}
	w, err := s.NewWorking(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if got := keysOf(t, s, w.Snapshot()); got != "b=4 d=10 f=12 " {
		t.Fatal(got)
	}
	if err := s.Publish(w.Snapshot()); err != nil {
		t.Fatal(err)
	}
	if s.prepared.Load() != nil {
		t.Fatal("kept for nobody")
	}
}
