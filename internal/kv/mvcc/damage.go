package mvcc

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/pkg/record"
)

// ErrSetAsideBefore: a file was set aside not long ago, or several are still there. Damage that comes
// back is not the file's: it is the disk's, or a fault of ours, for which no file would be good enough.
var ErrSetAsideBefore = errors.New("mvcc: files were set aside before, and damage has come back")

// A file is marked corrupt at the earliest so long after the last was set aside, and only while fewer
// than so many are there, which takes somebody to look at them and remove them.
const (
	markCorruptPause = time.Hour
	mostAside        = 3
)

// markedCorrupt is what the note that a file is damaged has behind the file's name.
const markedCorrupt = "-distrusted"

// MarkCorrupt notes durably that the file was found damaged while it was in use: the next Open
// says ErrCorrupt, though what it checks by itself may all be well. Errors: ErrSetAsideBefore,
// ErrDisk.
func (s *Store) MarkCorrupt(why error) error {
	if err := mayMarkCorrupt(s.dir, time.Now()); err != nil {
		return err
	}
	useSpareRoom(s.lock)
	note := fmt.Sprintf("%s\n%v", s.Incarnation(), why)
	if err := fsutil.Replace(filepath.Join(s.dir, dbName+markedCorrupt), strings.NewReader(note), 0o600); err != nil {
		return fmt.Errorf("%w: distrust: %w", ErrDisk, err)
	}
	return nil
}

// mayMarkCorrupt says ErrSetAsideBefore of a directory in which files were. A name from the future, as a
// clock that was set back leaves it, is one of several, no more.
func mayMarkCorrupt(dir string, now time.Time) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("mvcc: %w", err)
	}
	there := 0
	for _, e := range entries {
		stamp, is := strings.CutPrefix(e.Name(), dbName+aside)
		if !is || belongs(stamp) {
			continue
		}
		there++
		at, err := time.Parse(asideTime, stamp[:min(len(stamp), len(asideTime))])
		if lately := err == nil && !at.After(now) && now.Sub(at) < markCorruptPause; lately || there >= mostAside {
			return fmt.Errorf("%w: %s", ErrSetAsideBefore, e.Name())
		}
	}
	return nil
}

// belongs says whether a file belongs to one that has the database's name.
func belongs(name string) bool {
	return slices.ContainsFunc(sidecarSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}

// checkTrusted says ErrCorrupt of a file that was marked corrupt. A note about another file, in whose
// place this one was put, is removed.
func checkTrusted(path, incarnation string) error {
	note, err := os.ReadFile(path + markedCorrupt)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("mvcc: %w", err)
	}
	of, why, _ := strings.Cut(string(note), "\n")
	if of == incarnation {
		return fmt.Errorf("%w: it was found damaged while it was in use: %s", ErrCorrupt, why)
	}
	if err := os.Remove(path + markedCorrupt); err != nil {
		return fmt.Errorf("mvcc: %w", err)
	}
	return nil
}

// What the name of a file that was set aside has behind the file's own: this, and when (UTC).
const (
	aside     = ".aside-"
	asideTime = "20060102T150405"
)

// Exists reports whether dir holds a store.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, dbName))
	return err == nil
}

