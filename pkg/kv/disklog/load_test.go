package disklog

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// rec returns a record like those in a snapshot.
func rec(e record.Epoch, rev record.Revision, key, value string) record.Record {
	return record.Record{Revision: rev, Epoch: e, Key: []byte(key), Value: []byte(value), Created: true, CreateRevision: rev, Version: 1, CreatedAt: testNow, LeaderID: "n2"}
}

func gone(e record.Epoch, rev, prev record.Revision, key string) record.Record {
	return record.Record{Revision: rev, Epoch: e, Key: []byte(key), Deleted: true, CreateRevision: 1, PrevRevision: prev, CreatedAt: testNow, LeaderID: "n2"}
}

// aSnapshot returns a snapshot of revision 12, purged up to 9. Key a was deleted at or below 9, and key b was created
// at 4.
func aSnapshot() []record.Record {
	return []record.Record{
		rec(1, 4, "b", "4"), rec(2, 7, record.EpochStartKey, ""), rec(2, 9, "c", "9"),
		rec(2, 10, "d", "10"), gone(3, 11, 9, "c"), rec(3, 12, "e", "12"),
	}
}

var aSnapshotEnd = record.Pos{Epoch: 3, Revision: 12}

func loadAll(t testing.TB, s *Log, recs []record.Record, last record.Pos, purged record.Revision) error {
	t.Helper()
	l, err := s.BeginLoad(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := l.Abort(); err != nil {
			t.Error(err)
		}
	}()
	for len(recs) > 0 { // in two parts
		n := (len(recs) + 1) / 2
		if err := addLent(t, l, recs[:n]); err != nil {
			return err
		}
		recs = recs[n:]
	}
	return l.Commit(t.Context(), last, purged, isState(purged))
}

// addLent adds copies of recs and then overwrites them, as the reader of a snapshot does.
func addLent(t testing.TB, l *Load, recs []record.Record) error {
	lent := slices.Clone(recs)
	for i, r := range recs {
		lent[i].Key, lent[i].Value = slices.Clone(r.Key), slices.Clone(r.Value)
	}
	err := l.Add(t.Context(), lent)
	for _, r := range lent {
		clear(r.Key)
		clear(r.Value)
	}
	return err
}

// places returns the candidate records for the exhaustive test: three revisions with three subs each, in epochs 0 to 2.
func places() (all []record.Record) {
	for e := record.Epoch(0); e <= 2; e++ {
		for rev := record.Revision(1); rev <= 3; rev++ {
			for sub := range int32(3) {
				all = append(all, record.Record{Epoch: e, Revision: rev, Sub: sub})
			}
		}
	}
	return all
}

// TestLoadOrder checks all sequences of up to three records, with every last position and purged revision, against an
// independent statement of the rule.
func TestLoadOrder(t *testing.T) {
	all := places()
	judged, accepted := 0, 0
	var try func(seq []record.Record)
	try = func(seq []record.Record) {
		var o loadOrder
		for i := range seq {
			before := o
			err := o.add(&seq[i])
			if want := i == 0 || inOrder(&seq[i-1], &seq[i]); (err == nil) != want {
				t.Fatalf("%v: record %d: %v", seq, i, err)
			}
			if err != nil {
				if o != before || !errors.As(err, new(*OrderError)) {
					t.Fatalf("%v: %v, %+v became %+v", seq, err, before, o)
				}
				return
			}
		}
		for purged := record.Revision(-1); purged <= 4; purged++ {
			for e := range record.Epoch(3) {
				for rev := range record.Revision(5) {
					last := record.Pos{Epoch: e, Revision: rev}
					err := o.end(last, purged)
					if (err == nil) != complete(seq, last, purged) {
						t.Fatalf("%v, last %v, purged %d: %v", seq, last, purged, err)
					}
					if judged++; err == nil {
						accepted++
					}
				}
			}
		}
		if len(seq) == 3 {
			return
		}
		for _, r := range all {
			try(append(seq[:len(seq):len(seq)], r))
		}
	}
	try(nil)
	if judged < 10000 || accepted < 300 {
		t.Fatalf("%d judged, %d accepted", judged, accepted)
	}
}

func inOrder(a, b *record.Record) bool {
	if a.Revision == b.Revision {
		return a.Epoch == b.Epoch && a.Sub < b.Sub
	}
	return a.Revision < b.Revision && a.Epoch <= b.Epoch
}

