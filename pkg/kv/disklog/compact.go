package disklog

import (
	"context"
	"fmt"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// CompactRevision returns the oldest readable revision, or 0 before any compaction. After a read has returned
// ErrCompacted, the result is above the revision of that read.
func (l *Log) CompactRevision() record.Revision { return l.db.compactRevision() }

// Purged returns the revision up to which superseded records have been removed, or 0 if the full history is stored. No
// record above it is missing.
func (l *Log) Purged() record.Revision { return l.db.state.Load().purged }

// Compact durably makes rev the oldest readable revision. It takes effect atomically for reads and events; superseded
// records are removed later, in the background. It returns ErrCompacted if rev is already compacted, and ErrFutureRev
// if it is not published.
func (l *Log) Compact(ctx context.Context, rev record.Revision) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	err := l.db.write("compact", func(_ *writer, next *durable) error {
		if err := mayCompact(next.compact, l.db.publishedRevision(), rev); err != nil {
			return fmt.Errorf("%w: compaction to %d", err, rev)
		}
		next.compact = rev
		return nil
	})
	if err == nil {
		l.purger.wake()
	}
	return err
}

func mayCompact(compacted, published, rev record.Revision) error {
	switch {
	case rev <= compacted:
		return kvbase.ErrCompacted
	case rev > published:
		return kvbase.ErrFutureRev
	}
	return nil
}

// AwaitPurged blocks until the purge has gone as far as the logged position and the open copies allow, and its space is
// no longer in use, or until ctx is done.
func (l *Log) AwaitPurged(ctx context.Context) error {
	p := l.purger
	return p.rested.Await(ctx, nil, func() bool {
		st, target := p.target()
		return st.purged >= target && !p.trimDue(st) && !p.sweeper.due()
	})
}
