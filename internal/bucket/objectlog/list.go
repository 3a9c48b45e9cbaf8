package objectlog

import (
	"context"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// File is a chunk or a snapshot as a listing shows it. Nothing says yet that it is sound.
type File struct {
	Revision record.Revision // a chunk's first, a snapshot's last
	objectstore.Info
}

// Snapshots is what lies below SnapshotPrefix.
type Snapshots struct {
	Files   []File             // ascending
	Foreign []objectstore.Info // keys that Netsy doesn't make
}

// ListSnapshots is the one listing of snapshots. It repeats no request.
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

// Strict returns the snapshots for a caller that decides by them: a foreign key is an ErrForeignKey.
func (s Snapshots) Strict() ([]File, error) {
	if len(s.Foreign) > 0 {
		_, err := ParseSnapshotKey(s.Foreign[0].Key)
		return nil, err
	}
	return s.Files, nil
}

// FreedUpTo returns the revision up to which an empty slot is no gap: that of the second-newest snapshot, or the origin
// of the history. If the origin is unknown, and so negative, a lone snapshot is taken for it.
func FreedUpTo(snapshots []File, origin record.Revision) record.Revision {
	switch n := len(snapshots); {
	case n >= 2:
		return max(snapshots[n-2].Revision, origin) // older snapshots lie before the origin of a rebuilt bucket
	case n == 1 && origin < 0:
		return snapshots[0].Revision
	}
	return max(origin, 0)
}

// EachPage passes the slots above a revision that hold an object to fn, ascending, for as long as fn wants more. It
// leaves out foreign keys.
func EachPage(ctx context.Context, st objectstore.Store, after record.Revision, fn func([]File) (more bool, err error)) error {
	for key := ChunkKey(after); ; {
		var page objectstore.Page
		err := retry.Do(ctx, retry.Attempts, func(int, error) {}, func() (err error) {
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
	}
}
