package file

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// The store creates all its files and directories here, so that each gets the owner of the directory that holds it.
// Otherwise netsyctl under sudo would leave a lock or objects that the node's account can't open.
// The store's own directory is not made here: the owner of its parent may be anybody, and must not get the data.

// createFile creates a file, and fails with fs.ErrExist if the name is taken.
func createFile(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		inheritOwner(path, f.Chown)
	}
	return f, err
}

// makeDir creates a directory unless it exists.
func makeDir(path string) error {
	err := os.Mkdir(path, 0o700)
	if err == nil {
		inheritOwner(path, func(uid, gid int) error { return os.Lchown(path, uid, gid) })
	}
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	fi, err := os.Stat(path)
	if err == nil && !fi.IsDir() {
		err = fmt.Errorf("%w: %s is an object, no key can be below it", errUnsuitable, path)
	}
	return err
}

// inheritOwner gives what root has just created to the owner of its directory. It must not be called for a name that
// existed, which that owner may have linked to one of root's files. Failures are ignored, because the node's error will
// name the file.
func inheritOwner(path string, chown func(uid, gid int) error) {
	if os.Geteuid() != 0 {
		return
	}
	if parent, err := os.Stat(filepath.Dir(path)); err == nil {
		if st := parent.Sys().(*syscall.Stat_t); st.Uid != 0 {
			_ = chown(int(st.Uid), int(st.Gid))
		}
	}
}
