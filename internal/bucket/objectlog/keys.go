package objectlog

import (
	"context"
	"fmt"
	"strings"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Key prefixes of chunks and snapshots.
const (
	ChunkPrefix    = "chunks/"
	SnapshotPrefix = "snapshots/"
)

const suffix = ".netsy"

// ChunkKey returns the key of the chunk that begins at the given revision.
func ChunkKey(first record.Revision) string { return ChunkPrefix + first.Key() + suffix }

// SnapshotKey returns the key of the snapshot that ends at the given revision.
func SnapshotKey(last record.Revision) string { return SnapshotPrefix + last.Key() + suffix }

// ParseChunkKey is the inverse of ChunkKey. It returns ErrForeignKey for any other key.
func ParseChunkKey(key string) (record.Revision, error) { return parseKey(ChunkPrefix, key) }

// ParseSnapshotKey is the inverse of SnapshotKey. It returns ErrForeignKey for any other key.
func ParseSnapshotKey(key string) (record.Revision, error) { return parseKey(SnapshotPrefix, key) }

// parseKey is the inverse of ChunkKey and SnapshotKey. Other keys are errors, and are not skipped: such an object may
// be a renamed chunk, and skipping it would leave an unexplained gap.
func parseKey(prefix, key string) (record.Revision, error) {
	name, ok := strings.CutPrefix(key, prefix)
	digits, ok2 := strings.CutSuffix(name, suffix)
	rev, err := record.ParseRevisionKey(digits)
	if !ok || !ok2 || err != nil || rev < 1 {
		return 0, &ChainError{Kind: ErrForeignKey, Key: key, Err: fmt.Errorf("not of the form %s; move it away from %s", prefix+"{revision:019d}"+suffix, prefix)}
	}
	return rev, nil
}

// slot is a listed chunk.
type slot struct {
	first record.Revision
	size  int64
}

// listPage lists one page of the keys that have the given prefix, starting after the given revision.
func (l *Log) listPage(ctx context.Context, prefix string, after record.Revision, limit, attempts int) (slots []slot, more bool, err error) {
	var page objectstore.Page
	err = l.retry(ctx, "list", attempts, func() (err error) {
		page, err = l.store.List(ctx, prefix, prefix+after.Key()+suffix, limit)
		if n := len(page.Objects); err == nil && n > 0 && !page.More && prefix == ChunkPrefix {
			var fenced bool
			if fenced, err = HoldsFence(ctx, l.store, page.Objects[n-1]); fenced { // for readers, the log ends before the fence
				page.Objects = page.Objects[:n-1]
			}
		}
		return err
	})
	if err != nil {
		return nil, false, err
	}
	for _, o := range page.Objects {
		rev, err := parseKey(prefix, o.Key)
		if err != nil {
			return nil, false, err
		}
		slots = append(slots, slot{rev, o.Size})
	}
	return slots, page.More && len(slots) > 0, nil
}

// snapshots returns the revisions of all snapshots, in ascending order. A bucket holds only a few.
func (l *Log) snapshots(ctx context.Context) (revs []record.Revision, err error) {
	var listed Snapshots
	err = l.retry(ctx, "list", readAttempts, func() (err error) {
		listed, err = ListSnapshots(ctx, l.store)
		return err
	})
	if err != nil {
		return nil, err
	}
	files, err := listed.Strict()
	for _, f := range files {
		revs = append(revs, f.Revision)
	}
	return revs, err
}

// locateSpan is the size of the first range of revisions that Log.locate searches. The slots of that many revisions
// always fit on one page of a listing.
const locateSpan = 1000

// locate finds the last occupied slot in (floor, target]. Object stores list only forwards, so it searches growing
// ranges below target, to avoid listing a long log from the start.
func (l *Log) locate(ctx context.Context, floor, target record.Revision) (found slot, ok bool, err error) {
	if floor >= target {
		return slot{}, false, nil
	}
	for span := record.Revision(locateSpan); ; span *= 64 {
		from := floor
		if span < (target-floor)/64 { // the range is still far from the lower bound, so growing it can't overflow
			from = target - span
		}
		found, ok, err = l.lastIn(ctx, from, target)
		if ok || err != nil || from == floor {
			return found, ok, err
		}
	}
}

func (l *Log) lastIn(ctx context.Context, after, target record.Revision) (found slot, ok bool, err error) {
	for {
		slots, more, err := l.listPage(ctx, ChunkPrefix, after, 0, readAttempts)
		if err != nil {
			return slot{}, false, err
		}
		for _, s := range slots {
			if s.first > target {
				return found, ok, nil
			}
			found, ok, after = s, true, s.first
		}
		if !more {
			return found, ok, nil
		}
	}
}
