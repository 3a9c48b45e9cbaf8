package disklog

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// A database that was marked corrupt is refused from then on, and is set aside together with its marker. Its
// replacement can't be marked corrupt right away.
func TestMarkCorrupt(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	if err := s.MarkCorrupt(errors.New("a hole at revision 7")); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for range 2 { // every attempt fails
		if _, err := Open(t.Context(), options(dir)); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "a hole at revision 7") {
			t.Fatal(err)
		}
	}
	path, err := SetAside(dir)
	if err != nil {
		t.Fatal(err)
	}
	if why, err := os.ReadFile(path + markedCorrupt); !strings.HasSuffix(string(why), "\na hole at revision 7") {
		t.Error(string(why), err)
	}
	s = openDir(t, dir)
	if err := s.MarkCorrupt(errors.New("again")); !errors.Is(err, ErrSetAsideBefore) {
		t.Error(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	openDir(t, dir)
}

// The marker of a deleted database doesn't apply to the next one.
func TestMarkCorruptOfAFileThatIsGone(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	if err := errors.Join(s.MarkCorrupt(errors.New("damaged")), s.Close(), os.Remove(filepath.Join(dir, dbName))); err != nil {
		t.Fatal(err)
	}
	openDir(t, dir)
}

// An operator replaces the damaged database, but leaves its marker behind.
func TestMarkCorruptOfAnotherFile(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	s := openDir(t, dir)
	if err := errors.Join(s.MarkCorrupt(errors.New("damaged")), s.Close(), openDir(t, other).Close()); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(other, dbName), filepath.Join(dir, dbName)); err != nil {
		t.Fatal(err)
	}
	openDir(t, dir)
	if _, err := os.Stat(filepath.Join(dir, dbName+markedCorrupt)); !errors.Is(err, os.ErrNotExist) {
		t.Error("the note is still there: ", err)
	}
}

