package fsutil

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Create writes a new file. The error is fs.ErrExist if the path is taken.
func Create(path string, content io.Reader, perm fs.FileMode) error {
	return write(path, content, perm, (*Draft).Create)
}

// Replace writes a file, which takes the place of any file at the path in one step.
func Replace(path string, content io.Reader, perm fs.FileMode) error {
	return write(path, content, perm, (*Draft).Replace)
}

func write(path string, content io.Reader, perm fs.FileMode, publish func(*Draft, string) error) error {
	d, err := NewDraft(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer d.Discard()
	if _, err := io.Copy(d.File, content); err != nil {
		return err
	}
	if perm != draftPerm {
		if err := d.Chmod(perm); err != nil {
			return err
		}
	}
	return publish(d, path)
}

const (
	draftPrefix = "netsy-draft-"
	draftPerm   = 0o600 // as os.CreateTemp sets it
)

// Draft is a file under a temporary name, which only its owner can read. Create or Replace gives it its real name.
type Draft struct{ *os.File }

// NewDraft makes an empty draft in dir ("" is os.TempDir). The caller defers Discard.
func NewDraft(dir string) (*Draft, error) {
	f, err := os.CreateTemp(dir, draftPrefix)
	if err != nil {
		return nil, err
	}
	return &Draft{f}, nil
}

// Create closes the draft and makes it durable under a path in its directory. The error is fs.ErrExist if the path is taken.
func (d *Draft) Create(path string) error { return d.publish(path, renameIfFree) }

// Replace is like Create, but takes the place of any file at the path.
func (d *Draft) Replace(path string) error { return d.publish(path, os.Rename) }

func (d *Draft) publish(path string, rename func(from, to string) error) error {
	if err := errors.Join(d.Sync(), d.Close()); err != nil {
		return err
	}
	if err := rename(d.Name(), path); err != nil {
		return err
	}
	return syncName(path)
}

// Discard closes the draft and removes its temporary name. After Create or Replace it does nothing.
func (d *Draft) Discard() {
	_ = d.Close()
	_ = os.Remove(d.Name())
}

func renameIfFree(from, to string) error {
	switch err := os.Link(from, to); {
	case err == nil:
		return os.Remove(from)
	case !errors.Is(err, fs.ErrPermission) && !errors.Is(err, errors.ErrUnsupported):
		return err
	}
	// The file system has no hard links, like FAT on a USB stick. An empty file reserves the name, and a crash may leave it.
	f, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, draftPerm)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Rename(from, to))
}

// RemoveDrafts removes the drafts that a crash left in dir, as far as it can. Nobody else may be writing a draft there.
func RemoveDrafts(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), draftPrefix) {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// Scratch makes a file in dir ("" is os.TempDir) that has no name, so that it disappears when it is closed or the process ends.
func Scratch(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, "netsy-scratch-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
