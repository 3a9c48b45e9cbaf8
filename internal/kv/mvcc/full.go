package mvcc

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/mattn/go-sqlite3"

	"github.com/netsy-io/netsy/internal/base/fsutil"
)

// This file has the ways out of a full disk. Package heal decides when a file may go.

// IsFull reports whether err says that the disk has no room.
func IsFull(err error) bool {
	var se sqlite3.Error
	return isFull(err) || errors.As(err, &se) && (se.Code == sqlite3.ErrFull || isFull(se.SystemErrno))
}

// Space describes a data directory's use of its disk.
type Space struct {
	Free     int64    // bytes
	Database int64    // bytes, with the WAL
	Aside    []string // the paths of the files that SetAside has moved away, unless they are empty
}

// SpaceOf looks at a data directory.
func SpaceOf(dir string) (Space, error) {
	entries, err := os.ReadDir(dir)
	s := Space{Free: diskOf(dir).free}
	for _, e := range entries {
		switch info, err := e.Info(); {
		case err != nil || !info.Mode().IsRegular() || info.Size() == 0:
		case e.Name() == dbName || e.Name() == dbName+"-wal":
			s.Database += info.Size()
		case strings.HasPrefix(e.Name(), dbName+aside) && !strings.HasSuffix(e.Name(), markedCorrupt):
			s.Aside = append(s.Aside, filepath.Join(dir, e.Name()))
		}
	}
	return s, err
}

// Remove deletes the database of a data directory that no process has open. The next Open makes a new incarnation.
func Remove(dir string) error {
	lock, err := lockDir(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	path := filepath.Join(dir, dbName)
	// The removal must be durable before the WAL goes, because without its WAL the database is an older one.
	if err := errors.Join(os.Remove(path), fsutil.SyncDir(dir)); err != nil {
		return fmt.Errorf("mvcc: remove the database: %w", err)
	}
	return dropStale(path)
}

// spareRoom is the size of the lock file. A node on a full disk can only heal if it can start, and a start has to write.
const spareRoom = 256 << 10

// useSpareRoom gives the spare room back if the disk is full.
func useSpareRoom(lock *os.File) {
	if diskOf(filepath.Dir(lock.Name())).free < spareRoom {
		_ = lock.Truncate(watermarkSize) // the write that needs the room will report the disk
	}
}

// keepSpareRoom takes as much of the spare room as the disk has.
func keepSpareRoom(lock *os.File) {
	const page = 4096 // see zerosAtOnce
	info, err := lock.Stat()
	if err != nil {
		return
	}
	for at, zeros := max(info.Size(), watermarkSize), make([]byte, page); at < spareRoom && err == nil; at += page - at%page {
		_, err = lock.WriteAt(zeros[at%page:], at)
	}
}
