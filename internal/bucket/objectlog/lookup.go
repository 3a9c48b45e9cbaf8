package objectlog

import (
	"context"
	"errors"
	"slices"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Lookup is what the bucket has of one revision.
type Lookup struct {
	Record      *record.Record  // the revision's first record; nil: no chunk holds it
	Snapshot    record.Revision // the newest one; 0: none. If it is at or above the revision, Record proves nothing
	AnyChunk    bool
	LaterChunks bool // a chunk begins after the revision
}

// Lookup looks for a revision without following the chain, so it also works in a log with holes. The order of its
// requests matters: a chunk that is appended meanwhile must not look like one behind a hole, and a chunk that is freed
// meanwhile must be explained by a snapshot.
func (l *Log) Lookup(ctx context.Context, rev record.Revision) (Lookup, error) {
	later, _, err := l.listPage(ctx, ChunkPrefix, rev, 1, readAttempts)
	if err != nil {
		return Lookup{}, err
	}
	s, ok, err := l.locate(ctx, 0, rev)
	if err != nil {
		return Lookup{}, err
	}
	found := Lookup{AnyChunk: ok || len(later) > 0, LaterChunks: len(later) > 0}
	if ok {
		ch, err := l.getChunk(ctx, s.first)
		if err != nil && !errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, ErrGap) {
			return Lookup{}, err
		}
		if i := slices.IndexFunc(ch.Records, func(r record.Record) bool { return r.Revision == rev }); i >= 0 {
			found.Record = &ch.Records[i]
		}
	}
	snapshots, err := l.snapshots(ctx)
	if n := len(snapshots); n > 0 {
		found.Snapshot = snapshots[n-1]
	}
	return found, err
}
