package disklog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/record"
)

// Suffixes of the marker files.
const (
	markedUnconfirmed = "-unconfirmed"
	markedDisputed    = "-disputed"
)

// Mark durably flags the records up to a revision as suspect. It is an empty file next to the database, so it fits on a
// full disk, earlier versions ignore it, and an operator can remove it. After a restart it covers all records.
type Mark struct {
	path    string
	through atomic.Int64 // 0 if the mark is not set

	mu     sync.Mutex // held while the file changes
	stored bool
}

// Unconfirmed returns the mark that is set while this copy and the bucket may share a wrong record, because one was
// made from the other.
func (l *Log) Unconfirmed() *Mark { return &l.unconfirmed }

// Disputed returns the mark that is set while this copy differs from another and has not been proven correct.
func (l *Log) Disputed() *Mark { return &l.disputed }

func (l *Log) readMarks() {
	for suffix, m := range map[string]*Mark{markedUnconfirmed: &l.unconfirmed, markedDisputed: &l.disputed} {
		m.path = filepath.Join(l.db.dir, dbName+suffix)
		if _, err := os.Stat(m.path); !errors.Is(err, os.ErrNotExist) {
			m.stored = true
			m.through.Store(int64(max(l.Tail().Revision, 1)))
		}
	}
}

// Through returns the last suspect revision, or 0. It never waits for the disk.
func (m *Mark) Through() record.Revision { return record.Revision(m.through.Load()) }

// IsSet reports whether any revision is suspect.
func (m *Mark) IsSet() bool { return m.Through() > 0 }

// Set extends the mark to rev. After an error, which wraps ErrDisk, the mark is set until the log is closed.
func (m *Mark) Set(rev record.Revision) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.through.Store(int64(max(m.Through(), rev)))
	if m.stored {
		return nil
	}
	if err := fsutil.Replace(m.path, strings.NewReader(""), 0o600); err != nil {
		return fmt.Errorf("%w: %w", ErrDisk, err)
	}
	m.stored = true
	return nil
}

// Clear removes the mark, unless it extends beyond rev.
func (m *Mark) Clear(rev record.Revision) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.IsSet() && m.Through() <= rev {
		m.through.Store(0)
		m.stored = false
		_ = os.Remove(m.path) // if the file remains, the node only repeats its comparison after a restart
	}
}
