package disklog

import (
	"testing"

	"golang.org/x/sys/unix"
)

// SQLite's lock keeps other programs out of the file. Closing any descriptor of the file would release that lock.
func TestPrefetchKeepsSQLitesLock(t *testing.T) {
	dir := t.TempDir()
	s := reopen(t, openDir(t, dir), dir)
	lock := unix.Flock_t{Type: unix.F_RDLCK}
	if err := unix.FcntlFlock(s.db.file.Fd(), unix.F_OFD_GETLK, &lock); err != nil || lock.Type != unix.F_WRLCK {
		t.Errorf("the file has a lock of type %d: %v", lock.Type, err)
	}
}
