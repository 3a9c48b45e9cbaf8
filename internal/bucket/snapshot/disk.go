package snapshot

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/base/progress"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// DiskRecords calls fn with each record on a node's disk, in order. It also passes the disk's purged revision, up to
// which the disk has only the state and no history. It stops at fn's first error, and returns that error.
type DiskRecords func(ctx context.Context, fn func(r *record.Record, purged record.Revision) error) error

var errBeyondEnd = errors.New("snapshot: the record is beyond the end")

// FromDisk writes a node's records up to the given position to a finished draft in dir. The caller must close the
// draft. FromDisk fails unless the node has exactly that position, and each record is consistent with its key's
// previous record.
func FromDisk(ctx context.Context, dir, nodeID string, records DiskRecords, end record.Pos) (*Draft, error) {
	d, err := NewDraft(dir)
	if err != nil {
		return nil, err
	}
	trimmed, err := d.copyDisk(ctx, nodeID, records, end)
	if err == nil && !trimmed {
		return d, nil
	}
	defer d.Close()
	if err != nil {
		return nil, err
	}
	return d.reduced(dir, nil, d.info.Purged+2)
}

// copyDisk fills and finishes the draft. The result trimmed is true if the disk has already dropped records that were
// replaced at revision purged+1, which happens to large records. The earliest complete state is then the state at
// revision purged+1.
func (d *Draft) copyDisk(ctx context.Context, nodeID string, records DiskRecords, end record.Pos) (trimmed bool, err error) {
	keys, last := newKeys(0), record.Pos{}
	err = records(ctx, func(r *record.Record, purged record.Revision) error {
		if keys.purged, keys.sparse = purged, purged+1; r.Revision > end.Revision {
			return errBeyondEnd
		}
		last = r.Pos()
		progress.Advance(ctx)
		trimmed = trimmed || r.Revision == purged+1 && !r.Created && keys.newest(r.Key) == record.Place{}
		if err := keys.follow(r); err != nil {
			return err
		}
		return d.Write(r)
	})
	switch {
	case err != nil && !errors.Is(err, errBeyondEnd):
		return false, err
	case keys.purged >= end.Revision, trimmed && keys.purged+1 == end.Revision:
		return false, fmt.Errorf("snapshot: the node has compacted revision %d: try again after the next write", end.Revision)
	case last != end:
		return false, fmt.Errorf("snapshot: the node's records lead to %v, and not to %v", last, end)
	}
	_, err = d.Finish(datafile.Header{LeaderID: nodeID, CreatedAt: time.Now().UTC(), Purged: keys.purged})
	return trimmed, err
}
