package bucket

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// UnbrokenSince returns the earliest revision after which the bucket has every change, and the time by which that
// revision was stored. The revision is 0 if the bucket has no history. snapshots must be in ascending order, and origin
// comes from cluster.json.
//
// The compactor frees the oldest chunks first. So if the chunk right after a snapshot exists, all later ones do, and a
// binary search finds the first such snapshot without listing the chunks.
func UnbrokenSince(ctx context.Context, st objectstore.Store, snapshots []objectlog.File, origin record.Revision) (record.Revision, time.Time, error) {
	var starts []objectlog.File
	if origin == 0 {
		starts = append(starts, objectlog.File{}) // the beginning of history
	}
	for _, s := range snapshots {
		if s.Revision >= origin { // snapshots before the origin are leftovers in a bucket that was rebuilt
			starts = append(starts, s)
		}
	}
	if len(starts) == 0 {
		return 0, time.Time{}, nil
	}
	low, high := 0, max(len(starts)-len(objectlog.Bases(starts)), 0) // nothing after a base is freed
	for low < high {
		mid := (low + high) / 2
		switch _, ok, err := chunkAt(ctx, st, starts[mid].Revision+1); {
		case err != nil:
			return 0, time.Time{}, err
		case ok:
			high = mid
		default:
			low = mid + 1
		}
	}
	if s := starts[low]; s.Revision > 0 {
		return s.Revision, s.Modified, nil
	}
	first, ok, err := chunkAt(ctx, st, 1)
	switch {
	case ok:
		return 1, first.Modified, nil
	case err == nil && len(snapshots) > 0: // a lone snapshot from which no cluster has started yet
		return snapshots[0].Revision, snapshots[0].Modified, nil
	}
	return 0, time.Time{}, err
}

// Unreadable reports whether err concerns only one object, which is gone, damaged or inaccessible.
func Unreadable(err error) bool {
	return Gone(err) || objectlog.Damaged(err) || objectlog.Inaccessible(err)
}

// UnreadableOrRefused is Unreadable for a reader that can do without the object. It includes a refusal, which may concern
// only that object, as when its KMS key is disabled.
func UnreadableOrRefused(err error) bool {
	return Unreadable(err) || errors.Is(err, objectstore.ErrPermanent)
}

// chunkAt reports whether a slot holds a chunk whose records can be read.
func chunkAt(ctx context.Context, st objectstore.Store, slot record.Revision) (objectstore.Info, bool, error) {
	key := objectlog.ChunkKey(slot)
	info, err := st.Stat(ctx, key)
	if err == nil {
		h, readErr := objectlog.ReadHeader(ctx, st, key)
		if err = readErr; err == nil {
			return info, !h.Tombstone(), nil
		}
	}
	if Unreadable(err) {
		return objectstore.Info{}, false, nil
	}
	return objectstore.Info{}, false, fmt.Errorf("bucket: finding the oldest restorable revision: %w", err)
}
