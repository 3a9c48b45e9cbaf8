package bucket

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// Keys that describe a copy in a second bucket. See backup/DESIGN.md.
const (
	CopyPrefix       = "copy/"
	CopyKey          = CopyPrefix + "source.json"   // marks the bucket as a copy, and names its source
	CopyMoveKey      = CopyPrefix + "move.json"     // marks the bucket as the destination of a move
	CopyReplacedKey  = CopyPrefix + "replaced.json" // says that a restore has replaced the source's cluster
	CopyBatchPrefix  = CopyPrefix + "batches/"      // each object lists the slots of chunks that are uploaded in parallel
	CopyOriginPrefix = CopyPrefix + "origins/"      // each object names a snapshot from which the copy resumed after a gap

	// BackupReportKey is in the cluster's own bucket, and records the copy's progress.
	BackupReportKey = "backup.json"
)

// maxBatchNote bounds the list of a batch's slots, which takes at most 20 bytes for each chunk.
const maxBatchNote = 1 << 20

// CopyOriginKey returns the key of a note which records that chunks before the snapshot at rev may be missing.
func CopyOriginKey(rev record.Revision) string { return CopyOriginPrefix + rev.Key() + ".json" }

// CopyBatchKey is the key of a batch's note. Notes sort by their last slot.
func CopyBatchKey(first, last record.Revision) string {
	return CopyBatchPrefix + last.Key() + "-" + first.Key() + ".json"
}

// IsCopy reports whether the bucket is a copy in which no cluster runs.
func (c *Contents) IsCopy() bool { return c.Has(CopyKey) && !c.Has(registry.ClusterKey) }

// CopyOrigin returns the newest snapshot from which a copy resumed after a gap, or 0.
func (c *Contents) CopyOrigin() record.Revision {
	for _, s := range slices.Backward(c.Snapshots) {
		if c.Has(CopyOriginKey(s.Revision)) {
			return s.Revision
		}
	}
	return 0
}

// trim takes the chunks listed above the given revision, and removes those that are not part of the log. These are the
// fence of a retired log and, in a copy, the chunks that follow an unfinished upload. The snapshots are used only for a
// copy, and must have been listed before the chunks.
func trim(ctx context.Context, st objectstore.Store, chunks, snapshots []objectlog.File, after record.Revision, isCopy bool) ([]objectlog.File, error) {
	n := len(chunks)
	if n == 0 {
		return chunks, nil
	}
	if !isCopy {
		var fenced bool
		err := retry.Request(ctx, func() (err error) {
			fenced, err = objectlog.HoldsFence(ctx, st, chunks[n-1].Info)
			return err
		})
		if fenced {
			n--
		}
		return chunks[:n], err
	}
	if len(snapshots) > 0 {
		after = max(after, snapshots[len(snapshots)-1].Revision)
	}
	tail, err := finished(ctx, st, after, chunks[n-1].Revision)
	return append(slices.DeleteFunc(chunks, func(f objectlog.File) bool { return f.Revision > after }), tail...), err
}

// ChunksAfter lists the chunks of the log that begin after a revision, ascending.
func ChunksAfter(ctx context.Context, st objectstore.Store, after record.Revision) ([]objectlog.File, error) {
	listed, err := ListLog(ctx, st, after)
	return listed.Files, err
}

// ListLog is like ChunksAfter, and also returns the strays among those chunks.
func ListLog(ctx context.Context, st objectstore.Store, after record.Revision) (objectlog.Listing, error) {
	var snapshots []objectlog.File
	isCopy := false
	err := retry.Request(ctx, func() error {
		// A bucket with a cluster.json is not a copy. Check that first, because a node's policy doesn't let it read
		// CopyKey.
		_, err := st.Stat(ctx, registry.ClusterKey)
		if err != nil && !objectstore.Retryable(err) {
			_, err = st.Stat(ctx, CopyKey)
			isCopy = err == nil
		}
		return err
	})
	if isCopy {
		snapshots, err = Snapshots(ctx, st)
	}
	if err != nil && !Gone(err) {
		return objectlog.Listing{}, err
	}
	listed, err := objectlog.ListChunks(ctx, st, after)
	if err != nil {
		return objectlog.Listing{}, err
	}
	listed.Files, err = trim(ctx, st, listed.Files, snapshots, after, isCopy)
	return listed, err
}

// Slots lists every slot above a revision that holds an object, ascending.
func Slots(ctx context.Context, st objectstore.Store, after record.Revision) ([]objectlog.File, error) {
	listed, err := objectlog.ListChunks(ctx, st, after)
	return listed.Files, err
}

// finished lists a copy's chunks in the range (after, last], and stops at the first unfinished upload. The upper bound
// must come from an earlier listing.
//
// The batch notes must be read before the new listing. A slot in the range that is still empty then belongs to a batch
// that started before the earlier listing and hasn't finished, so the batch's note existed when the notes were read.
func finished(ctx context.Context, st objectstore.Store, after, last record.Revision) ([]objectlog.File, error) {
	if last <= after {
		return nil, nil
	}
	announced, err := announcedSlots(ctx, st, last)
	if err != nil {
		return nil, err
	}
	listed, err := Slots(ctx, st, after)
	return beforeHole(listed, announced, after, last), err
}

// beforeHole returns the listed chunks up to the end of the range (after, last]. It stops early at the first slot in
// that range that a batch has announced but that is still empty.
func beforeHole(listed []objectlog.File, announced []record.Revision, after, last record.Revision) []objectlog.File {
	bySlot := func(f objectlog.File, slot record.Revision) int { return cmp.Compare(f.Revision, slot) }
	for _, slot := range announced {
		if _, there := slices.BinarySearchFunc(listed, slot, bySlot); !there && slot > after {
			last = min(last, slot-1)
		}
	}
	n, _ := slices.BinarySearchFunc(listed, last+1, bySlot)
	return listed[:n]
}

// announcedSlots returns the slots of the batches that end at or above the given revision. Earlier batches are
// complete.
func announcedSlots(ctx context.Context, st objectstore.Store, last record.Revision) (slots []record.Revision, err error) {
	err = retry.Request(ctx, func() error {
		slots = nil
		return objectstore.ListAll(ctx, st, CopyBatchPrefix, CopyBatchPrefix+last.Key(), func(o objectstore.Info) error {
			b, _, err := objectstore.ReadAll(ctx, st, o.Key, maxBatchNote)
			if Gone(err) {
				return nil // the batch has finished
			}
			if err != nil {
				return err
			}
			var batch []record.Revision
			if err := json.Unmarshal(b, &batch); err != nil {
				return fmt.Errorf("%s is damaged; delete it: %w", o.Key, err)
			}
			slots = append(slots, batch...)
			return nil
		})
	})
	return slots, err
}

// isBackupKey reports whether key is one of a copier's metadata objects.
func isBackupKey(key string) bool {
	return key == BackupReportKey || strings.HasPrefix(key, CopyPrefix)
}
