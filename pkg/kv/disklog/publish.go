package disklog

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/record"
)

// Publish records that the revisions up to rev are committed, and that readers may see them. From then on the Log refuses
// to remove them. It doesn't touch the disk, so after Open nothing is published.
//
// It returns ErrNotStored if rev is beyond the tail, and ErrRevisionBack if it is below the published revision.
func (l *Log) Publish(rev record.Revision) error {
	l.db.publishMu.Lock()
	defer l.db.publishMu.Unlock()
	if have := l.db.publishedRevision(); rev < have {
		return fmt.Errorf("%w: %d to %d", ErrRevisionBack, have, rev)
	}
	if tail := l.Tail().Revision; rev > tail {
		return fmt.Errorf("%w: revision %d, stored up to %d", ErrNotStored, rev, tail)
	}
	l.db.published.Store(int64(rev))
	return nil
}

// NotePublished writes the published revision to the watermark, without a sync. If the Log has to set records aside after a
// restart, it can then tell whether they were committed. Publish doesn't do this itself, because it must not wait for the disk.
func (l *Log) NotePublished() {
	published := l.db.publishedRevision()
	l.db.watermark.update(func(m *watermark) { m.committed = max(m.committed, published) })
}

// CommittedSetAside returns how many committed revisions the log has set aside since Open: the cluster has lost them.
func (l *Log) CommittedSetAside() int64 { return l.db.committedSetAside.Load() }

// KnownCommitted returns the last revision that this copy is known to have published, also before a
// restart. Later revisions may be committed too.
func (l *Log) KnownCommitted() record.Revision {
	l.db.watermark.mu.Lock()
	defer l.db.watermark.mu.Unlock()
	return max(l.db.watermark.mark.committed, l.db.publishedRevision())
}
