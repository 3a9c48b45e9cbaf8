package disklog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/journal"
	"github.com/netsy-io/netsy/pkg/record"
)

// withoutFolder stops the store's background work, so that only transactions fold the journal.
func withoutFolder(s *Log) *Log {
	withoutPurger(s).db.folder.done.Wait()
	return s
}

func (s *Log) onlyInJournal() int { return len(s.db.unfolded.Load().Records) }

// journaled returns a store with a long history, whose last revisions are only in the journal. They include a lease, an
// epoch start and a large deletion.
func journaled(t *testing.T) *begun {
	b := wellUsed(t)
	withoutFolder(b.Log)
	b.keepsJournal, b.largeDeletion = true, 3
	b.term(t, 9)
	b.commit(t, b.w.grantLease(77))
	for i := range 6 {
		b.put(t, "j"+strconv.Itoa(i), testutil.Incompressible(300*i))
	}
	b.put(t, "last", "again")
	b.deleteRange(t, "j1", "j5")
	testutil.Equal(t, "the records in the journal", b.onlyInJournal(), 10)
	return b
}

func answers(t *testing.T, l *Log) map[string]any {
	t.Helper()
	s, err := publishAll(l)
	noErrors(t, err)
	all := map[string]any{}
	for name, ask := range questions {
		answer, err := ask(s)
		noErrors(t, err)
		all[name] = answer
	}
	return all
}

func TestReadsSeeTheJournalAndFoldNothing(t *testing.T) {
	b := journaled(t)
	got := answers(t, b.Log)
	testutil.Equal(t, "the records in the journal", b.onlyInJournal(), 10)
	noErrors(t, b.db.fold())
	testutil.Equal(t, "the records after a fold", b.onlyInJournal(), 0)
	for name, want := range answers(t, b.Log) {
		if !reflect.DeepEqual(got[name], want) {
			t.Errorf("the answer about %s differs", name)
		}
	}
}

func TestEveryReaderOfADirectorySeesTheJournal(t *testing.T) {
	b, dir := journaled(t), t.TempDir()
	imageOf(t, b.db.dir).writeTo(t, dir)
	peeked, err := Peek(ctx, dir)
	noErrors(t, err)
	testutil.Equal(t, "the tail for Peek", peeked.Tail, b.Tail().Revision)

	salvaged, err := Salvage(ctx, dir, t.TempDir())
	noErrors(t, err)
	testutil.Equal(t, "the tail for Salvage", salvaged.Tail(), b.Tail())
	testutil.Equal(t, "the damage", salvaged.Damage, "")
	noErrors(t, salvaged.Close())

	aside, err := SetAside(dir)
	noErrors(t, err)
	testutil.Equal(t, "the tail of the next store", openDir(t, dir).Tail(), record.Pos{})
	back := t.TempDir()
	for _, suffix := range []string{"", "-wal", journalSuffix} {
		noErrors(t, os.Rename(aside+suffix, filepath.Join(back, dbName+suffix)))
	}
	s := openDir(t, back)
	if !reflect.DeepEqual(allRecords(t, s), allRecords(t, b.Log)) {
		t.Error("the files that were set aside have other records")
	}
}

// afterAKill opens a copy of the files of a running store.
func afterAKill(t *testing.T, s *Log) *Log {
	t.Helper()
	again, err := imageOf(t, s.db.dir).open(t, t.TempDir())
	noErrors(t, err)
	t.Cleanup(func() { noErrors(t, again.Close()) })
	return again
}

func TestEachAppendSavesTheLoggedPosition(t *testing.T) {
	s := withoutFolder(copyOf(t, term(1, 1, 3)))
	s.SetLogged(2, s.Tail())
	noErrors(t, s.Append(ctx, next(s, 1)))
	testutil.Equal(t, "the records in the journal", s.onlyInJournal(), 1)
	testutil.Equal(t, "the position after a kill", *afterAKill(t, s).db.logged.Load(), *s.db.logged.Load())

	dir := t.TempDir()
	imageOf(t, s.db.dir).writeTo(t, dir)
	peeked, err := Peek(ctx, dir)
	noErrors(t, err)
	testutil.Equal(t, "whether Peek calls the directory used", peeked.Used, true)
}

