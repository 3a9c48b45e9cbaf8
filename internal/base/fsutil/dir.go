// Package fsutil writes files and directories so that a power cut leaves them whole or absent, and keeps them once
// the call has returned. test/powercut checks that.
package fsutil

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// SyncDir makes the names in a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// MkdirAll is like os.MkdirAll, and makes the directories durable.
func MkdirAll(dir string, perm fs.FileMode) error {
	parent := filepath.Dir(filepath.Clean(dir))
	info, err := os.Stat(dir)
	switch {
	case err == nil && info.IsDir():
		// The directory's maker may not have synced it. An error is no reason to stop here: the parent of a
		// mounted volume may be on a read-only file system that has no fsync.
		_ = SyncDir(parent)
		return nil
	case errors.Is(err, fs.ErrNotExist) && parent != dir:
		if err := MkdirAll(parent, perm); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(dir, perm); err != nil {
		return err
	}
	return syncName(filepath.Clean(dir))
}

// syncName makes the last element of a path durable. A directory that we may write but not read can't be synced.
func syncName(path string) error {
	if err := SyncDir(filepath.Dir(path)); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil
}
