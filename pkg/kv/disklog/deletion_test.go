package disklog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// fewKeys is a low threshold for large deletions, which keeps tests fast.
const fewKeys = 3

// fill writes n keys at one revision.
func (b *begun) fill(t testing.TB, n int) {
	t.Helper()
	rev := b.w.Revision() + 1
	recs := make([]record.Record, n)
	for i := range recs {
		recs[i] = record.Record{
			Revision: rev, Sub: int32(i), Epoch: b.w.epoch, Key: fmt.Appendf(nil, "k%06d", i), Value: fmt.Appendf(nil, "v%d", i),
			Created: true, CreateRevision: rev, Version: 1, CreatedAt: testNow, LeaderID: "n1",
		}
	}
	b.commit(t, recs...)
}

func (b *begun) stored(t testing.TB) int {
	t.Helper()
	return len(b.positions(t, 1, kvbase.MaxRevision))
}

// A large deletion is stored as one record, but reads return its individual tombstones.
func TestLargeDeletion(t *testing.T) {
	n := rangedel.Large
	b := begin(t)
	b.fill(t, n)
	b.deleteAll(t)
	b.put(t, "k", "after")
	if stored := b.stored(t); stored != 1+n+1+1 {
		t.Fatalf("%d records are stored", stored)
	}
	i := 0
	err := b.Events(t.Context(), 3, 3, []byte("k"), []byte("l"), func(_ record.Revision, evs []*mvccpb.Event) error {
		for _, ev := range evs {
			if ev.Type != mvccpb.Event_DELETE || string(ev.Kv.Key) != fmt.Sprintf("k%06d", i) || string(ev.PrevKv.Value) != fmt.Sprintf("v%d", i) {
				t.Fatalf("event %d is %v", i, ev)
			}
			i++
		}
		return nil
	})
	if err != nil || i != n {
		t.Fatal(i, err)
	}
	for _, read := range []struct{ rev, want int64 }{{2, int64(n)}, {3, 0}, {4, 1}} {
		past, err := lastState(t, b.Log).undone(b.Log, record.Revision(read.rev))
		if err != nil || int64(len(past.keys)) != read.want {
			t.Errorf("%d keys at revision %d, want %d: %v", len(past.keys), read.rev, read.want, err)
		}
	}
	dir, want := b.Dir(), revisions(t, b.Log)
	b.Log = reopen(t, b.Log, dir)
	if got := revisions(t, b.Log); len(got) != 1+2*n+1 || !slices.Equal(got, want) {
		t.Fatalf("after a clean stop: %d records", len(got))
	}
}

