package disklog

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

func TestUnlinkedFilesAreNoticed(t *testing.T) {
	replace := func(path string) error { return errors.Join(os.Remove(path), os.WriteFile(path, nil, 0o600)) }
	for name, c := range map[string]struct {
		slip func(dir string) error
		want error
	}{
		"nothing":              {func(string) error { return nil }, nil},
		"directory is deleted": {os.RemoveAll, ErrUnlinked},
		"directory is moved":   {func(dir string) error { return os.Rename(dir, dir+".old") }, ErrUnlinked},
		"database is replaced": {func(dir string) error { return replace(filepath.Join(dir, dbName)) }, ErrUnlinked},
		"only WAL is deleted":  {func(dir string) error { return os.Remove(filepath.Join(dir, dbName+"-wal")) }, ErrUnlinked},
		"journal is deleted":   {func(dir string) error { return os.Remove(filepath.Join(dir, journalName)) }, ErrUnlinked},
		"only WAL is replaced": {func(dir string) error { return replace(filepath.Join(dir, dbName+"-wal")) }, ErrUnlinked},
	} {
		t.Run(name, func(t *testing.T) {
			testutil.Bubble(t, func(t *testing.T) {
				dir := filepath.Join(t.TempDir(), "data")
				s := openDir(t, dir)
				// A load replaces the WAL, and closes all readers.
				testutil.Must(t, s.db.leaveWAL())
				testutil.Must(t, s.db.checkLinked())
				testutil.Must(t, s.db.resumeWAL())

				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				noticed := make(chan error)
				go func() { noticed <- s.AwaitUnlinked(ctx) }()
				synctest.Wait()
				testutil.Must(t, c.slip(dir))
				if err := <-noticed; !errors.Is(err, c.want) {
					t.Errorf("got %v, want %v", err, c.want)
				}
				testutil.Equal(t, "whether every reader can still read for an upload", s.db.connectReaders(t.Context()), true)
			})
		})
	}
}

// A load and connectReaders each need all connections. If each got some, the load would stall every write meanwhile.
func TestLoadDoesNotShareReadersWithTheirConnecting(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		s := openDir(t, t.TempDir())
		for range 20 { // the pool hands a free connection to a random waiter
			busy, err := s.db.readDB.Conn(t.Context())
			testutil.Must(t, err)
			connected, left := make(chan bool), make(chan error)
			go func() { connected <- s.db.connectReaders(t.Context()) }()
			synctest.Wait()
			go func() { left <- s.db.leaveWAL() }()
			synctest.Wait()
			busy.Close()
			testutil.Equal(t, "whether all readers are connected", <-connected, true)
			testutil.Must(t, <-left)
			testutil.Must(t, s.db.resumeWAL())
		}
	})
}
