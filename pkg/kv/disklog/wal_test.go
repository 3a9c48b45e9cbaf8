package disklog

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

// hasWAL reads the write version in the file's header, which is 2 in WAL mode
// (https://www.sqlite.org/fileformat2.html).
func hasWAL(t *testing.T, s *Log) bool {
	t.Helper()
	var version [1]byte
	if _, err := s.db.file.ReadAt(version[:], 18); err != nil {
		t.Fatal(err)
	}
	return version[0] == 2
}

func beginLoad(t *testing.T, s *Log) *Load {
	t.Helper()
	l, err := s.BeginLoad(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestEmptyStoreLoadsWithoutWAL(t *testing.T) {
	for name, end := range map[string]func(*Load) error{
		"commit": func(l *Load) error { return l.Commit(t.Context(), aSnapshotEnd, 9, isState(9)) },
		"abort":  (*Load).Abort,
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := openDir(t, dir)
			revisions(t, s) // a reader has the file open
			l := beginLoad(t, s)
			if err := l.Add(t.Context(), aSnapshot()); err != nil {
				t.Fatal(err)
			}
			if _, err := s.Promise(t.Context(), 7); err != nil {
				t.Fatal(err)
			}
			if got := revisions(t, s); len(got) != 0 {
				t.Errorf("%v can be read during the load", got)
			}
			if hasWAL(t, s) {
				t.Error("the load goes through the WAL")
			}
			if err := end(l); err != nil {
				t.Fatal(err)
			}
			if !hasWAL(t, s) || logSize(t, dir) < walRoom {
				t.Error("the WAL isn't back, with its room")
			}
			if got := revisions(t, s); (len(got) > 0) != (name == "commit") {
				t.Errorf("%v can be read after the load", got)
			}
			if got := reopen(t, s, dir).ElectionState().Promised; got != 7 {
				t.Errorf("epoch %d is promised", got)
			}
		})
	}
}

