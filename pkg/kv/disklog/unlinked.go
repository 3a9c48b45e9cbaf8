package disklog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
)

// ErrUnlinked means that a file of an open log was deleted, moved or replaced. The log still works, but the next
// Open will not find what it holds.
var ErrUnlinked = errors.New("mvcc: a file in the data directory was deleted, moved or replaced while in use")

const (
	// linkCheckInterval is the time for which a node can acknowledge writes to a file that has lost its name.
	linkCheckInterval = 5 * time.Second
	// connectPatience bounds the time for which connectReaders keeps connections from other readers.
	connectPatience = 100 * time.Millisecond
)

// AwaitUnlinked returns ErrUnlinked once the database, its WAL or the journal has lost its name, or nil when ctx ends.
func (l *Log) AwaitUnlinked(ctx context.Context) error {
	var connectedTo *fs.FileInfo // the WAL that all readers have opened
	for {
		if err := l.db.checkLinked(); err != nil {
			return err
		}
		wal := l.db.wal.Load()
		mayLackFiles := wal != connectedTo || l.db.readDB.Stats().OpenConnections < readers
		if wal != nil && mayLackFiles && l.db.connectReaders(ctx) {
			connectedTo = wal
		}
		if wait.For(ctx, linkCheckInterval) != nil {
			return nil
		}
	}
}

func (db *database) checkLinked() error {
	path := db.file.Name()
	if db, err := db.file.Stat(); err == nil && lostName(path, db) {
		return fmt.Errorf("%w: %s", ErrUnlinked, path)
	}
	if db.journalFile != nil && lostName(path+journalSuffix, db.journalFile) {
		return fmt.Errorf("%w: %s", ErrUnlinked, path+journalSuffix)
	}
	// Load the WAL's identity again, because leaveWAL may have deleted that file meanwhile.
	if wal := db.wal.Load(); wal != nil && lostName(path+"-wal", *wal) && db.wal.Load() == wal {
		return fmt.Errorf("%w: %s-wal", ErrUnlinked, path)
	}
	return nil
}

// lostName reports whether path is known to name no file, or another one. A disk that fails to answer proves neither.
func lostName(path string, opened fs.FileInfo) bool {
	named, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist) || (err == nil && !os.SameFile(named, opened))
}

// noteWAL remembers which file the WAL is, if there is one.
func (db *database) noteWAL() {
	if wal, err := os.Stat(db.file.Name() + "-wal"); err == nil {
		db.wal.Store(&wal)
	}
}

// connectReaders has every connection of the pool open the database and the WAL, and reports whether they all did.
// SQLite opens both by name, so a node could not otherwise read the records of an unlinked file in order to upload them.
func (db *database) connectReaders(ctx context.Context) bool {
	select {
	case db.collecting <- struct{}{}:
		defer func() { <-db.collecting }()
	default:
		return false // a load is about to replace the connections
	}
	ctx, cancel := context.WithTimeout(ctx, connectPatience)
	defer cancel()
	for range readers {
		c, err := db.readDB.Conn(ctx)
		if err != nil {
			return false
		}
		defer c.Close()
		if c.QueryRowContext(context.WithoutCancel(ctx), "SELECT count(*) FROM meta").Scan(new(int)) != nil {
			return false
		}
	}
	return true
}
