package objectlog

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// LogEnd describes the last record of the object log.
type LogEnd struct {
	Last    record.Pos // zero if the log is empty
	Key     string     // the chunk or snapshot that holds the record
	Written time.Time  // when that object was written, by the store's clock
}

// FindEnd finds the end of the object log, and verifies the last file. Instead of listing every chunk, it makes about
// 2*log2(n) single-key listings, where n is the number of revisions since the newest snapshot.
func FindEnd(ctx context.Context, store objectstore.Store) (LogEnd, error) {
	listed, err := ListSnapshots(ctx, store)
	if err != nil {
		return LogEnd{}, fmt.Errorf("objectlog: listing %s: %w", SnapshotPrefix, err)
	}
	if len(listed.Files)+len(listed.Foreign) == 0 { // the last chunk is never freed, so a log without snapshots or chunks is empty
		if _, found, err := firstBeyond(ctx, store, ChunkPrefix, 0); err != nil || !found {
			return LogEnd{}, err
		}
	}
	var newest record.Revision
	for _, f := range listed.Files {
		newest = f.Revision
	}
	return findEnd(ctx, store, newest)
}

// FindEndAgain is like FindEnd, but starts its search at an earlier result. It makes about 2*log2(n) listings for n new
// revisions, and eight requests if the log has not grown.
func FindEndAgain(ctx context.Context, store objectstore.Store, before LogEnd) (LogEnd, error) {
	if before.Key == "" {
		return FindEnd(ctx, store)
	}
	return findEnd(ctx, store, keyRevision(before.Key))
}

// LastSlot returns the last slot of the log that holds an object, or 0. It reads no object, so it needs no key.
func LastSlot(ctx context.Context, store objectstore.Store) (record.Revision, error) {
	return lastKey(ctx, store, ChunkPrefix, 0)
}

// FindEndToShow is like FindEndAgain, but works without a master key, for status output. If the last file can't be
// decrypted, the result comes from its unauthenticated header, so it must be used only for display.
func FindEndToShow(ctx context.Context, store objectstore.Store, before LogEnd) (LogEnd, error) {
	end, err := FindEndAgain(ctx, store, before)
	if !errors.Is(err, datafile.ErrKey) {
		return end, err
	}
	h, headerErr := ReadHeader(ctx, store, end.Key)
	info, statErr := store.Stat(ctx, end.Key)
	if headerErr != nil || statErr != nil || !h.Encrypted() {
		return LogEnd{}, err
	}
	return LogEnd{Last: record.Pos{Epoch: h.Epoch, Revision: h.Last}, Key: end.Key, Written: info.Modified}, nil
}

// keyRevision returns the revision in the key of a chunk or snapshot, or 0 for any other key.
func keyRevision(key string) record.Revision {
	name := strings.TrimPrefix(strings.TrimPrefix(key, ChunkPrefix), SnapshotPrefix)
	rev, err := record.ParseRevisionKey(strings.TrimSuffix(name, suffix))
	if err != nil {
		return 0
	}
	return rev
}

// findEnd searches the keys at or above the given revision. If those objects have all been deleted, it searches the
// whole log. If the last file can't be read, only the result's Key is set.
func findEnd(ctx context.Context, store objectstore.Store, from record.Revision) (LogEnd, error) {
	chunk, err := lastKey(ctx, store, ChunkPrefix, from)
	if err != nil {
		return LogEnd{}, err
	}
	// List the snapshots second, because the compactor writes a snapshot before it deletes the chunks.
	snapshot, err := lastKey(ctx, store, SnapshotPrefix, from)
	if err != nil {
		return LogEnd{}, err
	}
	if chunk == 0 && snapshot == 0 {
		if from > 0 {
			return findEnd(ctx, store, 0)
		}
		return LogEnd{}, nil
	}
	// A snapshot is named after its last revision, a chunk after its first.
	after, key := chunk-1, ChunkKey(chunk)
	if chunk <= snapshot {
		after, key = snapshot, SnapshotKey(snapshot)
	}
	end, err := New(store, Options{}).Read(ctx, after, func(Chunk) error { return nil })
	if err != nil {
		return LogEnd{Key: key}, fmt.Errorf("objectlog: reading the end of the object log: %w", err)
	}
	if end.Chunk.Key != "" {
		key = end.Chunk.Key // a chunk may have been added, or may extend beyond the snapshot
	}
	info, err := store.Stat(ctx, key)
	if err != nil {
		return LogEnd{}, fmt.Errorf("objectlog: checking the end of the object log: %w", err)
	}
	return LogEnd{Last: end.Last, Key: key, Written: info.Modified}, nil
}

// lastKey returns the revision of the last key with the given prefix, or 0 if there is no key at or above the given
// revision. Object stores list only forwards, so it uses an exponential search followed by a binary search.
func lastKey(ctx context.Context, store objectstore.Store, prefix string, from record.Revision) (record.Revision, error) {
	last, ok, err := firstBeyond(ctx, store, prefix, max(from-1, 0))
	if err != nil || !ok {
		return 0, err
	}
	// Invariant: the variable last is the revision of an existing key, no key has a revision > top, and last+step <=
	// top.
	top, step := record.Revision(math.MaxInt64), record.Revision(1)
	for last < top {
		from := last + step
		found, ok, err := firstBeyond(ctx, store, prefix, from-1)
		switch {
		case err != nil:
			return 0, err
		case ok:
			last, step = found, min(2*step, half(top-found))
		default:
			top, step = from-1, half(from-1-last)
		}
	}
	return last, nil
}

func half(r record.Revision) record.Revision { return max(r/2, 1) }

// firstBeyond finds the first key with the given prefix whose revision is greater than the given revision. It returns
// that key's revision, and whether such a key exists.
func firstBeyond(ctx context.Context, store objectstore.Store, prefix string, after record.Revision) (record.Revision, bool, error) {
	page, err := store.List(ctx, prefix, prefix+after.Key()+suffix, 1)
	if err != nil {
		return 0, false, fmt.Errorf("objectlog: listing %s: %w", prefix, err)
	}
	if len(page.Objects) == 0 {
		return 0, false, nil
	}
	key := page.Objects[0].Key
	rev, err := record.ParseRevisionKey(strings.TrimSuffix(strings.TrimPrefix(key, prefix), suffix))
	if err != nil {
		return 0, false, fmt.Errorf("objectlog: %q is not a valid chunk or snapshot name: %w", key, err)
	}
	return rev, true, nil
}
