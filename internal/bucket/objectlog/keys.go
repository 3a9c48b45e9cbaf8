package objectlog

import (
	"context"
	"fmt"
	"strings"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// What the keys of all chunks, and of all snapshots, begin with.
const (
	ChunkPrefix    = "chunks/"
	SnapshotPrefix = "snapshots/"
)

const suffix = ".netsy"

// ChunkKey is the slot of the chunk whose first revision is first.
func ChunkKey(first record.Revision) string { return ChunkPrefix + first.Key() + suffix }

// SnapshotKey is the key of the snapshot that goes up to last.
func SnapshotKey(last record.Revision) string { return SnapshotPrefix + last.Key() + suffix }

// ParseChunkKey is the inverse of ChunkKey. Another key is an ErrForeignKey.
func ParseChunkKey(key string) (record.Revision, error) { return parseKey(ChunkPrefix, key) }

// ParseSnapshotKey is the inverse of SnapshotKey. Another key is an ErrForeignKey.
func ParseSnapshotKey(key string) (record.Revision, error) { return parseKey(SnapshotPrefix, key) }

// parseKey is the inverse of ChunkKey and SnapshotKey. Anything else under the
// prefixes is an error rather than passed over: a file that a person or a tool put
// there may be a chunk under a wrong name, and a gap that nobody can explain.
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

// listPage lists up to a page of the keys of revisions above after.
func (l *Log) listPage(ctx context.Context, prefix string, after record.Revision, limit, attempts int) (slots []slot, more bool, err error) {
	var page objectstore.Page
	err = l.retry(ctx, "list", attempts, func() (err error) {
		page, err = l.store.List(ctx, prefix, prefix+after.Key()+suffix, limit)
		if n := len(page.Objects); err == nil && n > 0 && !page.More && prefix == ChunkPrefix {
			var fenced bool
			if fenced, err = HoldsFence(ctx, l.store, page.Objects[n-1]); fenced { // readers see the log end there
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

// snapshots lists the revisions of all snapshots, ascending. There are few.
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

// locateSpan is the number of revisions below its target that locate looks at first:
// they can't be more slots than fit on one page.
const locateSpan = 1000

// locate finds the last slot above floor and up to target. Object storage lists only
// forwards, so it looks at ever wider spans below target, instead of listing a log
// of any length from its beginning.
func (l *Log) locate(ctx context.Context, floor, target record.Revision) (found slot, ok bool, err error) {
	if floor >= target {
		return slot{}, false, nil
	}
	for span := record.Revision(locateSpan); ; span *= 64 {
		from := floor
		if span < (target-floor)/64 { // far from the end, and from overflow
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