func FuzzFrameData(f *testing.F) {
	f.Add(appendFrameData(nil, loggedPos{1, record.Pos{Epoch: 2, Revision: 300}}, []byte("batch")))
	f.Fuzz(func(t *testing.T, data []byte) {
		logged, batch, err := parseFrameData(data)
		if err != nil {
			return
		}
		if again, same, err := parseFrameData(appendFrameData(nil, logged, batch)); err != nil || again != logged || !bytes.Equal(same, batch) {
			t.Fatal(logged, again, err)
		}
	})
}

func TestRemovedRecordsDontComeBack(t *testing.T) {
	for name, remove := range map[string]func(*Log) error{
		"truncation": func(s *Log) error { return s.TruncateAfter(ctx, 3) },
		"following":  func(s *Log) error { return s.Follow(ctx, 2, record.Pos{Epoch: 1, Revision: 3}) },
		"load":       func(s *Log) error { return loadAll(t, s, term(1, 1, 3), record.Pos{Epoch: 1, Revision: 3}, 0) },
	} {
		s, recs := openDir(t, t.TempDir()), term(1, 1, 6)
		noErrors(t, s.Append(ctx, recs[:3]), s.Append(ctx, recs[3:]))
		testutil.Equal(t, "the frames", len(frameOffsets(t, s, imageOf(t, s.db.dir))), 1)
		noErrors(t, remove(s))
		testutil.Equal(t, "the tail after the "+name, afterAKill(t, s).Tail(), record.Pos{Epoch: 1, Revision: 3})
		noErrors(t, s.Append(ctx, term(2, 4, 4)))
		testutil.Equal(t, "the tail after the next append", afterAKill(t, s).Tail(), record.Pos{Epoch: 2, Revision: 4})
	}
}

// An interrupted SetAside or Remove may leave the journal behind.
func TestJournalOfAnotherDatabaseIsIgnored(t *testing.T) {
	var images [2]image
	for i := range images {
		s := withoutFolder(openDir(t, t.TempDir()))
		_, err := s.Promise(ctx, 1)
		noErrors(t, err, s.Append(ctx, term(1, 1, 3)[:3*i]))
		images[i] = imageOf(t, s.db.dir)
	}
	images[0][journalName] = images[1][journalName]
	s, err := images[0].open(t, t.TempDir())
	noErrors(t, err)
	defer s.Close()
	testutil.Equal(t, "the tail", s.Tail(), record.Pos{})
}

func TestDamagedJournal(t *testing.T) {
	b, dir := journaled(t), t.TempDir()
	im := imageOf(t, b.db.dir)
	frames := frameOffsets(t, b.Log, im)
	frames = frames[len(frames)-b.onlyInJournal():]
	last, middle := im.flipped(journalName, 8*frames[9]), im.flipped(journalName, 8*frames[4])
	deleted := maps.Clone(im)
	delete(deleted, journalName)
	for name, damaged := range map[string]image{"last frame": last, "earlier frame": middle, "deleted file": deleted} {
		_, err := damaged.open(t, dir)
		testutil.ErrorIs(t, "after a kill, "+name, err, ErrCorrupt)
		salvaged, err := Salvage(ctx, dir, t.TempDir())
		noErrors(t, err, salvaged.Close())
		testutil.Contains(t, "salvaged, "+name, salvaged.Damage, "the last writes are missing")
	}

	delete(deleted, lockName) // as in a copy of SQLite's files alone
	partial := t.TempDir()
	for name, content := range deleted {
		noErrors(t, os.WriteFile(filepath.Join(partial, name), content, 0o600))
	}
	salvaged, err := Salvage(ctx, partial, t.TempDir())
	noErrors(t, err, salvaged.Close())
	testutil.Contains(t, "the damage of a partial copy", salvaged.Damage, "the journal is damaged or absent")
	_, err = Open(ctx, options(partial))
	testutil.ErrorIs(t, "opening a partial copy", err, ErrCorrupt)

	delete(last, lockName) // a power cut may lose the watermark
	s, err := last.open(t, dir)
	noErrors(t, err, s.Close())
	testutil.Equal(t, "the tail before a torn frame", s.Tail().Revision, b.Tail().Revision-1)
	delete(middle, lockName)
	_, err = middle.open(t, dir)
	testutil.ErrorIs(t, "after a power cut, an earlier frame", err, ErrCorrupt)

	salvaged, err = Salvage(ctx, dir, t.TempDir())
	noErrors(t, err, salvaged.Close())
	testutil.Equal(t, "the salvaged tail", salvaged.Tail().Revision, b.Tail().Revision-6)
	testutil.Contains(t, "the damage", salvaged.Damage, "the journal is damaged")
}

