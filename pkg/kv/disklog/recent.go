package disklog

import (
	"context"
	"fmt"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// RecordsAfter calls fn with every published record after a position, in order. The caller must discard those records
// unless it returns nil. It returns ErrCompacted if some of them have been purged.
func (rr *RecordReader) RecordsAfter(ctx context.Context, after record.Pos, fn func(*record.Record) error) error {
	published := rr.db.publishedRevision()
	if published < after.Revision {
		return fmt.Errorf("this node has only reached revision %d of %d: %w", published, after.Revision, kvbase.ErrFutureRev)
	}
	epoch, stored, err := rr.EpochAt(ctx, after.Revision)
	if err != nil {
		return err
	}
	if stored && epoch != after.Epoch {
		return fmt.Errorf("this node has another history: its revision %d is of epoch %d, not %d", after.Revision, epoch, after.Epoch)
	}
	if err := rr.Records(ctx, after.Revision+1, published, fn); err != nil {
		return err
	}
	// The purged revision never decreases, so one check after the read shows that no record was purged during the read.
	return rr.db.read(ctx, "read the purged revision", func(tx sqlfile.Querier) error {
		purged, err := purgedAt(ctx, tx)
		if err == nil && purged > after.Revision {
			return kvbase.ErrCompacted
		}
		return err
	})
}

// RecordBytes returns the size of the keys and the uncompressed values that are stored for the
// revisions from..to. It reads no values.
func (rr *RecordReader) RecordBytes(ctx context.Context, from, to record.Revision) (total int, err error) {
	err = rr.db.read(ctx, "measure the history", func(tx sqlfile.Querier) error {
		reader := block.NewReader(ctx, tx, block.Live)
		defer reader.Close()
		for e, err := range reader.Revisions(from, to) {
			if err != nil {
				return err
			}
			total += len(e.Key) + e.Size
		}
		return nil
	})
	return total, err
}
