package disklog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/mattn/go-sqlite3"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
)

// This file has helpers for recovering from a full disk. Package resync decides when a file may be deleted.

// IsFull reports whether err was caused by a full disk.
func IsFull(err error) bool {
	var se sqlite3.Error
	return fsutil.IsFull(err) || (errors.As(err, &se) && (se.Code == sqlite3.ErrFull || fsutil.IsFull(se.SystemErrno)))
}

// Space describes a data directory's use of its disk.
type Space struct {
	Free     int64    // bytes
	Database int64    // bytes, with the WAL and the journal
	Aside    []string // the paths of the files that SetAside has moved away, unless they are empty
	Replaced []string // the directories of SetReplacedAside
}

// SpaceOf returns the disk usage of a data directory.
func SpaceOf(dir string) (Space, error) {
	entries, err := os.ReadDir(dir)
	s := Space{Free: diskOf(dir).free}
	for _, e := range entries {
		switch info, err := e.Info(); {
		case e.IsDir() && strings.HasPrefix(e.Name(), replacedPrefix):
			s.Replaced = append(s.Replaced, filepath.Join(dir, e.Name()))
		case err != nil || !info.Mode().IsRegular() || info.Size() == 0:
		case e.Name() == dbName || e.Name() == dbName+"-wal" || e.Name() == dbName+journalSuffix:
			s.Database += info.Size()
		case strings.HasPrefix(e.Name(), dbName+asideSuffix) && !strings.HasSuffix(e.Name(), markedCorrupt):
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
	// The removal must be durable before the WAL is deleted, because without its WAL the database has an older state.
	if err := errors.Join(os.Remove(path), fsutil.SyncDir(dir)); err != nil {
		return fmt.Errorf("mvcc: remove the database: %w", err)
	}
	return dropStale(path)
}

// spareRoom is the disk space reserved in the lock file. A node can recover from a full disk only if it can start, and
// starting requires writes.
const spareRoom = 256 << 10

// useSpareRoom releases the reserved space if the disk is full.
func useSpareRoom(lock *os.File) {
	if diskOf(filepath.Dir(lock.Name())).free < spareRoom {
		_ = lock.Truncate(watermarkSize) // on failure, the next write reports the disk error
	}
}

// keepSpareRoom reserves up to spareRoom bytes, as far as the disk allows.
func keepSpareRoom(lock *os.File) {
	const page = 4096 // larger writes would make later ones slower; see fsutil.Lengthen
	info, err := lock.Stat()
	if err != nil {
		return
	}
	for at, zeros := max(info.Size(), watermarkSize), make([]byte, page); at < spareRoom && err == nil; at += page - at%page {
		_, err = lock.WriteAt(zeros[at%page:], at)
	}
}