// A clean stop empties the journal, but a copy of the database alone doesn't show how its node stopped.
func TestSalvageClaimsNoLossThatItCantProve(t *testing.T) {
	b, dir := journaled(t), t.TempDir()
	tail := b.Tail()
	noErrors(t, b.Close(), os.Rename(filepath.Join(b.db.dir, dbName), filepath.Join(dir, dbName)))
	salvaged, err := Salvage(ctx, dir, t.TempDir())
	noErrors(t, err, salvaged.Close())
	testutil.Equal(t, "the salvaged tail", salvaged.Tail(), tail)
	testutil.Contains(t, "the damage", salvaged.Damage, "unless the node stopped cleanly")
}

func TestCleanlyClosedStoreNeedsNoJournal(t *testing.T) {
	b := journaled(t)
	tail := b.Tail()
	noErrors(t, b.Close(), os.Remove(filepath.Join(b.db.dir, journalName)))
	salvaged, err := Salvage(ctx, b.db.dir, t.TempDir())
	noErrors(t, err, salvaged.Close())
	testutil.Equal(t, "the damage", salvaged.Damage, "")
	testutil.Equal(t, "the tail", openDir(t, b.db.dir).Tail(), tail)
}

// The WAL of a killed node holds its whole last start, so the database alone looks like one that was closed cleanly.
func TestSalvageNoticesALostWAL(t *testing.T) {
	b := wellUsed(t)
	noErrors(t, b.Close())
	s := openDir(t, b.db.dir)
	noErrors(t, s.Append(ctx, next(s, 1)))
	for _, lost := range [][]string{{walName}, {walName, lockName}} {
		dir := t.TempDir()
		for name, content := range imageOf(t, s.db.dir) {
			if !slices.Contains(lost, name) {
				noErrors(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
			}
		}
		salvaged, err := Salvage(ctx, dir, t.TempDir())
		noErrors(t, err, salvaged.Close())
		testutil.Contains(t, "the damage without "+strings.Join(lost, " and "), salvaged.Damage, "the last writes are missing")
	}
}

// frameOffsets returns the offsets of the frames in an image of s.
func frameOffsets(t *testing.T, s *Log, im image) (offsets []int) {
	salt, err := readSalt(ctx, s.db.readDB)
	noErrors(t, err)
	for at := 0; at < len(im[journalName]); at += 512 {
		if bytes.HasPrefix(im[journalName][at:], binary.LittleEndian.AppendUint64(nil, uint64(salt))) {
			offsets = append(offsets, at)
		}
	}
	return offsets
}

func TestWhenTheJournalIsFolded(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		s := openDir(t, t.TempDir())
		noErrors(t, s.Follow(ctx, 1, record.Pos{}))
		left := func(what string, want int) {
			t.Helper()
			synctest.Wait()
			testutil.Equal(t, "the records in the journal "+what, s.onlyInJournal(), want)
		}
		left("at first", 0)
		noErrors(t, s.Append(ctx, next(s, 10)))
		time.Sleep(foldAfter - time.Millisecond)
		left("just before the time", 1)
		time.Sleep(time.Millisecond)
		left("at the time", 0)

		const size = foldBytes / 10
		for i := 1; i <= 10; i++ {
			noErrors(t, s.Append(ctx, next(s, size)))
			left("as they grow", i%10)
		}
		noErrors(t, s.Append(ctx, next(s, 10)), s.Append(ctx, next(s, beyondJournal)))
		left("after a large batch", 0)
		noErrors(t, s.Append(ctx, next(s, 10)), s.AppendFollowed(ctx, 2, next(s, 10)))
		left("after an append that raises the promise", 0)
		noErrors(t, s.Append(ctx, term(2, s.Tail().Revision+1, s.Tail().Revision+1)), s.Close())
		left("after Close", 0)
	})
}

func TestAppendsGoOnDuringAFold(t *testing.T) {
	s := withoutFolder(copyOf(t, term(1, 1, 2)))
	noErrors(t, s.Append(ctx, next(s, 10)))
	noErrors(t, s.db.writeBesideAppends("purge", func(*writer, *durable) error {
		return errors.Join(s.Append(ctx, next(s, 10)), s.Append(ctx, next(s, 10)))
	}))
	testutil.Equal(t, "the records in the journal", s.onlyInJournal(), 2)
	testutil.Equal(t, "the records", len(revisions(t, s)), 5)
	testutil.Equal(t, "the records after a kill", len(revisions(t, afterAKill(t, s))), 5)
	noErrors(t, s.db.fold())
	unchanged(t, s, *s.db.state.Load())
}

