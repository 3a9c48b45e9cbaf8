package record

import (
	"math"
	"sort"
	"testing"
	"time"
)

func TestRevisionKeyOrder(t *testing.T) {
	revs := []Revision{0, 1, 9, 10, 99, 1 << 20, 1<<40 + 1, math.MaxInt64}
	var keys []string
	for _, r := range revs {
		k := r.Key()
		got, err := ParseRevisionKey(k)
		if err != nil || got != r || len(k) != 19 {
			t.Errorf("%d: key %q, back %d, %v", r, k, got, err)
		}
		keys = append(keys, k)
	}
	if !sort.StringsAreSorted(keys) {
		t.Errorf("%v: not in the order of the numbers", keys)
	}
}

func TestParseRevisionKeyRefuses(t *testing.T) {
	for _, s := range []string{"", "1", "000000000000000000", "00000000000000000001", "-000000000000000001", "+000000000000000001", "000000000000000000x", "9999999999999999999"} {
		if r, err := ParseRevisionKey(s); err == nil {
			t.Errorf("%q was taken as %d", s, r)
		}
	}
}

func FuzzParseRevisionKey(f *testing.F) {
	f.Add("0000000000000000001")
	f.Fuzz(func(t *testing.T, s string) {
		if r, err := ParseRevisionKey(s); err == nil && r.Key() != s {
			t.Fatalf("%q parsed as %d, whose key is %q", s, r, r.Key())
		}
	})
}

func TestPlaces(t *testing.T) {
	var ps []Place // in the order of the history
	for rev := range Revision(4) {
		for s := range int32(4) {
			ps = append(ps, Place{rev, s})
		}
	}
	for i, p := range ps {
		for j, q := range ps {
			if got := p.Less(q); got != (i < j) {
				t.Errorf("%v before %v: %t", p, q, got)
			}
			next := p.Revision == q.Revision && p.Sub == q.Sub+1 && q.Revision > 0 || p.Revision == q.Revision+1 && p.Sub == 0
			if got := p.Follows(q); got != next {
				t.Errorf("%v right after %v: %t", p, q, got)
			}
		}
	}
}

func TestPosOrder(t *testing.T) {
	// In ascending order: the epoch first, then the revision.
	ps := []Pos{{0, 0}, {0, 9}, {1, 1}, {1, 5}, {2, 3}, {3, 0}}
	for i := range ps {
		for j := range ps {
			if ps[i].Less(ps[j]) != (i < j) {
				t.Errorf("%v < %v is %v", ps[i], ps[j], ps[i].Less(ps[j]))
			}
		}
	}
}

func TestIsReserved(t *testing.T) {
	for key, want := range map[string]bool{
		"_netsy": true, "_netsy/": true, EpochStartKey: true,
		"": false, "_nets": false, "_netsyx": false, "a_netsy": false, "_netsy0": false, "/registry/_netsy": false,
	} {
		if IsReserved([]byte(key)) != want {
			t.Errorf("%q: %v", key, !want)
		}
	}
}

func TestEpochStart(t *testing.T) {
	now := time.Unix(5, 0)
	first := EpochStart(1, 1, "a", KeyState{}, now)
	if !first.Created || first.CreateRevision != 1 || first.PrevRevision != 0 || first.Version != 1 || !first.Internal() {
		t.Errorf("%+v", first)
	}
	next := EpochStart(9, 4, "b", KeyState{CreateRevision: 1, ModRevision: 3, Version: 2}, now)
	if next.Created || next.CreateRevision != 1 || next.PrevRevision != 3 || next.Version != 3 || next.Pos() != (Pos{4, 9}) {
		t.Errorf("%+v", next)
	}
}

// Skipped records create, update and finally delete a single internal key.
func TestSkipped(t *testing.T) {
	start := EpochStart(7, 3, "n1", KeyState{}, time.Unix(1, 0))
	for _, until := range []Revision{0, 6, 7} {
		if got := Skipped(start, until); len(got) != 0 {
			t.Errorf("up to %d: %+v", until, got)
		}
	}
	recs := Skipped(start, 10)
	if len(recs) != 3 {
		t.Fatalf("%+v", recs)
	}
	for i, r := range recs {
		last := i == len(recs)-1
		if !r.Internal() || r.Pos() != (Pos{3, Revision(8 + i)}) || r.CreateRevision != 8 || r.Created != (i == 0) || r.Deleted != last ||
			!last && r.Version != int64(i+1) || last && r.Version != 0 || i > 0 && r.PrevRevision != r.Revision-1 || i == 0 && r.PrevRevision != 0 {
			t.Errorf("%d: %+v", i, r)
		}
	}
}
