package disklog

import (
	"database/sql"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/schema"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// For every history of one key with up to six revisions, every target, and every way to reach it in two steps: removing
// the superseded records changes no read at or above the target, and leaves no obsolete record.
func TestSupersededKeepsEveryStateFromTheTargetOn(t *testing.T) {
	const n = 6
	for kinds := range 1 << n { // bit i: record i is a tombstone, if there is something to delete
		for present := range 1 << n { // bit i: revision i+1 has a record of the key
			var all []succession
			for i := range n {
				if present&(1<<i) == 0 {
					continue
				}
				r := succession{pos: kvbase.FirstOf(record.Revision(i + 1))}
				if k := len(all); k > 0 && !all[k-1].deleted {
					r.before, r.deleted = all[k-1].pos, kinds&(1<<i) != 0
				}
				all = append(all, r)
			}
			for target := range record.Revision(n + 1) {
				for half := range target + 1 {
					gone := append(superseded(span(all, 0, half)), superseded(span(all, half, target))...)
					checkPurge(t, all, target, gone)
				}
			}
		}
	}
}

// span returns the records of all in (after, to].
func span(all []succession, after, to record.Revision) (out []succession) {
	for _, r := range all {
		if rev := r.pos.Revision(); rev > after && rev <= to {
			out = append(out, r)
		}
	}
	return out
}

func checkPurge(t *testing.T, all []succession, target record.Revision, gone []kvbase.Pos) {
	t.Helper()
	var left []succession
	for _, v := range all {
		if !slices.Contains(gone, v.pos) {
			left = append(left, v)
		}
	}
	stateAt := func(vs []succession, rev record.Revision) (at kvbase.Pos) {
		for _, v := range vs {
			if v.pos.Revision() <= rev {
				at = v.pos
				if v.deleted {
					at = 0
				}
			}
		}
		return at
	}
	for rev := target; rev <= 7; rev++ {
		if got, want := stateAt(left, rev), stateAt(all, rev); got != want {
			t.Fatalf("%v without %v: state at %d is %d, want %d", all, gone, rev, got, want)
		}
	}
	for _, v := range left {
		if v.pos.Revision() <= target && (v.deleted || v.pos != stateAt(all, target)) {
			t.Fatalf("%v without %v: %v could go", all, gone, v)
		}
	}
	for i, p := range gone {
		if p.Revision() > target || slices.Contains(gone[:i], p) {
			t.Fatalf("%v: %v of %d up to %d", all, p, gone, target)
		}
	}
}

func TestPurgeTarget(t *testing.T) {
	for compact := range record.Revision(6) {
		for logged := range record.Revision(6) {
			got := purgeTarget(compact, logged)
			if got > logged || (compact > 0 && got >= compact) || got < 0 {
				t.Errorf("compact %d, logged %d: purge up to %d", compact, logged, got)
			}
			if compact > 0 && got != logged && got != compact-1 {
				t.Errorf("compact %d, logged %d: purge stops at %d", compact, logged, got)
			}
		}
	}
}

// Compacted records are purged only once they are in the object log.
func TestPurgeFollowsTheLog(t *testing.T) {
	b := begin(t)
	for _, v := range []string{"1", "2", "3", "4"} {
		b.put(t, "k", v)
	}
	if err := b.Compact(t.Context(), b.Tail().Revision); err != nil {
		t.Fatal(err)
	}
	if got := b.Purged(); got != 0 {
		t.Fatalf("purged up to %d, and nothing is in the object log", got)
	}
	for rev := b.Tail().Revision - 2; rev <= b.Tail().Revision; rev++ {
		pos, err := b.PosAt(t.Context(), rev)
		if err != nil {
			t.Fatal(err)
		}
		b.SetLogged(1, pos)
		want := min(rev, b.Tail().Revision-1)
		awaitPurger(t, func() bool { return b.Purged() >= want })
	}
}

// The purger retries any kind of failed step when the object log grows.
func TestPurgeTriesAgain(t *testing.T) {
	b := begin(t)
	b.put(t, "k", "1")
	b.tamper(t, "CREATE TABLE "+schema.DiscardPrefix+"1 (other PRIMARY KEY) WITHOUT ROWID") // the purger can't empty this table
	b.purger.wake()
	awaitPurger(t, b.purger.failed.Load)
	b.tamper(t, "DROP TABLE "+schema.DiscardPrefix+"1; CREATE TABLE "+schema.DiscardPrefix+"1 (pos)")
	b.SetLogged(1, b.Tail())
	awaitPurger(t, func() bool {
		var n int
		if err := b.db.readDB.QueryRowContext(t.Context(), "SELECT count(*) FROM sqlite_schema WHERE name GLOB '"+schema.DiscardPrefix+"*'").Scan(&n); err != nil {
			t.Fatal(err)
		}
		return n == 0
	})
	awaitPurger(t, func() bool { return !b.purger.failed.Load() })
}

// awaitPurger polls until done returns true.
func awaitPurger(t *testing.T, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("it never came to that")
		}
	}
}

