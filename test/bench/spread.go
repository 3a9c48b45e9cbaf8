package main

import (
	"os"

	"golang.org/x/sys/unix"
)

// topDir is ext4's attribute T (chattr(1)), which spreads a directory's subdirectories over the disk.
const topDir = 0x20000

// spread asks ext4 to place each server's directory in another block group. Without a journal, ext4 skips recently
// deleted inodes one by one, so creating files would get slower with each study. Other file systems reject the request.
func spread(dir string) {
	f, err := os.Open(dir)
	if err != nil {
		return
	}
	defer f.Close()
	flags, err := unix.IoctlGetInt(int(f.Fd()), unix.FS_IOC_GETFLAGS)
	if err != nil {
		return
	}
	_ = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, flags|topDir)
}