// MarkCorrupt fails if it can't write the marker.
func TestMarkCorruptOnADiskThatFails(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	if err := os.Mkdir(filepath.Join(dir, dbName+markedCorrupt), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := s.MarkCorrupt(errors.New("damaged")); !errors.Is(err, ErrDisk) {
		t.Error(err)
	}
}

func TestMayMarkCorrupt(t *testing.T) {
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	for names, may := range map[string]bool{
		"":                                                              true,
		"netsy.db.aside-20260501T115900":                                false,
		"netsy.db.aside-20260501T115900.12":                             false,
		"netsy.db.aside-20260501T110000":                                true,
		"netsy.db.aside-20260501T110001":                                false,
		"netsy.db.aside-20260501T120001":                                true, // the clock was set back
		"netsy.db.aside-19990501T120000":                                true,
		"netsy.db.aside-":                                               true,
		"netsy.db.aside-before-the-upgrade":                             true,
		"netsy.db.aside-20260501T115900-wal":                            true, // without its database
		"other.db.aside-20260501T115900":                                true,
		"netsy.db.aside-19990501T120000 netsy.db.aside-19990502T120000": true,
		"netsy.db.aside-19990501T120000 netsy.db.aside-19990502T120000 netsy.db.aside-29990502T120000":       false,
		"netsy.db.aside-19990501T120000 netsy.db.aside-19990502T120000 netsy.db.aside-19990502T120000-shm":   true,
		"netsy.db.aside-19990501T120000 netsy.db.aside-19990501T120000-distrusted netsy.db-distrusted x y z": true,
	} {
		dir := filepath.Join(t.TempDir(), "no [pattern*")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		for name := range strings.FieldsSeq(names) {
			write(t, filepath.Join(dir, name), nil)
		}
		if err := mayMarkCorrupt(dir, now); errors.Is(err, ErrSetAsideBefore) == may || err != nil && may {
			t.Errorf("%s: %v", names, err)
		}
	}
}

// An unreadable file is a disk error, not corruption.
func TestDamageIsToldFromADiskThatFails(t *testing.T) {
	b := begin(t)
	b.put(t, "k", testutil.Incompressible(100_000))
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(b.db.dir, dbName)
	scribble(t, path)
	db, err := sql.Open("sqlite3", path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	conn, err := db.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	check := func() error { return quickCheck(t.Context(), conn) }
	if err := checkFile(path, check); !errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
	if err := checkFile(t.TempDir(), check); !errors.Is(err, ErrDisk) || errors.Is(err, ErrCorrupt) { // a directory can't be read
		t.Error(err)
	}
}

func TestCorruptFilesAreNamedAndSetAside(t *testing.T) {
	for name, damage := range map[string]func(t *testing.T, path string){
		"garbage": func(t *testing.T, path string) { write(t, path, []byte(strings.Repeat("not a database ", 1000))) },
		"short":   func(t *testing.T, path string) { write(t, path, []byte("x")) },
		"truncated": func(t *testing.T, path string) {
			st, err := os.Stat(path)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.Truncate(path, st.Size()/2/4096*4096); err != nil {
				t.Fatal(err)
			}
		},
		"scribbled": scribble,
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			b := beginWith(t, options(dir))
			s, first := b.Log, b.Incarnation()
			for range 50 {
				b.put(t, "k", strings.Repeat("v", 1000))
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			damage(t, filepath.Join(dir, dbName))
			if _, err := Open(t.Context(), options(dir)); !errors.Is(err, ErrCorrupt) {
				t.Fatalf("damaged file: %v", err)
			}
			aside, err := SetAside(dir)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := os.Stat(aside); err != nil {
				t.Fatal(err)
			}
			s = openDir(t, dir)
			if s.Incarnation() == first || s.Tail().Revision != 0 {
				t.Fatal("the new file is not a new incarnation")
			}
			if _, err := SetAside(dir); !errors.Is(err, ErrLocked) {
				t.Fatalf("setting aside an open file: %v", err)
			}
		})
	}
}

// scribble corrupts all pages except the first two and the last.
func scribble(t *testing.T, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for i := 2 * 4096; i < len(b)-4096; i += 4096 {
		copy(b[i:], "scribble scribble")
	}
	write(t, path, b)
}

func write(t *testing.T, path string, b []byte) {
	t.Helper()
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestCheckFree(t *testing.T) {
	if err := checkFree(t.TempDir()); err != nil {
		t.Skipf("the temporary directory's own disk is full: %v", err)
	}
	if err := checkFree(filepath.Join(t.TempDir(), "missing")); !errors.Is(err, ErrDisk) {
		t.Errorf("no such directory: %v", err)
	}
	if err := checkFree("/proc"); !errors.Is(err, ErrDisk) { // a file system without any space
		t.Errorf("no space at all: %v", err)
	}
}

// A missing value that compaction doesn't explain is corruption, and is reported to ReadFailed.
func TestMissingValueIsCorruption(t *testing.T) {
	var told error
	o := options(t.TempDir())
	o.ReadFailed = func(err error) { told = err }
	b := beginWith(t, o)
	b.put(t, "a", "1")
	state := lastState(t, b.Log)
	b.put(t, "b", "1")
	b.lose(t, 2, 2)

	_, err := state.values(ctx, b.Log, kvbase.Reading{})
	missing, ok := errors.AsType[*kvbase.MissingError](err)
	if !ok || told != nil || !strings.Contains(err.Error(), "revision 2") {
		t.Fatalf("got %v and the report %v, want a missing value that is not reported yet", err, told)
	}
	testutil.ErrorIs(t, "the explanation", b.KeyReader().ExplainMissing(ctx, 2, missing), ErrCorrupt)
	testutil.ErrorIs(t, "the report", told, ErrCorrupt)

	told = nil
	b.values.unreadable.Store(nil)
	testutil.Must(t, b.Compact(ctx, 3))
	testutil.ErrorIs(t, "the explanation for a compacted state", b.KeyReader().ExplainMissing(ctx, 2, missing), kvbase.ErrCompacted)
	testutil.Must(t, told)

	_, err = state.values(ctx, b.Log, kvbase.Reading{Sequenced: true})
	testutil.ErrorIs(t, "a sequenced read", err, ErrCorrupt)
	testutil.ErrorIs(t, "its report", told, ErrCorrupt)
}

// ReadFailed is called once for unreadable values, and CheckDisk fails until they are readable again.
func TestReadFailures(t *testing.T) {
	var told []error
	o := options(t.TempDir())
	o.ReadFailed = func(err error) { told = append(told, err) }
	b := beginWith(t, o)
	b.put(t, "a", "1")
	b.put(t, "b", "1")
	fails := newValueReaders(filepath.Join(o.Dir, "no", "such", "file"), 1)
	works := b.values.shared
	defer fails.close()
	for round := 1; round <= 2; round++ {
		b.values.shared = fails
		for range 2 {
			if _, err := lastState(t, b.Log).values(ctx, b.Log, kvbase.Reading{}); !errors.Is(err, ErrDisk) {
				t.Fatal(err)
			}
			if err := b.CheckDisk(t.Context()); !errors.Is(err, ErrDisk) {
				t.Fatal(err)
			}
		}
		if failed := *b.values.unreadable.Load(); len(failed) != 2 {
			t.Errorf("what failed is at %v", failed) // a list may fail even if each value is readable alone
		}
		if len(told) != round || !errors.Is(told[round-1], ErrDisk) {
			t.Fatalf("told of %v", told)
		}
		b.values.shared = works
		if err := b.CheckDisk(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	contents(t, b.Log)
}
