//go:build !linux

package journal

import (
	"os"

	"golang.org/x/sys/unix"
)

// dataFile syncs as SQLite does. On macOS, os.File.Sync would also flush the drive, which takes many times as long.
type dataFile struct{ *os.File }

func (f dataFile) Sync() error { return os.NewSyscallError("fsync", unix.Fsync(int(f.Fd()))) }

// bypassCache leaves f as it is, because only Linux states an alignment for direct I/O.
func bypassCache(*os.File) (align int, direct bool) { return 0, false }
