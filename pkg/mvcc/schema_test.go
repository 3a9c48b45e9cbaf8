package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/netsy-io/netsy/pkg/record"
)

func TestForeignAndNewerFilesAreRefused(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	if err := s.writer.exec("PRAGMA user_version = 99"); err != nil {
		t.Fatal(err)
	}
	s.Close()
	if _, err := Open(t.Context(), options(dir)); !errors.Is(err, ErrNewerSchema) {
		t.Fatal(err)
	}
	dir = t.TempDir()
	s = openDir(t, dir)
	if err := s.writer.exec("PRAGMA application_id = 1"); err != nil {
		t.Fatal(err)
	}
	s.Close()
	if _, err := Open(t.Context(), options(dir)); !errors.Is(err, ErrCorrupt) {
		t.Fatal(err)
	}
}

// TestIndexOfFormerVersions: a file loses the indexes that only former versions need, and is good otherwise.
func TestIndexOfFormerVersions(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	if err := s.AppendLogged(t.Context(), reign(1, 1, 5)); err != nil {
		t.Fatal(err)
	}
	for _, q := range []string{"DROP INDEX epoch_starts_1", "DROP INDEX later_keys_2", "DROP INDEX leases_3", "DROP INDEX deletions_4", "CREATE INDEX records_by_key ON records (key, pos, deleted)",
		"CREATE INDEX later_keys_2 ON records (key) WHERE pos & 1048575 > 0"} {
		if err := s.writer.exec(q); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second time nothing is to be done
		s = openDir(t, dir)
		var names string
		err := s.readDB.QueryRow("SELECT group_concat(name) FROM sqlite_schema WHERE type = 'index'").Scan(&names)
		if err != nil || names != "epoch_starts_1,later_keys_2,leases_3,deletions_4" {
			t.Fatal(names, err)
		}
		var former int
		if err := s.readDB.QueryRow("SELECT count(*) FROM sqlite_schema WHERE type = 'index' AND sql NOT LIKE '% WHERE key %' AND sql NOT LIKE '%deleted = 0'").Scan(&former); err != nil || former != 0 {
			t.Fatal(former, err)
		}
		if starts, err := s.EpochStarts(t.Context()); err != nil || len(starts) != 1 || len(revisions(t, s)) != 5 {
			t.Fatal(starts, err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestQueriesGoByTheIndexes: the epoch starts are found without going through the history, and a
// key's record without going through its revision.
func TestQueriesGoByTheIndexes(t *testing.T) {
	if want := fmt.Sprintf("key = X'%X'", record.EpochStartKey); isEpochStart != want {
		t.Fatalf("%s, want %s", isEpochStart, want)
	}
	s := openDir(t, t.TempDir())
	starts := "SELECT pos, epoch FROM records WHERE " + isEpochStart + " ORDER BY pos"
	const keyAt = "SEARCH records USING COVERING INDEX later_keys_2 (key=? AND rowid>? AND rowid<?)"
	for _, c := range []struct {
		query string
		args  []any
		want  string
	}{
		{starts, nil, "SCAN records USING INDEX epoch_starts_1"},
		{starts + " DESC LIMIT 1", nil, "SCAN records USING INDEX epoch_starts_1"},
		{selectRecordAt, []any{[]byte("k"), 1}, keyAt},
		{selectSpan, []any{1, 2}, keyAt},
	} {
		var plan []string
		rows, err := s.readDB.Query("EXPLAIN QUERY PLAN "+c.query, c.args...)
		if err != nil {
			t.Fatal(err)
		}
		for rows.Next() {
			var a, b, c int
			var step string
			if err := rows.Scan(&a, &b, &c, &step); err != nil {
				t.Fatal(err)
			}
			plan = append(plan, step)
		}
		if err := rows.Close(); err != nil || !slices.Contains(plan, c.want) {
			t.Errorf("%s: %q, %v", c.query, plan, err)
		}
	}
}

// TestCommitsDontLengthenTheLog: not even those after SQLite has moved it into the file.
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

// TestLogOfACrashIsLengthened: what a crash left in the log is kept.
func TestLogOfACrashIsLengthened(t *testing.T) {
	dir, copied := t.TempDir(), t.TempDir()
	s := openDir(t, dir)
	if _, err := s.Serve(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	if err := s.Append(t.Context(), next(s, 5000)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{dbName, dbName + "-wal"} {
		b, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if name != dbName { // as a version that makes no room leaves it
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

// fullFile takes room bytes more.
type fullFile struct {
	size, room int64
	err        error
	largest    int // of the writes
}

func (f *fullFile) WriteAt(p []byte, off int64) (int, error) {
	if off != f.size {
		return 0, fmt.Errorf("a write at %d of %d bytes", off, f.size)
	}
	n := min(int64(len(p)), f.room)
	f.size, f.room, f.largest = off+n, f.room-n, max(f.largest, len(p))
	if n < int64(len(p)) {
		return int(n), f.err
	}
	return int(n), nil
}

func (f *fullFile) Truncate(size int64) error {
	f.size = size
	return nil
}

func TestLengthen(t *testing.T) {
	const to = 100_000 // several writes
	for _, c := range []struct {
		name       string
		from, room int64
		err        error // when the room is used up
		size       int64
		want       error
	}{
		{"room enough", 100, to - 100, syscall.ENOSPC, to, nil},
		{"long enough", to, 0, syscall.ENOSPC, to, nil},
		{"longer", 2 * to, 0, syscall.ENOSPC, 2 * to, nil},
		{"full", 100, 50_000, syscall.ENOSPC, 100, nil},
		{"quota", 100, 0, syscall.EDQUOT, 100, nil},
		{"broken", 100, 50_000, io.ErrClosedPipe, 50_100, io.ErrClosedPipe},
	} {
		f := &fullFile{size: c.from, room: c.room, err: &os.PathError{Op: "write", Err: c.err}}
		if err := lengthen(f, c.from, to); !errors.Is(err, c.want) || f.size != c.size {
			t.Errorf("%s: %v, %d bytes; want %v, %d", c.name, err, f.size, c.want, c.size)
		}
		if f.largest > zerosAtOnce {
			t.Errorf("%s: a write of %d bytes", c.name, f.largest)
		}
	}
}
