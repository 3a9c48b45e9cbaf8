package disklog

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

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// ErrSetAsideBefore is returned by MarkCorrupt if a database was set aside recently, or if several set-aside databases
// remain. Recurring damage points to a failing disk or a bug, and a new file would fix neither.
var ErrSetAsideBefore = errors.New("mvcc: files were set aside before, and the damage has recurred")

// A database is marked corrupt only if markCorruptPause has passed since the last one was set aside, and fewer than
// maxSetAside remain. Only an operator removes them.
const (
	markCorruptPause = time.Hour
	maxSetAside      = 3
)

// markedCorrupt is the suffix of the marker file for a damaged database.
const markedCorrupt = "-distrusted"

// MarkCorrupt durably records that the database was found damaged while in use. The next Open returns ErrCorrupt even
// if its own checks pass. MarkCorrupt can fail with ErrSetAsideBefore or ErrDisk.
func (l *Log) MarkCorrupt(why error) error {
	if err := mayMarkCorrupt(l.db.dir, time.Now()); err != nil {
		return err
	}
	useSpareRoom(l.db.lock)
	note := fmt.Sprintf("%s\n%v", l.Incarnation(), why)
	if err := fsutil.Replace(filepath.Join(l.db.dir, dbName+markedCorrupt), strings.NewReader(note), 0o600); err != nil {
		return fmt.Errorf("%w: mark the file as corrupt: %w", ErrDisk, err)
	}
	return nil
}

// mayMarkCorrupt returns ErrSetAsideBefore if databases in dir were set aside too recently or too often. A file dated
// in the future, because the clock was set back, counts towards maxSetAside but not as recent.
func mayMarkCorrupt(dir string, now time.Time) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("mvcc: %w", err)
	}
	there := 0
	for _, e := range entries {
		stamp, is := strings.CutPrefix(e.Name(), dbName+asideSuffix)
		if !is || isSidecar(stamp) {
			continue
		}
		there++
		at, err := time.Parse(asideTime, stamp[:min(len(stamp), len(asideTime))])
		if lately := err == nil && !at.After(now) && now.Sub(at) < markCorruptPause; lately || there >= maxSetAside {
			return fmt.Errorf("%w: %s", ErrSetAsideBefore, e.Name())
		}
	}
	return nil
}

// isSidecar reports whether name is an auxiliary file of a database.
func isSidecar(name string) bool {
	return slices.ContainsFunc(sidecarSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}

// checkTrusted returns ErrCorrupt if the database was marked corrupt. If the marker file belongs to a database that has
// since been replaced, checkTrusted removes the marker.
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

// A database that is set aside gets asideSuffix and the UTC time appended to its name.
const (
	asideSuffix = ".aside-"
	asideTime   = "20060102T150405"
)

// Exists reports whether dir holds a log.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, dbName))
	return err == nil
}

// SetAside renames the database of a closed data directory, so that an operator can inspect it, and returns the new
// path. The next Open creates a new database with a new incarnation.
func SetAside(dir string) (path string, err error) {
	lock, err := lockDir(dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	from := filepath.Join(dir, dbName)
	to, err := freeName(from + asideSuffix + time.Now().UTC().Format(asideTime))
	if err != nil {
		return "", err
	}
	if err := moveDatabase(from, to); err != nil {
		return "", fmt.Errorf("mvcc: set aside: %w", err)
	}
	return to, nil
}

// moveDatabase renames a database before its auxiliary files. If it is interrupted, Open discards those that remain.
func moveDatabase(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	if err := fsutil.SyncDir(filepath.Dir(from)); err != nil {
		return err
	}
	for _, suffix := range sidecarSuffixes {
		if err := os.Rename(from+suffix, to+suffix); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

// sidecarSuffixes lists the suffixes of the database's auxiliary files.
var sidecarSuffixes = []string{"-wal", "-shm", "-journal", journalSuffix, markedCorrupt, markedUnconfirmed, markedDisputed}

func freeName(name string) (string, error) {
	for i := range 1000 { // only a few files can be set aside in the same second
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

// checkFile runs check on the database at path, and distinguishes corruption from an unreadable disk, which SQLite
// doesn't always do. It reports corruption only if the file is readable and the check fails twice. If the second check
// passes, it still returns ErrDisk and leaves the decision to the next start, because closing the file outside SQLite
// has dropped SQLite's locks.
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

// quickCheck runs SQLite's structural check, which reads the whole file.
func quickCheck(ctx context.Context, c *sql.Conn) error {
	var result string
	if err := c.QueryRowContext(ctx, "PRAGMA quick_check(1)").Scan(&result); err != nil {
		return sqlfile.Wrap("check the file", err)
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

// CheckDisk returns nil if the disk is usable: it has room for a batch, the last failed read now succeeds, and a test
// write commits.
func (l *Log) CheckDisk(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := checkFree(l.db.dir); err != nil {
		return err
	}
	if err := l.values.checkReadable(ctx); err != nil {
		return err
	}
	return l.db.write("check", func(_ *writer, next *durable) error {
		next.changes++
		return nil
	})
}

// minFree is the free space at which a full disk counts as recovered. A batch has at most 4 MiB, and is written to both
// the WAL and the database. With less space, the next large batch would fail again.
const minFree = 8 << 20

// checkFree returns an ErrDisk if the data directory has less than minFree left for
// unprivileged users.
func checkFree(dir string) error {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return fmt.Errorf("%w: check the free space of %s: %w", ErrDisk, dir, err)
	}
	if free := st.Bavail * uint64(st.Bsize); free < minFree {
		return fmt.Errorf("%w: %w: %s has %d bytes free, at least %d are needed; make room, enlarge the disk, "+
			"or move the data directory to a larger one", ErrDisk, unix.ENOSPC, dir, free, minFree)
	}
	return nil
}

// checkReadable retries the last failed read. Values that have been removed since then are not an error.
func (v *valueFetcher) checkReadable(ctx context.Context) error {
	for {
		failed := v.unreadable.Load()
		if failed == nil {
			return nil
		}
		var wanted []kvbase.WantedValue
		for _, pos := range *failed {
			wanted = append(wanted, kvbase.WantedValue{Pos: pos, Into: new([]byte)})
		}
		if err := v.read(ctx, wanted, kvbase.Reading{}); err != nil && !errors.As(err, new(*kvbase.MissingError)) {
			return err
		}
		if v.unreadable.CompareAndSwap(failed, nil) {
			return nil
		}
	}
}

// reportUnreadable records the positions of a read that failed with ErrDisk or ErrCorrupt. It calls Options.ReadFailed
// for the first failure since the log was last healthy.
func (v *valueFetcher) reportUnreadable(err error, positions []kvbase.Pos) {
	if !errors.Is(err, ErrDisk) && !errors.Is(err, ErrCorrupt) {
		return
	}
	if v.unreadable.Swap(&positions) == nil {
		v.db.readFailed(err)
	}
}