// A record refers to a missing predecessor, as in a snapshot that another program reduced to its final state. The purge
// removes the actual predecessor, if there is one.
func TestPurgeOfABrokenChain(t *testing.T) {
	b := begin(t)
	r := b.put(t, "k", "1")
	r.Revision, r.Created, r.PrevRevision, r.Version = 3, false, 1, 2 // the correct PrevRevision would be 2
	b.commit(t, r)
	r.Revision, r.Key, r.PrevRevision = 4, []byte("l"), 3 // this key has no earlier record
	b.commit(t, r)
	b.put(t, "m", "1")
	b.SetLogged(1, b.Tail())
	if err := b.Compact(t.Context(), 5); err != nil {
		t.Fatal(err)
	}
	purgeAll(t, b.Log)
	got := revisions(t, b.Log)
	if len(got) != 4 || got[1].Revision != 3 || got[2].Revision != 4 || b.Purged() != 4 {
		t.Fatal(got, b.Purged())
	}
}

// In a large revision, each event has its previous value, and the purge keeps the live keys. A quarter of the keys are
// deleted, and a quarter refer to a missing predecessor.
func TestManyKeysInOneRevision(t *testing.T) {
	const n = 1000
	s := openDir(t, t.TempDir())
	key := func(i int) []byte { return fmt.Appendf(nil, "k%04d", i) }
	var recs []record.Record
	for i := range n {
		recs = append(recs, record.Record{Revision: 1, Sub: int32(i), Epoch: 1, Key: key(i), Value: key(i), Created: true, CreateRevision: 1, Version: 1})
	}
	for i := range n {
		r := record.Record{Revision: 3, Sub: int32(i), Epoch: 1, Key: key(i), Deleted: i%4 == 0, CreateRevision: 1, PrevRevision: 1, Version: 2}
		if i%4 == 1 {
			r.PrevRevision = 2
		}
		recs = append(recs, r)
	}
	between := record.Record{Revision: 2, Epoch: 1, Key: []byte("x"), Created: true, CreateRevision: 2, Version: 1}
	last := record.Record{Revision: 4, Epoch: 1, Key: []byte("y"), Created: true, CreateRevision: 4, Version: 1}
	recs = append(slices.Insert(recs, n, between), last)
	if err := s.AppendLogged(t.Context(), recs); err != nil {
		t.Fatal(err)
	}
	publishAt(t, s, 4)
	var events []*mvccpb.Event
	err := s.Events(t.Context(), 3, 3, []byte("k"), []byte("l"), func(_ record.Revision, evs []*mvccpb.Event) error {
		events = append(events, evs...)
		return nil
	})
	if err != nil || len(events) != n {
		t.Fatal(len(events), err)
	}
	for i, ev := range events {
		if string(ev.Kv.Key) != string(key(i)) || i%4 != 1 && (ev.PrevKv == nil || string(ev.PrevKv.Value) != string(key(i))) {
			t.Fatalf("event %d: %v", i, ev)
		}
	}
	s.SetLogged(1, s.Tail())
	if err := s.Compact(t.Context(), 4); err != nil {
		t.Fatal(err)
	}
	purgeAll(t, s)
	if left := revisions(t, s); len(left) != n*3/4+2 || left[0].Revision != 2 {
		t.Fatalf("%d records are left, from %v on", len(left), left[0])
	}
}

