package file

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// dirs creates directories and remembers which ones this process has made durable. An existing directory isn't
// necessarily durable, because its creator may have crashed before syncing. The store never removes directories, and
// the key layout needs only a handful.
type dirs struct {
	sys  sys
	root string

	mu    sync.Mutex
	known map[string]bool // slash-separated, relative to root
}

func newDirs(sys sys, root string) *dirs {
	return &dirs{sys: sys, root: root, known: map[string]bool{".": true}}
}

// ensure durably creates dir and its parents below root.
func (d *dirs) ensure(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.known[dir] {
		return nil
	}
	parent := d.root
	for segment := range strings.SplitSeq(dir, "/") {
		path := filepath.Join(parent, segment)
		if err := makeDir(path); err != nil {
			return err
		}
		inheritOwner(path, func(uid, gid int) error { return os.Lchown(path, uid, gid) })
		if err := d.sys.syncDir(parent); err != nil {
			return err
		}
		parent = path
	}
	d.known[dir] = true
	return nil
}

// forget clears the cache after a directory was found to be missing.
func (d *dirs) forget() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.known = map[string]bool{".": true}
}

func makeDir(path string) error {
	err := os.Mkdir(path, 0o700)
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	fi, err := os.Stat(path)
	if err == nil && !fi.IsDir() {
		err = fmt.Errorf("%w: %s is an object, no key can be below it", errUnsuitable, path)
	}
	return err
}

// inheritOwner changes a new file's owner to the store's owner, if the process runs as root. Otherwise, running
// netsyctl under sudo would leave objects that the node can't read. Failures are ignored, because the node's read error
// will name the file.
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
