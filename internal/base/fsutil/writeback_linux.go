package fsutil

import (
	"os"

	"golang.org/x/sys/unix"
)

// StartWriteback has the disk begin to write the changed pages of f, so that a later sync has less to wait for. It makes
// nothing durable. It doesn't wait for the writes, so it leaves their errors for that sync to report.
func StartWriteback(f *os.File) {
	_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // a refusal only costs time
}