// The tables that loads discard are removed in steps, and nothing else is removed.
func TestDiscardedRecordsGo(t *testing.T) {
	b := begin(t)
	for range 3 {
		var recs []record.Record
		for range discardRows - 1 {
			recs = append(recs, b.w.put("k", testutil.Incompressible(block.Size)))
		}
		b.commit(t, recs...)
	}
	recs := aSnapshot()
	for i := range recs {
		recs[i].Revision += 2000
	}
	if err := loadAll(t, b.Log, recs, recs[5].Pos(), 2009); err != nil {
		t.Fatal(err)
	}
	for more := true; more; {
		var err error
		if more, err = b.purger.discardStep(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	var tables, indexes int
	if err := b.db.readDB.QueryRow("SELECT count(*) FILTER (WHERE type = 'table'), count(*) FILTER (WHERE type = 'index') FROM sqlite_schema").
		Scan(&tables, &indexes); err != nil || tables != 4 || indexes != 2 {
		t.Fatal(tables, indexes, err)
	}
	if got := revisions(t, b.Log); len(got) != 6 {
		t.Fatal(got)
	}
	b.onWriter(t, func(c *sql.Conn) error { return quickCheck(t.Context(), c) })
}

func TestWorthVacuum(t *testing.T) {
	for _, c := range []struct {
		total, inUse int64
		want         bool
	}{
		{0, 0, false}, {keepFree, 0, false}, {keepFree + 1, 0, true}, {1600 << 20, 800 << 20, false}, {1600 << 20, 799 << 20, true},
	} {
		if got := worthVacuum(fileSize{total: c.total, inUse: c.inUse}, 0); got != c.want {
			t.Errorf("%d of %d in use: %v", c.inUse, c.total, got)
		}
	}
	size := fileSize{total: 1600 << 20, inUse: 1500 << 20}
	if worthVacuum(size, 700<<20) || !worthVacuum(size, 701<<20) {
		t.Error("dead values don't count as free pages do")
	}
	if size.disk = (disk{size: 2 << 30, free: 300 << 20}); !worthVacuum(size, 0) {
		t.Error("a disk that is filling up doesn't get its space back")
	}
}

// After a large purge the file shrinks, and the remaining data is intact.
func TestPurgeGivesSpaceBack(t *testing.T) {
	testutil.RealTime(t)
	b := begin(t)
	value := testutil.Incompressible(64 << 10)
	for range 20 {
		var recs []record.Record
		for range 32 {
			recs = append(recs, b.w.put("k", value))
		}
		b.commit(t, recs...)
	}
	full := sizeNow(t, b.Log)
	b.SetLogged(1, b.Tail())
	if err := b.Compact(t.Context(), b.Tail().Revision); err != nil {
		t.Fatal(err)
	}
	b.purger.wake()
	awaitPurger(t, func() bool {
		size := *b.db.size.Load()
		return size.inUse < 1<<20 && !worthVacuum(size, 0)
	})
	total, inUse := b.Size()
	if full < 40<<20 || total > keepFree+inUse+vacuumPages*4096 || inUse > 1<<20 {
		t.Fatalf("%d bytes before, %d after, %d in use", full, total, inUse)
	}
	b.Shrink()
	for began := time.Now(); total > inUse && time.Since(began) < time.Minute; total, inUse = b.Size() {
		time.Sleep(time.Millisecond)
	}
	if total > inUse || total > 1<<20 {
		t.Fatalf("%d bytes after all was to go, %d in use", total, inUse)
	}
	b.onWriter(t, func(c *sql.Conn) error { return quickCheck(t.Context(), c) })
	b.put(t, "k", "small")
}

// The space of a replaced history is eventually freed, but no vacuum runs during a load.
func TestLoadGivesSpaceBack(t *testing.T) {
	s := openDir(t, t.TempDir())
	value := []byte(testutil.Incompressible(64 << 10))
	for rev := record.Revision(1); rev <= 640; rev += 32 {
		var recs []record.Record
		for i := range record.Revision(32) {
			recs = append(recs, record.Record{Revision: rev + i, Epoch: 1, Key: []byte("k"), Value: value, Version: 1})
		}
		if err := s.AppendLogged(t.Context(), recs); err != nil {
			t.Fatal(err)
		}
	}
	full := sizeNow(t, s)
	recs := aSnapshot()
	if err := loadAll(t, s, recs, aSnapshotEnd, 9); err != nil {
		t.Fatal(err)
	}
	l, err := s.BeginLoad(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for more := true; more; {
		if more, err = s.purger.step(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if more, err := s.purger.vacuumStep(); more || err != nil {
		t.Fatal("vacuumed during a load", err)
	}
	if err := l.Abort(); err != nil {
		t.Fatal(err)
	}
	for more := true; more; {
		if more, err = s.purger.step(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if total, inUse := s.Size(); full < 40<<20 || total > keepFree+inUse+vacuumPages*4096 || inUse > 1<<20 {
		t.Fatalf("%d bytes before, %d after, %d in use", full, total, inUse)
	}
	if got := revisions(t, s); len(got) != len(recs) {
		t.Fatal(got)
	}
}

// sizeNow returns a freshly measured Size. During appends the store measures it only periodically.
func sizeNow(t testing.TB, s *Log) int64 {
	t.Helper()
	if err := s.CheckDisk(t.Context()); err != nil {
		t.Fatal(err)
	}
	total, _ := s.Size()
	return total
}

// A revision with many deletes is purged in several transactions. If the process exits between any two, the next
// process sees the same state and finishes the purge.
func TestPurgeOfManyAtOnce(t *testing.T) {
	const keys = 3 * purgeBlocks // one block per key, so more than three steps
	for parts := range 3 {
		dir := t.TempDir()
		b := beginWith(t, options(dir))
		b.put(t, "other", "1")
		b.put(t, "other", "2")
		var puts []record.Record
		for i := range keys {
			puts = append(puts, b.w.put(fmt.Sprintf("k%04d%s", i, strings.Repeat("k", block.Size/2)), "v"))
		}
		b.commit(t, puts...)
		b.deleteRange(t, "k", "l")
		deleted := b.w.Revision()
		b.put(t, "k0001", "again")
		if err := b.Compact(t.Context(), b.w.Revision()); err != nil {
			t.Fatal(err)
		}
		b.db.cancel() // stop the background purger
		b.purger.done.Wait()
		b.SetLogged(1, b.Tail())
		step := func() {
			if more, err := b.purger.purgeStep(t.Context()); err != nil || !more {
				t.Fatal(more, err)
			}
		}
		for range parts {
			step()
		}
		if b.Purged() >= deleted {
			t.Fatalf("%d keys went in fewer than %d parts", keys, parts+1)
		}
		want := map[string]string{"other": "2", "k0001": "again"}
		s := reopen(t, b.Log, dir)
		if got := contents(t, s); !reflect.DeepEqual(got, want) {
			t.Fatalf("after %d parts: %v, want %v", parts, got, want)
		}
		s.SetLogged(1, s.Tail())
		purgeAll(t, s)
		if left := revisions(t, s); s.Purged() != deleted || len(left) != 3 { // the epoch's start and the two keys
			t.Errorf("purged up to %d of %d, %d records are left", s.Purged(), deleted, len(left))
		}
	}
}

// HistorySize grows immediately with each append, shrinks after a completed purge, and is 0 while a load's leftovers
// are in the file.
func TestHistorySize(t *testing.T) {
	const values, size = 20, 100 << 10
	s := openDir(t, t.TempDir())
	var recs []record.Record
	for rev := record.Revision(1); rev <= values; rev++ {
		r := rec(1, rev, "k", testutil.Incompressible(size))
		if rev > 1 {
			r.PrevRevision, r.CreateRevision, r.Version, r.Created = rev-1, 1, int64(rev), false
		}
		recs = append(recs, r)
	}
	before := s.HistorySize()
	if before == 0 {
		t.Fatal("an empty store has no size")
	}
	for _, r := range recs {
		if err := s.Append(t.Context(), []record.Record{r}); err != nil {
			t.Fatal(err)
		}
		if now := s.HistorySize(); now < before+size {
			t.Fatalf("%d bytes after a value of %d, %d before", now, size, before)
		} else {
			before = now
		}
	}
	publishAt(t, s, values)
	if err := s.Compact(t.Context(), values); err != nil {
		t.Fatal(err)
	}
	s.SetLogged(1, record.Pos{Epoch: 1, Revision: values})
	if err := s.AwaitPurged(t.Context()); err != nil {
		t.Fatal(err)
	}
	if now := s.HistorySize(); now > 4*size || s.Purged() != values-1 {
		t.Fatalf("%d bytes after the purge to %d", now, s.Purged())
	}

	l, err := s.BeginLoad(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if now := s.HistorySize(); now != 0 {
		t.Errorf("%d bytes during a load", now)
	}
	if err := l.Abort(); err != nil {
		t.Fatal(err)
	}
	if err := s.purger.rested.Await(t.Context(), nil, func() bool { return s.HistorySize() > 0 }); err != nil {
		t.Fatal(err)
	}
}