// SetAside moves the SQLite file of a data directory that no process has open out
// of the way, for the operator to look at, and returns its new path. The next Open
// makes a new file: a new incarnation. The database goes first: what it leaves behind,
// should this be interrupted, Open throws away.
func SetAside(dir string) (path string, err error) {
	lock, err := lockDir(dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	from := filepath.Join(dir, dbName)
	to, err := freeName(from + aside + time.Now().UTC().Format(asideTime))
	if err != nil {
		return "", err
	}
	if err := os.Rename(from, to); err != nil {
		return "", fmt.Errorf("mvcc: set aside: %w", err)
	}
	if err := fsutil.SyncDir(dir); err != nil {
		return "", fmt.Errorf("mvcc: set aside: %w", err)
	}
	for _, suffix := range sidecarSuffixes {
		if err := os.Rename(from+suffix, to+suffix); err != nil && !errors.Is(err, os.ErrNotExist) {
			return "", fmt.Errorf("mvcc: set aside: %w", err)
		}
	}
	return to, nil
}

// sidecarSuffixes are the suffixes of what may lie beside the database and belongs to it.
var sidecarSuffixes = []string{"-wal", "-shm", "-journal", markedCorrupt, markedUnconfirmed, markedDisputed}

func freeName(name string) (string, error) {
	for i := 0; i < 1000; i++ { // a file for each second is taken at most a few times
		try := name
		if i > 0 {
			try = fmt.Sprintf("%s.%d", name, i)
		}
		if _, err := os.Lstat(try); errors.Is(err, os.ErrNotExist) {
			return try, nil
		}
	}
	return "", fmt.Errorf("mvcc: set aside: no free name like %s", name)
}

// checkFile runs a check of the file at path, and tells damage from a disk that can't be read, which SQLite doesn't
// always do. Damage must be found twice, in a file that can be read. If it isn't, the next start looks again, with a
// file that nobody has closed beside SQLite (that drops its locks).
func checkFile(path string, check func() error) error {
	err := check()
	if !errors.Is(err, ErrCorrupt) {
		return err
	}
	for _, name := range []string{path, path + "-wal"} {
		if readErr := readWhole(name); readErr != nil && !errors.Is(readErr, os.ErrNotExist) {
			return fmt.Errorf("%w: check the file: %w", ErrDisk, readErr)
		}
	}
	if again := check(); again != nil {
		return again
	}
	return fmt.Errorf("%w: check the file: %v, but not a second time", ErrDisk, err)
}

// quickCheck has SQLite check the structure of the file, which reads all of it.
func quickCheck(ctx context.Context, c *sql.Conn) error {
	var result string
	if err := c.QueryRowContext(ctx, "PRAGMA quick_check(1)").Scan(&result); err != nil {
		return sqlError("check the file", err)
	}
	if result != "ok" {
		return fmt.Errorf("%w: %s", ErrCorrupt, result)
	}
	return nil
}

func readWhole(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(io.Discard, f)
	return err
}

// CheckDisk says, by returning nil, that the disk takes writes (again), and that what could not be
// read can be: there is room for a batch, and something that changes nothing was stored.
func (s *Store) CheckDisk(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := checkFree(s.dir); err != nil {
		return err
	}
	if err := s.checkReadable(ctx); err != nil {
		return err
	}
	return s.write("check", func(_ *writer, next *durable) error {
		next.changes++
		return nil
	})
}

// minFree is the space that a disk which was full must have again: a batch has at
// most 4 MiB, and goes to the WAL before it goes to the file. With less, the next
// large batch would fail as the last one did.
const minFree = 8 << 20

// checkFree returns an ErrDisk if the data directory has less than minFree left for
// unprivileged users.
func checkFree(dir string) error {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return fmt.Errorf("%w: looking at the free space of %s: %w", ErrDisk, dir, err)
	}
	if free := st.Bavail * uint64(st.Bsize); free < minFree {
		return fmt.Errorf("%w: %w: %s has %d bytes free, at least %d are needed; make room, enlarge the disk, "+
			"or move the data directory to a larger one", ErrDisk, unix.ENOSPC, dir, free, minFree)
	}
	return nil
}

// checkReadable tries again what failed last. That it is gone by now is no failure.
func (s *Store) checkReadable(ctx context.Context) error {
	for {
		failed := s.unreadable.Load()
		if failed == nil {
			return nil
		}
		var f found
		for _, pos := range *failed {
			f.add(&item{pos: pos})
		}
		if err := s.fill(ctx, f, f.kvs); err != nil && !errors.As(err, new(*missingError)) {
			return err
		}
		if s.unreadable.CompareAndSwap(failed, nil) {
			return nil
		}
	}
}

// blame tells of an error in reading the values at some positions, if it is one of the disk's or the
// file's and the first since all was well.
func (s *Store) blame(err error, positions []rowPos) {
	if !errors.Is(err, ErrDisk) && !errors.Is(err, ErrCorrupt) {
		return
	}
	if s.unreadable.Swap(&positions) == nil {
		s.readFailed(err)
	}
}

// blame is for the present state: of that no record can be missing.
func (w *Working) blame(err error) error {
	if err == nil {
		return nil
	}
	if missing := new(missingError); errors.As(err, &missing) {
		w.store.blame(err, []rowPos{missing.pos})
	}
	return err
}

// explain makes the error of a read at a revision, if a value was missing, ErrCompacted if it
// has been compacted since. Else nothing explains it, and it stands.
func (s *Store) explain(ctx context.Context, at record.Revision, err error) error {
	if err == nil {
		return nil
	}
	missing := new(missingError)
	if !errors.As(err, &missing) {
		return err
	}
	check := func(tx *sql.Tx) error { return s.checkCompacted(ctx, tx, at) }
	if cause := s.read(ctx, "read the compaction revision", check); cause != nil {
		return cause
	}
	s.blame(err, []rowPos{missing.pos})
	return err
}
