package file

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

const owner = 65534

// othersDir returns an empty directory that belongs to owner.
func othersDir(t *testing.T) string {
	dir := t.TempDir()
	if err := os.Chown(dir, owner, owner); err != nil {
		t.Skip("only root can give a directory away:", err)
	}
	return dir
}

func ownerOf(t *testing.T, path string) uint32 {
	fi, err := os.Stat(path)
	testutil.Must(t, err)
	return fi.Sys().(*syscall.Stat_t).Uid
}

func TestRootWritesForTheOwner(t *testing.T) {
	dir := othersDir(t)
	s, err := Open(t.Context(), Config{Dir: dir, Prefix: "p"})
	testutil.Must(t, err)
	writeAndCheck(t, s, owner)

	for _, name := range []string{"p", tempDir, lockName} {
		testutil.Must(t, os.RemoveAll(filepath.Join(s.dir, name)))
	}
	testutil.Must(t, s.Reopen(t.Context()))
	writeAndCheck(t, s, owner)
}

// The owner of a home directory or a mounted disk must not get the data that root stores below it.
func TestRootKeepsANewStore(t *testing.T) {
	s, err := Open(t.Context(), Config{Dir: filepath.Join(othersDir(t), "missing/bucket")})
	testutil.Must(t, err)
	writeAndCheck(t, s, 0)
}

// writeAndCheck writes an object, and checks the owner of everything in the store.
func writeAndCheck(t *testing.T, s *Store, want uint32) {
	for range 2 { // the second write leaves a spare file
		_, err := s.Put(t.Context(), "a/b/c", []byte("x"), objectstore.Always())
		testutil.Must(t, err)
	}
	testutil.Must(t, filepath.WalkDir(s.dir, func(path string, _ fs.DirEntry, err error) error {
		testutil.Equal(t, "the owner of "+path, ownerOf(t, path), want)
		return err
	}))
}

func TestRootGivesAwayNothingThatExisted(t *testing.T) {
	dir, roots := othersDir(t), filepath.Join(t.TempDir(), "file")
	testutil.Must(t, os.WriteFile(roots, nil, 0o600))
	testutil.Must(t, os.Symlink(roots, filepath.Join(dir, lockName)))
	_, err := Open(t.Context(), Config{Dir: dir})
	testutil.Must(t, err)
	testutil.Equal(t, "the owner of the link's target", ownerOf(t, roots), 0)
}