// complete reports whether the records end at last, and have every revision and sub above purged.
func complete(seq []record.Record, last record.Pos, purged record.Revision) bool {
	if len(seq) == 0 || seq[len(seq)-1].Pos() != last || purged < 0 || purged >= last.Revision {
		return false
	}
	for rev := purged + 1; rev <= last.Revision; rev++ {
		var subs []int32
		for i := range seq {
			if seq[i].Revision == rev {
				subs = append(subs, seq[i].Sub)
			}
		}
		if len(subs) == 0 {
			return false
		}
		for i, sub := range subs {
			if sub != int32(i) {
				return false
			}
		}
	}
	return true
}

// A load keeps the promises and never lowers the compaction revision.
func TestLoadedState(t *testing.T) {
	last := record.Pos{Epoch: 4, Revision: 20}
	for _, c := range []struct{ compact, purged, want record.Revision }{
		{0, 0, 0}, {0, 9, 10}, {5, 9, 10}, {10, 9, 10}, {15, 9, 15}, {7, 0, 7},
	} {
		before := durable{promised: 6, served: 5, tail: record.Pos{Epoch: 3, Revision: 40}, compact: c.compact, purged: 3,
			logged: loggedPos{first: 30, pos: record.Pos{Epoch: 3, Revision: 35}}}
		want := durable{promised: 6, served: 5, tail: last, compact: c.want, purged: c.purged, logged: loggedPos{first: 20, pos: last}}
		if got := loaded(before, last, c.purged); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
}

// A load keeps all promises, including those made while it runs.
func TestLoadLeavesPromises(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	if _, err := s.Serve(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	incarnation, starts := s.Incarnation(), s.StartCount()
	if err := s.AppendLogged(t.Context(), term(1, 1, 2)); err != nil {
		t.Fatal(err)
	}
	l, err := s.BeginLoad(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	recs := aSnapshot()
	if err := l.Add(t.Context(), recs[:3]); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Promise(t.Context(), 7); err != nil {
		t.Fatal(err)
	}
	if err := l.Add(t.Context(), recs[3:]); err != nil {
		t.Fatal(err)
	}
	if s.Tail().Revision != 2 || len(revisions(t, s)) != 2 {
		t.Fatal("staged records are visible")
	}
	if err := l.Commit(t.Context(), aSnapshotEnd, 9, isState(9)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		want := ElectionState{Promised: 7, Served: 3, Tail: aSnapshotEnd}
		if got := s.ElectionState(); got != want || s.Incarnation() != incarnation || s.StartCount() != starts {
			t.Fatalf("%+v, start %d", got, s.StartCount())
		}
		if got := len(revisions(t, s)); got != 6 || s.Purged() != 9 || s.CompactRevision() != 10 {
			t.Fatal(got, s.Purged(), s.CompactRevision())
		}
		s, starts = reopen(t, s, dir), starts+1
	}
}

// A load changes nothing if its records are not a valid snapshot, or if it would lose data.
func TestLoadRefused(t *testing.T) {
	recs := aSnapshot()
	without := func(i int) []record.Record { return slices.Delete(slices.Clone(recs), i, i+1) }
	with := func(i int, r record.Record) []record.Record { return slices.Insert(slices.Clone(recs), i, r) }
	b := begin(t)
	b.put(t, "a", "1")
	before := *b.db.state.Load()
	empty := openDir(t, t.TempDir())
	nothing := *empty.db.state.Load()
	for name, c := range map[string]struct {
		recs   []record.Record
		last   record.Pos
		purged record.Revision
		as     any
	}{
		"nothing":               {nil, aSnapshotEnd, 9, new(*LoadError)},
		"revisions go back":     {with(3, rec(2, 8, "h", "")), aSnapshotEnd, 9, new(*OrderError)},
		"twice the same":        {with(3, recs[2]), aSnapshotEnd, 9, new(*OrderError)},
		"epochs go back":        {with(3, rec(1, 10, "h", "")), aSnapshotEnd, 9, new(*OrderError)},
		"epochs to none":        {with(3, rec(0, 10, "h", "")), aSnapshotEnd, 9, new(*OrderError)},
		"two epochs":            {append(slices.Clone(recs), record.Record{Revision: 12, Sub: 1, Epoch: 4, Key: []byte("h")}), aSnapshotEnd, 9, new(*OrderError)},
		"ends before last":      {recs[:5], aSnapshotEnd, 9, new(*OrderError)},
		"ends after last":       {recs, recs[4].Pos(), 9, new(*OrderError)},
		"ends in another epoch": {recs, record.Pos{Epoch: 2, Revision: 12}, 9, new(*OrderError)},
		"a hole":                {without(4), aSnapshotEnd, 9, new(*LoadError)},
		"a hole at purged+1":    {without(3), aSnapshotEnd, 9, new(*LoadError)},
		"purged is too low":     {recs, aSnapshotEnd, 8 - 1, new(*LoadError)},
		"all purged":            {recs, aSnapshotEnd, 12, new(*LoadError)},
		"purged below nothing":  {recs, aSnapshotEnd, -1, new(*LoadError)},
		"a key twice":           {with(2, rec(2, 8, "b", "8")), aSnapshotEnd, 9, new(*LoadError)},
		"a tombstone at purged": {recs, aSnapshotEnd, 11, new(*LoadError)},
		"a tombstone below":     {with(2, gone(2, 8, 1, "h")), aSnapshotEnd, 9, new(*LoadError)},
	} {
		if err := loadAll(t, b.Log, c.recs, c.last, c.purged); !errors.As(err, c.as) {
			t.Errorf("%s: %v", name, err)
		}
		unchanged(t, b.Log, before)
		if err := loadAll(t, empty, c.recs, c.last, c.purged); !errors.As(err, c.as) {
			t.Errorf("%s, into an empty store: %v", name, err)
		}
		unchanged(t, empty, nothing)
	}
	if got := revisions(t, b.Log); len(got) != 2 {
		t.Fatal(got)
	}
	if err := loadAll(t, b.Log, recs, aSnapshotEnd, 9); err != nil {
		t.Fatal(err)
	}
}

// A load never removes published or compacted revisions, even if they are published after it began.
func TestLoadNeverTakesAway(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	if err := s.AppendLogged(t.Context(), term(1, 1, 20)); err != nil {
		t.Fatal(err)
	}
	l, err := s.BeginLoad(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Add(t.Context(), aSnapshot()); err != nil {
		t.Fatal(err)
	}
	publishAt(t, s, 13) // while loading
	var te *TruncateError
	if err := l.Commit(t.Context(), aSnapshotEnd, 9, isState(9)); !errors.As(err, &te) || te.What != "published" || te.Floor != 13 {
		t.Fatal(err)
	}
	if err := l.replace(aSnapshotEnd, 9); !errors.As(err, &te) {
		t.Fatalf("in the transaction: %v", err)
	}
	if err := s.Compact(t.Context(), 13); err != nil {
		t.Fatal(err)
	}
	if err := l.Abort(); err != nil {
		t.Fatal(err)
	}
	s = reopen(t, s, dir) // nothing is published now
	if err := loadAll(t, s, aSnapshot(), aSnapshotEnd, 9); !errors.As(err, &te) || te.What != "compaction" {
		t.Fatal(err)
	}
	if got := revisions(t, s); len(got) != 20 {
		t.Fatal(got)
	}
}

func TestLoadEnds(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	l, err := s.BeginLoad(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.BeginLoad(t.Context()); !errors.Is(err, ErrLoading) {
		t.Fatal(err)
	}
	if err := l.Add(t.Context(), aSnapshot()); err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := l.Commit(ended, aSnapshotEnd, 9, isState(9)); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if err := l.Abort(); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{l.Add(t.Context(), aSnapshot()), l.Commit(t.Context(), aSnapshotEnd, 9, isState(9))} {
		if !errors.Is(err, ErrClosed) {
			t.Error(err)
		}
	}
	if l, err = s.BeginLoad(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := l.Add(t.Context(), aSnapshot()); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if err := l.Commit(t.Context(), aSnapshotEnd, 9, isState(9)); !errors.Is(err, ErrClosed) {
		t.Fatal(err)
	}
	if err := l.Abort(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.BeginLoad(t.Context()); !errors.Is(err, ErrClosed) {
		t.Fatal(err)
	}
	s = openDir(t, dir)
	if s.Tail().Revision != 0 {
		t.Fatal("a load that never ended has taken effect")
	}
	if err := loadAll(t, s, aSnapshot(), aSnapshotEnd, 9); err != nil {
		t.Fatal(err)
	}
}

// BeginLoad discards the leftovers of a load that could not be aborted.
func TestBeginLoadDropsWhatIsLeft(t *testing.T) {
	s := openDir(t, t.TempDir())
	l, err := s.BeginLoad(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Add(t.Context(), aSnapshot()[:2]); err != nil {
		t.Fatal(err)
	}
	if err := l.release(); err != nil { // as Abort does on a full disk
		t.Fatal(err)
	}
	if err := loadAll(t, s, aSnapshot()[2:], aSnapshotEnd, 9); err != nil {
		t.Fatal(err)
	}
	if got := revisions(t, s); len(got) != 4 {
		t.Fatal(got)
	}
}

// Statements prepared before a load see the new tables, on every connection. A read that spans the load sees the old
// tables until it ends.
func TestStatementsSurviveALoad(t *testing.T) {
	b := begin(t)
	b.put(t, "a", testutil.Incompressible(block.Size)) // the value spans two blocks
	stmt, err := b.db.readDB.PrepareContext(t.Context(), "SELECT max(last) FROM key_blocks")
	if err != nil {
		t.Fatal(err)
	}
	defer stmt.Close()
	counts := func() (n, pos int64) {
		if err := stmt.QueryRowContext(t.Context()).Scan(&pos); err != nil {
			t.Fatal(err)
		}
		return int64(b.stored(t)), pos
	}
	if n, _ := counts(); n != 2 {
		t.Fatal(n)
	}
	reader, err := b.db.readDB.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Rollback()
	old, err := reader.Query("SELECT data FROM value_blocks ORDER BY id")
	if err != nil || !old.Next() {
		t.Fatal(err)
	}
	for round := range record.Revision(3) { // table and index names must stay unique across loads
		recs := aSnapshot()
		for i := range recs {
			recs[i].Revision += 20 * round
		}
		last := recs[len(recs)-1].Pos()
		if err := loadAll(t, b.Log, recs, last, 9+20*round); err != nil {
			t.Fatal(err)
		}
		if n, pos := counts(); n != 6 || kvbase.Pos(pos).Revision() != last.Revision {
			t.Fatal(n, pos)
		}
		more := []record.Record{rec(3, last.Revision+1, "m", "1")} // exercises the writer's statements
		if err := errors.Join(b.AppendLogged(t.Context(), more), b.db.fold()); err != nil {
			t.Fatal(err)
		}
		if n, _ := counts(); n != 7 {
			t.Fatal(n)
		}
	}
	if !old.Next() || old.Next() || old.Err() != nil {
		t.Fatal("the reader lost what it was reading", old.Err())
	}
	old.Close()
}

// Loaded records survive a round trip, including those from other programs: no epoch, several subs, unusual values.
func TestRecordsOfALoadComeBackWhole(t *testing.T) {
	var recs []record.Record
	for i := range 3*32 + 13 {
		r := rec(0, record.Revision(10+i), string(rune('a'+i%26))+string(rune('a'+i/26)), "v")
		r.Lease, r.DEK, r.CompactedAt = int64(-i), int64(i), testNow
		recs = append(recs, r)
	}
	recs[1].Revision, recs[1].Sub = 10, 3
	recs[2].Value, recs[2].LeaderID, recs[2].CreatedAt = nil, "", recs[2].ReplicatedAt
	last := recs[len(recs)-1].Pos()
	s := openDir(t, t.TempDir())
	if err := loadAll(t, s, recs, last, last.Revision-1); err != nil {
		t.Fatal(err)
	}
	i := 0
	err := s.Records(t.Context(), 1, kvbase.MaxRevision, func(r *record.Record) error {
		want := &recs[i]
		if string(r.Key) != string(want.Key) || string(r.Value) != string(want.Value) || r.Pos() != want.Pos() || r.Sub != want.Sub || r.Lease != want.Lease ||
			r.DEK != want.DEK || !r.CreatedAt.Equal(want.CreatedAt) || !r.CompactedAt.Equal(want.CompactedAt) || r.LeaderID != want.LeaderID || r.Created != want.Created {
			t.Errorf("%+v\nwant %+v", r, want)
		}
		i++
		return nil
	})
	if err != nil || i != len(recs) {
		t.Fatal(i, err)
	}
	testutil.Equal(t, "the keys", len(lastState(t, s).keys), len(recs))
}

// A load fails if the history changed after it began, because the decision to load was based on the old history.
func TestLoadIsForTheHistoryItBeganWith(t *testing.T) {
	b := begin(t)
	b.put(t, "a", "1")
	l, err := b.BeginLoad(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	recs := aSnapshot()
	if err := l.Add(t.Context(), recs); err != nil {
		t.Fatal(err)
	}
	b.put(t, "b", "2")
	before := *b.db.state.Load()
	if err := l.Commit(t.Context(), aSnapshotEnd, 9, isState(9)); !errors.Is(err, ErrStaleLoad) {
		t.Fatal(err)
	}
	if err := l.Abort(); err != nil {
		t.Fatal(err)
	}
	unchanged(t, b.Log, before)
}