// If folds fall behind, appends go to SQLite before the journal's file or its memory overflows.
func TestJournalIsBounded(t *testing.T) {
	for _, value := range []string{testutil.Incompressible(60_000), strings.Repeat("0", 60_000)} {
		s, most := withoutFolder(copyOf(t, term(1, 1, 1))), 0
		for range 100 {
			recs := next(s, 0)
			recs[0].Value = []byte(value)
			noErrors(t, s.Append(ctx, recs))
			most = max(most, s.db.unfolded.Load().bytes)
		}
		if most < foldBytes || most > maxUnfolded+journal.MaxData {
			t.Errorf("the journal held up to %d bytes", most)
		}
		testutil.Equal(t, "the records after a kill", len(revisions(t, afterAKill(t, s))), 101)
	}
}

func TestAppendCopiesItsRecords(t *testing.T) {
	s := withoutFolder(copyOf(t, term(1, 1, 1)))
	recs := next(s, 10)
	noErrors(t, s.Append(ctx, recs))
	clear(recs[0].Key)
	clear(recs[0].Value)
	got := allRecords(t, s)[1]
	testutil.Equal(t, "the record", string(got.Key)+string(got.Value), "k1"+testutil.Incompressible(10))
}

type unsyncable struct{ journal.File }

func (unsyncable) Sync() error { return syscall.EIO }

func TestFailedSyncOfTheJournalPoisons(t *testing.T) {
	s := withoutFolder(copyOf(t, term(1, 1, 2)))
	noErrors(t, s.Append(ctx, next(s, 10)))
	works := s.db.journal.File
	s.db.journal.File = unsyncable{works}
	testutil.ErrorIs(t, "the append", s.Append(ctx, next(s, 10)), ErrDisk)
	s.db.journal.File = works
	testutil.ErrorIs(t, "the next append", s.Append(ctx, next(s, 10)), ErrPoisoned)
	testutil.Equal(t, "the records that the node can upload", len(revisions(t, s)), 3)
}

// A voter that can't fold must still take part in elections, with all its records, also after a restart.
func TestPromiseNeedsNoRoomForAFold(t *testing.T) {
	s := withoutFolder(copyOf(t, term(1, 1, 1)))
	s.tamper(t, "PRAGMA max_page_count = 1") // SQLite raises that to the present size
	noErrors(t, s.Append(ctx, next(s, 50_000)))
	if err := s.db.fold(); !IsFull(err) {
		t.Fatalf("the fold ended with %v, want a full disk", err)
	}
	tail := record.Pos{Epoch: 1, Revision: 2}
	state, err := s.Promise(ctx, 5)
	noErrors(t, err)
	testutil.Equal(t, "the promise", state, ElectionState{Promised: 5, Tail: tail})

	restarted := withoutFolder(afterAKill(t, s))
	testutil.Equal(t, "the state after a kill", restarted.ElectionState(), state)
	_, err = restarted.Serve(ctx, 6)
	noErrors(t, err)
	testutil.Equal(t, "the state after another kill", afterAKill(t, restarted).ElectionState(), ElectionState{Promised: 6, Served: 6, Tail: tail})
}

func TestFoldOnAFullDisk(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		s := copyOf(t, term(1, 1, 1))
		s.tamper(t, "PRAGMA max_page_count = 1") // SQLite raises that to the present size
		noErrors(t, s.Append(ctx, next(s, 50_000)))
		time.Sleep(2 * foldAfter)
		if err := s.Append(ctx, next(s, 1)); !IsFull(err) || errors.Is(err, ErrPoisoned) {
			t.Fatalf("an append after a failed fold: %v", err)
		}
		testutil.Equal(t, "the records that the node can upload", len(revisions(t, s)), 2)
		noErrors(t, s.Close())

		o, full := options(s.db.dir), true
		o.WriteError = func() error {
			if full {
				return syscall.ENOSPC
			}
			return nil
		}
		s = open(t, o)
		testutil.Equal(t, "the keys after a start without room", len(contents(t, s)), 1)
		synctest.Wait()
		full = false
		noErrors(t, s.CheckDisk(ctx), s.Append(ctx, next(s, 1)))
		testutil.Equal(t, "the records in the journal once there is room", s.onlyInJournal(), 1)
	})
}
