package disklog

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// setAsideRevisions returns the revisions in all files that s has set aside.
func setAsideRevisions(t *testing.T, s *Log) (revs []record.Revision) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(s.db.dir, SetAsideDir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		f, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		r, err := datafile.NewReader(f)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		for rec, err := r.Next(); err != io.EOF; rec, err = r.Next() {
			if err != nil {
				t.Fatal(err)
			}
			if !rec.Internal() && string(rec.Value) != "v" {
				t.Errorf("revision %d has the value %q", rec.Revision, rec.Value)
			}
			revs = append(revs, rec.Revision)
		}
	}
	return revs
}

// removals lists every way to remove records from a store with revisions 1 to 6 of epoch 1. Each keeps revisions up to
// 4.
var removals = map[string]func(*testing.T, *Log) error{
	"following a Primary": func(t *testing.T, s *Log) error {
		return s.Follow(t.Context(), 2, record.Pos{Epoch: 1, Revision: 4})
	},
	"catching up with the log": func(t *testing.T, s *Log) error { return s.TruncateAfter(t.Context(), 4) },
	"loading a snapshot":       func(t *testing.T, s *Log) error { return loadAll(t, s, aSnapshot(), aSnapshotEnd, 9) },
}

func TestRemovedRecordsAreSetAside(t *testing.T) {
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			s := copyOf(t, term(1, 1, 6))
			if err := remove(t, s); err != nil {
				t.Fatal(err)
			}
			if got, want := setAsideRevisions(t, s), []record.Revision{5, 6}; !slices.Equal(got, want) {
				t.Errorf("set aside %v, want %v", got, want)
			}
		})
	}
}

func TestNothingIsSetAsideFromACopyThatIsOnlyBehind(t *testing.T) {
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			s := copyOf(t, term(1, 1, 4))
			if err := remove(t, s); err != nil {
				t.Fatal(err)
			}
			if got := setAsideRevisions(t, s); got != nil {
				t.Errorf("set aside %v", got)
			}
		})
	}
}

func TestRecordsStayIfTheyCannotBeSetAside(t *testing.T) {
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			s := copyOf(t, term(1, 1, 6))
			if err := os.WriteFile(filepath.Join(s.db.dir, SetAsideDir), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			before := *s.db.state.Load()
			if err := remove(t, s); !errors.Is(err, ErrDisk) {
				t.Errorf("got %v, want ErrDisk", err)
			}
			unchanged(t, s, before)
			if got := revisions(t, s); len(got) != 6 {
				t.Errorf("stored: %v", got)
			}
		})
	}
}

func TestSetAsideKeepsEachLostEndOnce(t *testing.T) {
	s := copyOf(t, term(1, 1, 4))
	for _, end := range [][]record.Record{term(1, 1, 6)[4:], term(1, 1, 6)[4:], term(2, 5, 6)} {
		if err := errors.Join(s.AppendLogged(t.Context(), end), s.TruncateAfter(t.Context(), 4)); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := setAsideRevisions(t, s), []record.Revision{5, 6, 5, 6}; !slices.Equal(got, want) {
		t.Errorf("set aside %v, want %v", got, want)
	}
}

// TestLastShared takes all pairs of histories of up to four revisions in three epochs, and every set of records that
// compaction may have left of the other history.
func TestLastShared(t *testing.T) {
	histories := [][]record.Epoch{nil} // the epoch of each revision
	for i := 0; len(histories[i]) < 4; i++ {
		for e := slices.Max(append([]record.Epoch{1}, histories[i]...)); e <= 3; e++ {
			histories = append(histories, append(slices.Clone(histories[i]), e))
		}
	}
	for _, local := range histories {
		newest := func(rev record.Revision) (record.Pos, error) {
			if rev = min(rev, record.Revision(len(local))); rev == 0 {
				return record.Pos{}, nil
			}
			return record.Pos{Epoch: local[rev-1], Revision: rev}, nil
		}
		for _, other := range histories {
			common := 0
			for common < min(len(local), len(other)) && local[common] == other[common] {
				common++
			}
			if !possiblePair(local, other, common) {
				continue
			}
			for left := range 1 << len(other) {
				var order loadOrder
				var ends []record.Pos
				for i, e := range other {
					if r := (record.Record{Epoch: e, Revision: record.Revision(i + 1)}); left>>i&1 == 1 && order.add(&r) == nil {
						ends = withEpochEnd(ends, r.Pos())
					}
				}
				got, _ := lastShared(ends, newest)
				// Every epoch start is in the object log, so copies diverge within an epoch unless the bucket was
				// rolled back.
				exact := left == 1<<len(other)-1 && (common == len(local) || common > 0 && local[common] == local[common-1])
				if int(got) > common || exact && int(got) != common {
					t.Fatalf("local %v, other %v of which %b is left: %d, they share %d", local, other, left, got, common)
				}
			}
		}
	}
}

// possiblePair reports whether each epoch that both histories have begins in their common part.
func possiblePair(a, b []record.Epoch, common int) bool {
	return !slices.ContainsFunc(a, func(e record.Epoch) bool {
		return slices.Contains(b, e) && !slices.Contains(a[:common], e)
	})
}
