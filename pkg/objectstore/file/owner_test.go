package file

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

func TestRootWritesForTheOwner(t *testing.T) {
	const owner = 65534
	dir := t.TempDir()
	s, err := Open(t.Context(), Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{dir, filepath.Join(dir, tempDir)} {
		if err := os.Chown(path, owner, owner); err != nil {
			t.Skip("only root can give a directory away:", err)
		}
	}
	if s, err = Open(t.Context(), Config{Dir: s.dir}); err == nil {
		_, err = s.Put(t.Context(), "a/b/c", []byte("x"), objectstore.Always())
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "a/b", "a/b/c"} {
		if fi, err := os.Stat(filepath.Join(dir, name)); err != nil || fi.Sys().(*syscall.Stat_t).Uid != owner {
			t.Errorf("%s isn't the owner's: %v", name, err)
		}
	}
}