// The purge removes a large deletion and the records that it deleted in steps. The state is readable after each step.
func TestPurgeOfALargeDeletion(t *testing.T) {
	n := rangedel.Large
	b := begin(t)
	b.fill(t, n)
	b.deleteAll(t)
	b.put(t, "k", "after")
	b.put(t, "k", "later")
	c, err := b.Copy(t.Context(), 0) // an open copy holds back the background purge
	if err != nil {
		t.Fatal(err)
	}
	b.SetLogged(1, b.Tail())
	if err := b.Compact(t.Context(), 5); err != nil {
		t.Fatal(err)
	}
	later, err := b.Copy(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer later.Close()
	var left []string
	for r, err := later.Next(t.Context()); !errors.Is(err, io.EOF); r, err = later.Next(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		left = append(left, fmt.Sprint(r.Place()))
	}
	if !slices.Equal(left, []string{"1/0", "4/0", "5/0"}) {
		t.Fatalf("a copy of what can be read has %v", left[:min(len(left), 10)])
	}
	b.db.cancel()
	b.purger.done.Wait()
	c.Close()
	steps := 0
	for more := true; more; steps++ {
		if more, err = b.purger.purgeStep(t.Context()); err != nil {
			t.Fatal(err)
		}
		if steps%5 > 0 && more {
			continue
		}
		state, err := stateAt(b.Log, 5)
		if err != nil || len(state.keys) != 1 {
			t.Fatalf("after step %d: %v", steps, err)
		}
	}
	if stored := b.stored(t); stored != 3 || steps < 2 {
		t.Errorf("after %d steps: %d records are stored", steps, stored)
	}
}

// Reading a damaged deletion returns an error.
func TestDamagedDeletion(t *testing.T) {
	b := begin(t)
	b.fill(t, rangedel.Large)
	b.deleteAll(t)
	b.SetLogged(1, b.Tail())
	b.tamper(t, "UPDATE value_blocks SET data = CAST(substr(data, 1, length(data) - 1) || 'x' AS BLOB) WHERE last >= 3 << 20")
	atRange := b.KeyReader().Undo(ctx, kvbase.Everything, 2, 3, false, func([]byte, *kvbase.Entry) {})
	_, atPurge := b.purger.planPurge(ctx, 2, 3)
	_, atState := stateAt(b.Log, 3)
	for name, err := range map[string]error{
		"records": b.Records(ctx, 1, 3, func(*record.Record) error { return nil }), "range": atRange, "purge": atPurge, "state": atState,
	} {
		if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "checksum") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

const deletionCrashEnv = "NETSY_MVCC_DELETION_CRASH_DIR"

// TestDeletionCrashChild is the child process of TestKilledWhileDeleting. It repeatedly writes keys, deletes them, and
// closes the store.
func TestDeletionCrashChild(t *testing.T) {
	dir := os.Getenv(deletionCrashEnv)
	if dir == "" {
		t.Skip("only run by TestKilledWhileDeleting")
	}
	o := options(dir)
	o.LargeDeletion = fewKeys
	for {
		s, err := Open(context.Background(), o)
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			if err := s.Append(context.Background(), madeAndDeleted(s.Tail().Revision+1)); err != nil {
				t.Fatal(err)
			}
			fmt.Printf("stored %d\n", s.Tail().Revision)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// madeAndDeleted returns a revision that creates 500 keys, and one that deletes them.
func madeAndDeleted(rev record.Revision) (recs []record.Record) {
	for i := range int32(500) {
		recs = append(recs, record.Record{Revision: rev, Sub: i, Epoch: 1, Key: fmt.Appendf(nil, "k%d", i), Created: true, CreateRevision: rev, Version: 1})
	}
	for i := range int32(500) {
		recs = append(recs, record.Record{Revision: rev + 1, Sub: i, Epoch: 1, Key: fmt.Appendf(nil, "k%d", i), Deleted: true, CreateRevision: rev, PrevRevision: rev})
	}
	return recs
}

// Every reported revision survives intact, whenever the process is killed.
func TestKilledWhileDeleting(t *testing.T) {
	testutil.RealTime(t)
	dir := t.TempDir()
	for round := range testutil.Effort(8) {
		stored, seen := record.Revision(0), 0
		killChild(t, "TestDeletionCrashChild", deletionCrashEnv, dir, func(line string) bool {
			if n, _ := fmt.Sscanf(line, "stored %d", &stored); n != 1 {
				return false
			}
			if seen++; seen != 3+round {
				return false
			}
			time.Sleep(time.Duration(rand.IntN(6000)) * time.Microsecond) // kill during the next write, or during Close
			return true
		})
		s := openDir(t, dir)
		tail := s.Tail().Revision
		state, err := stateAt(s, tail)
		if err != nil || tail < stored || tail%2 != 0 || len(state.keys) != 0 || stored == 0 {
			t.Fatalf("%d was stored, %d is there: %v", stored, tail, err)
		}
		if got := len(revisions(t, s)); got != int(tail)*500 {
			t.Fatalf("%d records of %d revisions", got, tail)
		}
		if round%2 == 0 { // simulate another crash
			s.db.closed.Store(true)
			s.db.cancel()
			s.purger.done.Wait()
			err = errors.Join(s.values.close(), s.db.close())
		} else {
			err = s.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// Watches of single keys share one read of a large deletion, and each gets its own tombstone.
func TestLargeDeletionIsDecodedOnce(t *testing.T) {
	n := rangedel.Large
	b := begin(t)
	b.fill(t, n)
	b.deleteAll(t)
	var first *indexedDeletion
	for i := 0; i < n; i += 97 {
		key := fmt.Appendf(nil, "k%06d", i)
		var got []string
		err := b.Events(t.Context(), 3, 3, key, nil, func(_ record.Revision, evs []*mvccpb.Event) error {
			for _, ev := range evs {
				got = append(got, fmt.Sprintf("%s %s %s", ev.Type, ev.Kv.Key, ev.PrevKv.Value))
			}
			return nil
		})
		if want := []string{fmt.Sprintf("DELETE %s v%d", key, i)}; err != nil || !slices.Equal(got, want) {
			t.Fatalf("the events of %s are %q with the error %v, want %q", key, got, err, want)
		}
		testutil.Equal(t, "the number of cached deletions", len(b.db.deletions.deletions), 1)
		first = cmp.Or(first, b.db.deletions.deletions[0])
		if b.db.deletions.deletions[0] != first {
			t.Fatalf("the deletion was decoded again for %s", key)
		}
	}
}

func TestWatchesOfDeletedKeysShareOneRead(t *testing.T) {
	b := begin(t)
	b.fill(t, rangedel.Large)
	b.deleteAll(t)
	cancelled, cancel := context.WithCancel(t.Context()) // it fails every read of the database
	cancel()
	read := func(ctx context.Context, key string) (got string, _ error) {
		err := b.BareEvents(ctx, 3, 3, []byte(key), nil, func(rev record.Revision, evs []*mvccpb.Event) error {
			got += fmt.Sprint(rev, evs)
			return nil
		})
		return got, err
	}
	noErrors(t, b.ChangedKeys(t.Context(), 3, 3, func(record.Revision, []byte) error { return nil }))
	_, err := read(cancelled, "k000007")
	testutil.ErrorIs(t, "a deletion that may not be the published one", err, context.Canceled)
	want, err := read(t.Context(), "k000007")
	noErrors(t, err)
	got, err := read(cancelled, "k000007")
	noErrors(t, err)
	testutil.Equal(t, "the event from the cache", got, want)
	got, err = read(t.Context(), "k000007a")
	noErrors(t, err)
	testutil.Equal(t, "the events of another key", got, "")

	b.put(t, "later", "write")
	noErrors(t, b.Compact(t.Context(), 4))
	_, err = read(t.Context(), "k000007")
	testutil.ErrorIs(t, "after a compaction", err, kvbase.ErrCompacted)
}

func TestEventBytes(t *testing.T) {
	b := begin(t)
	b.put(t, "a", "12345")
	b.put(t, "a", "123")
	b.fill(t, rangedel.Large)
	b.deleteAll(t)
	for rev := record.Revision(2); rev <= b.Tail().Revision; rev++ {
		for _, previous := range []bool{false, true} {
			want := 0
			err := b.events(t.Context(), rev, rev, kvbase.Everything, previous, func(_ record.Revision, evs []*mvccpb.Event) error {
				for _, ev := range evs {
					want += len(ev.Kv.Key) + len(ev.Kv.Value)
					if ev.PrevKv != nil {
						want += len(ev.PrevKv.Key) + len(ev.PrevKv.Value)
					}
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			got, err := b.EventBytes(t.Context(), rev, previous)
			if err != nil || got != want {
				t.Errorf("revision %d, with previous values %t: got %d bytes and the error %v, want %d bytes", rev, previous, got, err, want)
			}
		}
	}
}

// In small and large deletions alike, a tombstone takes little more space than the part of its key that differs from
// the previous key. A large deletion is also compressed.
func TestDeletedKeysAreStoredOnce(t *testing.T) {
	const length = 200
	b := begin(t)
	for _, c := range []struct{ keys, least, most int64 }{{int64(rangedel.Large) - 1, 1, 20}, {10_000, 0, 20}} {
		recs := make([]record.Record, c.keys)
		for i := range recs {
			recs[i] = record.Record{
				Revision: b.Tail().Revision + 1, Sub: int32(i), Epoch: 1, Key: fmt.Appendf(nil, "%0*d", length, i), Deleted: true,
				CreateRevision: 1, PrevRevision: 1, CreatedAt: testNow, LeaderID: "n1",
			}
		}
		before := sizeNow(t, b.Log)
		if err := b.appendFolded(recs); err != nil {
			t.Fatal(err)
		}
		if each := (sizeNow(t, b.Log) - before) / c.keys; each < c.least || each > c.most {
			t.Errorf("each of %d tombstones of keys of %d bytes takes %d", c.keys, length, each)
		}
	}
}
