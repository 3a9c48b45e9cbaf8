//go:build linux && cgo

// Package datasync has SQLite sync its files with fdatasync. SQLite does so itself where it is compiled with
// HAVE_FDATASYNC, as Linux distributions compile it, but go-sqlite3 doesn't. With fsync each commit also waits for the
// time of the log's last change to be written, for which most file systems commit their journal.
//
// The linker takes this definition of fsync before libc's, for all C code of the program. Go's own (*os.File).Sync
// doesn't call it.
package datasync

/*
#include <unistd.h>

int fsync(int fd) { return fdatasync(fd); }
*/
import "C"