func TestLoadKeepsTheWALForOthers(t *testing.T) {
	for name, store := range map[string]func(t *testing.T) *Log{
		"records to read": func(t *testing.T) *Log { return copyOf(t, term(1, 1, 3)) },
		"another connection": func(t *testing.T) *Log {
			s := openDir(t, t.TempDir())
			if err := s.db.checkpoint(t.Context()); err != nil {
				t.Fatal(err)
			}
			return s
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := store(t)
			l := beginLoad(t, s)
			if !hasWAL(t, s) {
				t.Error("the WAL is gone")
			}
			if err := errors.Join(l.Add(t.Context(), aSnapshot()), l.Commit(t.Context(), aSnapshotEnd, 9, isState(9))); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// A load without a WAL queues for the read connections like any reader.
func TestLoadWithoutWALTakesTurnsWithReaders(t *testing.T) {
	s := openDir(t, t.TempDir())
	l := beginLoad(t, s)
	reader, err := s.db.readDB.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	waits := s.db.readDB.Stats().WaitCount
	added := make(chan error, 1)
	go func() { added <- l.Add(t.Context(), aSnapshot()) }()
	for s.db.readDB.Stats().WaitCount == waits && len(added) == 0 {
		runtime.Gosched()
	}
	if len(added) > 0 {
		t.Error("records were staged while a reader was open")
	}
	if err := errors.Join(reader.Close(), <-added, l.Abort()); err != nil {
		t.Fatal(err)
	}
}

func TestDiskFullInALoadWithoutWAL(t *testing.T) {
	s := openDir(t, t.TempDir())
	l := beginLoad(t, s)
	if err := l.stage.conn.Exec("PRAGMA max_page_count = 150"); err != nil { // more than SQLite's cache holds
		t.Fatal(err)
	}
	recs := crashLoad(1)
	if err := l.Add(t.Context(), recs); !errors.Is(err, ErrDisk) || errors.Is(err, ErrPoisoned) {
		t.Fatal(err)
	}
	if err := l.Abort(); err != nil || !hasWAL(t, s) {
		t.Fatal(err)
	}
	last := recs[len(recs)-1].Pos()
	if err := loadAll(t, s, recs, last, last.Revision-5); err != nil || checkGeneration(t, s) != 1 {
		t.Fatal(err)
	}
}

func TestWALThatDoesNotComeBackPoisons(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	l := beginLoad(t, s)
	inTheWay := filepath.Join(dir, dbName+"-journal")
	if err := errors.Join(l.Add(t.Context(), aSnapshot()), os.Mkdir(inTheWay, 0o700)); err != nil {
		t.Fatal(err)
	}
	if err := l.Commit(t.Context(), aSnapshotEnd, 9, isState(9)); !errors.Is(err, ErrPoisoned) || !errors.Is(err, ErrDisk) {
		t.Errorf("the commit: %v", err)
	}
	if err := os.Remove(inTheWay); err != nil {
		t.Fatal(err)
	}
	if s = reopen(t, s, dir); !hasWAL(t, s) || s.Tail().Revision != 0 {
		t.Errorf("the tail is %v; with a WAL: %v", s.Tail(), hasWAL(t, s))
	}
}

// TestJournalOfALoadIsRolledBack copies the directory as a crash in the middle of a transaction leaves it.
func TestJournalOfALoadIsRolledBack(t *testing.T) {
	dir, crashed, aside := t.TempDir(), t.TempDir(), t.TempDir()
	s := openDir(t, dir)
	l := beginLoad(t, s)
	if _, err := s.Promise(t.Context(), 7); err != nil {
		t.Fatal(err)
	}
	err := l.stage.write(func() error {
		return errors.Join(l.stage.insert(new(compressedPart).fill(crashLoad(1))), os.CopyFS(crashed, os.DirFS(dir)), os.CopyFS(aside, os.DirFS(dir)))
	})
	if err != nil {
		t.Fatal(err)
	}
	again := openDir(t, crashed)
	if got := again.ElectionState(); got != (ElectionState{Promised: 7}) || !hasWAL(t, again) {
		t.Errorf("%+v, with a WAL: %v", got, hasWAL(t, again))
	}
	path, err := SetAside(aside)
	if err == nil {
		_, err = os.Stat(path + "-journal")
	}
	if err != nil {
		t.Errorf("the journal wasn't set aside with its file: %v", err)
	}
}

// Commits don't grow the WAL, even after a checkpoint.
func TestCommitsDontLengthenTheLog(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	if _, err := s.Serve(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	want := logSize(t, dir)
	if want < 1000*4096 {
		t.Fatalf("the log has %d bytes", want)
	}
	for range 12 { // 100 pages each
		if err := s.Append(t.Context(), next(s, 400_000)); err != nil {
			t.Fatal(err)
		}
	}
	if got := logSize(t, dir); got != want {
		t.Errorf("the log has %d bytes, and had %d before the writes", got, want)
	}
}

// Padding the WAL after a crash preserves its commits.
func TestLogOfACrashIsLengthened(t *testing.T) {
	dir, copied := t.TempDir(), t.TempDir()
	s := openDir(t, dir)
	if _, err := s.Serve(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	if err := s.Append(t.Context(), next(s, 5000)); err != nil {
		t.Fatal(err)
	}
	noErrors(t, s.db.fold())
	for _, name := range []string{dbName, walName, journalName} {
		b, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if name == walName { // as left by a version that doesn't preallocate
			b = bytes.TrimRight(b, "\x00")
			b = append(b, make([]byte, (4096+24-(len(b)-32)%(4096+24))%(4096+24))...)
		}
		write(t, filepath.Join(copied, name), b)
	}
	again := openDir(t, copied)
	if again.Tail() != s.Tail() {
		t.Errorf("the tail is %v, and was %v", again.Tail(), s.Tail())
	}
	if got := logSize(t, copied); got < walRoom {
		t.Errorf("the log has %d bytes", got)
	}
}

func logSize(t *testing.T, dir string) int64 {
	t.Helper()
	st, err := os.Stat(filepath.Join(dir, dbName+"-wal"))
	if err != nil {
		t.Fatal(err)
	}
	return st.Size()
}

func TestNoRoomInTheLog(t *testing.T) {
	dir := t.TempDir()
	if err := makeWALRoom(filepath.Join(dir, "absent")); err != nil {
		t.Error(err)
	}
	if err := makeWALRoom(dir); !errors.Is(err, ErrDisk) || !errors.Is(err, syscall.EISDIR) {
		t.Error(err)
	}
}

// The store stays usable while loads switch the journal mode back and forth, and the purger drops the tables of aborted
// loads.
func TestStoreIsUsedDuringLoads(t *testing.T) {
	for range testutil.Effort(4) {
		s := openDir(t, t.TempDir())
		var (
			others errgroup.Group
			done   atomic.Bool
		)
		for _, use := range []func() error{
			func() error { _, _, err := s.EpochAt(t.Context(), 1); return err },
			func() error { _, err := s.Promise(t.Context(), s.ElectionState().Promised+1); return err },
		} {
			others.Go(func() (err error) {
				for err == nil && !done.Load() {
					err = use()
				}
				return err
			})
		}
		recs := crashLoad(1)
		last := recs[len(recs)-1].Pos()
		l := beginLoad(t, s)
		err := errors.Join(l.Add(t.Context(), recs), l.Abort(), loadAll(t, s, recs, last, last.Revision-5))
		done.Store(true)
		if err := errors.Join(err, others.Wait()); err != nil || checkGeneration(t, s) != 1 || !hasWAL(t, s) {
			t.Fatal(err)
		}
	}
}
