package backup

import (
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/record"
)

// The rules by which the copy grows. They are pure.

// errBroken means that the source's log can't be followed beyond the end of the copy.
var errBroken = errors.New("the source's log can't be followed")

// tip is where the copy's log ends. The zero tip is that of an empty copy.
type tip struct {
	record.Pos
	slot   record.Revision // of the last chunk; 0 if the log ends in a snapshot
	record *record.Record  // a record of the last revision, without its value; nil after a snapshot, or without the key
}

func tipOf(c *bucket.Chunk) tip {
	last := c.Records[len(c.Records)-1]
	return tip{last.Pos(), c.Revision, &record.Record{LeaderID: last.LeaderID, CreatedAt: last.CreatedAt}}
}

// next returns why a slot of the source doesn't continue the copy, or nil if it does.
func (t tip) next(c *bucket.Chunk) error {
	switch {
	case c.Revision != t.Revision+1:
		return fmt.Errorf("%s is missing", objectlog.ChunkKey(t.Revision+1))
	case c.Err != nil:
		return c.Err
	case len(c.Records) == 0:
		return fmt.Errorf("%s is a tombstone", c.Key)
	case c.Records[0].Epoch < t.Epoch:
		return fmt.Errorf("%s is of epoch %d, which can't follow %v", c.Key, c.Records[0].Epoch, t.Pos)
	}
	return nil
}

// agrees returns an error if a record of the source can't be of the copy's history. The time tells two histories apart
// that gave out one epoch twice, as they may after a bucket was rolled back.
func (t tip) agrees(r *record.Record) error {
	same := r.Epoch == t.Epoch && (t.record == nil || r.LeaderID == t.record.LeaderID && r.CreatedAt.Equal(t.record.CreatedAt))
	if r.Revision == t.Revision && !same || r.Revision < t.Revision && r.Epoch > t.Epoch || r.Revision > t.Revision && r.Epoch < t.Epoch {
		return fmt.Errorf("%w: its record %v doesn't go with the copy's last record, %v", ErrOtherHistory, r.Pos(), t.Pos)
	}
	return nil
}

// foundIn returns an error if what the source has of the copy's last revision shows another history, or a shorter one.
func (t tip) foundIn(source objectlog.Lookup) error {
	switch {
	case source.Record != nil:
		return t.agrees(source.Record)
	case source.Snapshot < t.Revision && !source.LaterChunks:
		return fmt.Errorf("%w: its log ends before revision %d, which the copy has", ErrOtherHistory, t.Revision)
	}
	return nil
}

// trusted reports whether the source's slots after the tip can't have been freed, and so can't hold the chunk of a
// deposed Primary. snapshots must have been listed after those slots were read.
func (t tip) trusted(snapshots []bucket.File) bool {
	return objectlog.FreedUpTo(snapshots, 0) <= t.Revision
}

// newest returns the revision of the last of the snapshots, or 0.
func newest(snapshots []bucket.File) record.Revision {
	if len(snapshots) == 0 {
		return 0
	}
	return snapshots[len(snapshots)-1].Revision
}

// A batch is what the copier holds in memory at a time.
const (
	batchChunks = 256
	batchBytes  = 32 << 20
)

// batchLen returns how many of the files make the next batch: at least one, unless there is none.
func batchLen(files []bucket.File) (n int) {
	for size := int64(0); n < min(len(files), batchChunks) && (n == 0 || size+files[n].Size <= batchBytes); n++ {
		size += files[n].Size
	}
	return n
}
