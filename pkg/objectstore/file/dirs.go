package file

import (
	"path/filepath"
	"strings"
	"sync"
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
