package disklog

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// SetAsideDir is the subdirectory of the data directory that holds records removed by a truncation or a load. Netsy
// never reads or deletes its files.
const SetAsideDir = "set-aside"

// setAside copies the stored records that are newer than the given revision into a data file, and makes that file
// durable. Call it before removing records that may be missing from the cluster's history. A node can't tell whether
// such records were ever acknowledged: after an accepted loss, its disk may hold the only copy of them.
//
// q must provide a consistent view of the database, because the records are read twice.
func (db *database) setAside(ctx context.Context, q sqlfile.Querier, after record.Revision) error {
	// Write the file as a snapshot, because snapshots may contain the gaps that compaction leaves.
	header := datafile.Header{Kind: datafile.Snapshot, CreatedAt: time.Now()}
	err := eachRecord(ctx, q, after+1, kvbase.MaxRevision, func(r *record.Record) error {
		header.RecordsCount++
		header.Epoch = r.Epoch
		return nil
	})
	if err != nil || header.RecordsCount == 0 {
		return err
	}
	path, footer, err := db.writeSetAside(ctx, q, after, header)
	if errors.As(err, new(*os.PathError)) || errors.As(err, new(*os.LinkError)) {
		err = fmt.Errorf("%w: %w", ErrDisk, err)
	}
	if err != nil {
		return fmt.Errorf("mvcc: setting aside the records after revision %d: %w", after, err)
	}
	db.logger.Warn("set aside records that the cluster's history may lack; netsyctl bucket datafile cat shows them",
		"event", logevent.RecordsSetAside, "path", path, "records", header.RecordsCount, "from", footer.First, "to", footer.Last)
	return nil
}

// writeSetAside writes the data file for setAside. The file name includes the records' checksum. So a retry with the
// same records overwrites the file, but different records with the same revisions get a separate file.
func (db *database) writeSetAside(ctx context.Context, q sqlfile.Querier, after record.Revision, h datafile.Header) (string, datafile.Footer, error) {
	dir := filepath.Join(db.dir, SetAsideDir)
	if err := fsutil.MkdirAll(dir, 0o700); err != nil {
		return "", datafile.Footer{}, err
	}
	fsutil.RemoveDrafts(dir)
	f, err := fsutil.NewDraft(dir)
	if err != nil {
		return "", datafile.Footer{}, err
	}
	defer f.Discard()
	buffered := bufio.NewWriter(f)
	w := datafile.NewWriter(buffered, h)
	var footer datafile.Footer
	if err = eachRecord(ctx, q, after+1, kvbase.MaxRevision, w.Write); err == nil {
		footer, err = w.Close()
	}
	if err = errors.Join(err, buffered.Flush()); err != nil {
		return "", footer, err
	}
	path := filepath.Join(dir, fmt.Sprintf("%d-%d-%016x.netsy", footer.First, footer.Last, footer.RecordsCRC))
	return path, footer, f.Replace(path)
}

// setAsideUnshared sets aside the stored records that can't be shown to be part of another copy of the history.
// epochEnds has that copy's last position in each epoch, ascending.
func (db *database) setAsideUnshared(ctx context.Context, epochEnds []record.Pos) error {
	return db.read(ctx, "set aside", func(tx sqlfile.Querier) error {
		shared, err := lastShared(epochEnds, func(rev record.Revision) (record.Pos, error) {
			return block.NewestUpTo(ctx, tx, rev)
		})
		if err != nil {
			return err
		}
		return db.setAside(ctx, tx, shared)
	})
}

// lastShared returns the newest revision up to which the local copy is certainly part of another history, or 0.
// epochEnds has that history's last known position in each epoch, ascending. newest returns the position of the last
// local record at or below a revision, or zero.
//
// One Primary assigns all revisions of an epoch. So a history that has a record of an epoch also has the epoch's
// earlier records and everything before them, even if compaction has removed them since.
func lastShared(epochEnds []record.Pos, newest func(record.Revision) (record.Pos, error)) (record.Revision, error) {
	for _, end := range slices.Backward(epochEnds) {
		local, err := newest(end.Revision)
		if err != nil || local.Revision == 0 || local.Epoch == end.Epoch {
			return local.Revision, err
		}
	}
	return 0, nil
}
