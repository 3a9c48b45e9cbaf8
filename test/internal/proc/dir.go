//go:build linux

package proc

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Dir creates a directory for one test, in memory if possible: kill -9 leaves the page cache intact, so a disk would
// only slow the test down. The directory is removed after the test, unless NETSY_TEST_KEEP names a place to keep it.
func Dir(t testing.TB) string {
	t.Helper()
	keep := os.Getenv("NETSY_TEST_KEEP")
	parent := keep
	if parent == "" {
		parent = MemoryDir()
	} else if err := os.MkdirAll(keep, 0o700); err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp(parent, "netsy-"+strings.ReplaceAll(t.Name(), "/", "-")+"-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if keep != "" {
			t.Log("kept", dir)
		} else if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// MemoryDir returns a directory in memory, or "" for the usual one.
func MemoryDir() string {
	const dir, room = "/dev/shm", 1 << 30
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil || unix.Access(dir, unix.W_OK) != nil || fs.Bavail*uint64(fs.Bsize) < room {
		return ""
	}
	return dir
}
