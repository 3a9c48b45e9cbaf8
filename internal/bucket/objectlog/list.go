package objectlog

import (
	"context"

	"github.com/netsy-io/netsy/internal/base/progress"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// File is a listed chunk or snapshot. Its contents have not been verified.
type File struct {
	Revision record.Revision // the first revision of a chunk, or the last revision of a snapshot
	objectstore.Info
}

// Snapshots is a listing of SnapshotPrefix.
type Snapshots struct {
	Files   []File             // in ascending order of revision
	Foreign []objectstore.Info // objects with names that Netsy never creates
}

// ListSnapshots lists all snapshots. It does not retry.
func ListSnapshots(ctx context.Context, st objectstore.Store) (s Snapshots, err error) {
	err = objectstore.ListAll(ctx, st, SnapshotPrefix, "", func(o objectstore.Info) error {
		if rev, err := ParseSnapshotKey(o.Key); err == nil {
			s.Files = append(s.Files, File{rev, o})
		} else {
			s.Foreign = append(s.Foreign, o)
		}
		return nil
	})
	return s, err
}

// Strict returns the snapshots, or ErrForeignKey if the listing has a foreign object. Callers that base decisions on
// the listing use it instead of Files.
func (s Snapshots) Strict() ([]File, error) {
	if len(s.Foreign) > 0 {
		_, err := ParseSnapshotKey(s.Foreign[0].Key)
		return nil, err
	}
	return s.Files, nil
}

// FreedUpTo returns the revision up to which slots may legitimately be empty: the second-newest snapshot, or the origin
// of the history. A negative origin means unknown; a single snapshot is then assumed to be the origin.
func FreedUpTo(snapshots []File, origin record.Revision) record.Revision {
	switch n := len(snapshots); {
	case n >= 2:
		return max(snapshots[n-2].Revision, origin) // in a rebuilt bucket, snapshots may predate the origin
	case n == 1 && origin < 0:
		return snapshots[0].Revision
	}
	return max(origin, 0)
}

// EachPage lists the occupied slots above the given revision in ascending order, and calls fn with each page until fn
// returns false or an error. It skips keys that Netsy didn't create.
func EachPage(ctx context.Context, st objectstore.Store, after record.Revision, fn func([]File) (more bool, err error)) error {
	for key := ChunkKey(after); ; {
		var page objectstore.Page
		err := retry.Request(ctx, func() (err error) {
			page, err = st.List(ctx, ChunkPrefix, key, 0)
			return err
		})
		if err != nil || len(page.Objects) == 0 {
			return err
		}
		var files []File
		for _, o := range page.Objects {
			if rev, err := ParseChunkKey(o.Key); err == nil {
				files = append(files, File{rev, o})
			}
			key = o.Key
		}
		if more, err := fn(files); err != nil || !more || !page.More {
			return err
		}
		progress.Advance(ctx)
	}
}
