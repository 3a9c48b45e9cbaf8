package fsutil

import (
	"io/fs"
	"os"
	"syscall"
)

// MakePrivate takes the group's and the others' permissions from dir, unless it is shared. An operator may name /tmp or
// /var/lib by mistake, and closing such a directory would stop other programs. Errors are ignored, because a volume may
// belong to another account, or have no file modes.
func MakePrivate(dir string) {
	info, err := os.Stat(dir)
	if err != nil || isPrivate(info) || info.Mode()&fs.ModeSticky != 0 {
		return
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return
	}
	for _, e := range entries {
		// Each ext4 volume has lost+found, which belongs to root.
		if inner, err := e.Info(); e.Name() != "lost+found" && (err != nil || !isPrivate(inner)) {
			return
		}
	}
	_ = os.Chmod(dir, info.Mode()&^0o077)
}

// isPrivate reports whether only this process's account can use a file.
func isPrivate(info fs.FileInfo) bool {
	return info.Mode().Perm()&0o077 == 0 && int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
}
