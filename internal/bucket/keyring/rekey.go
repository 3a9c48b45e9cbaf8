package keyring

import (
	"context"
	"errors"
	"slices"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// This file finds out how far a bucket has come in moving to a new data key, or from plain files to its first key.
//
// No object is encrypted again in place. The compactor writes new snapshots, and the old objects go when retention lets
// them. A new snapshot needs a new revision, which the Primary of an idle cluster provides. Both act on a Survey.
// internal/bucket/encryption/DESIGN.md has the reasons.

// RekeyProgress is how far a bucket has moved to a key.
type RekeyProgress struct {
	// Current is the number of the newest snapshots that are under the key, as is all of the log after them.
	Current int
	// Pending reports whether an older snapshot is left, or older chunks that two snapshots don't cover yet.
	Pending bool
}

// RekeySurveyor surveys one bucket, and remembers the headers that it has read. It is not safe for concurrent use.
type RekeySurveyor struct {
	store    objectstore.Store
	keys     map[record.Revision]known // of snapshots
	finished datafile.KeyID            // the key for which nothing was pending any more
}

type known struct {
	version objectstore.Version
	key     datafile.KeyID
}

// NewRekeySurveyor returns a Surveyor of st.
func NewRekeySurveyor(st objectstore.Store) *RekeySurveyor {
	return &RekeySurveyor{store: st, keys: map[record.Revision]known{}}
}

// Finished reports whether there is nothing to survey for key: it is zero, or a survey has found nothing pending.
func (s *RekeySurveyor) Finished(key datafile.KeyID) bool { return key.IsZero() || key == s.finished }

// Survey returns how far the bucket, which has the given snapshots in ascending order, has moved to key. It makes no
// request once Finished is true. It reads headers without authenticating them, so a forger can cause an extra snapshot
// or delay one, and no more.
func (s *RekeySurveyor) Survey(ctx context.Context, key datafile.KeyID, snapshots []snapshot.Listed) (RekeyProgress, error) {
	if s.Finished(key) {
		return RekeyProgress{Current: len(snapshots)}, nil
	}
	current, err := s.current(ctx, key, snapshots)
	if err != nil {
		return RekeyProgress{}, err
	}
	p := RekeyProgress{Current: current, Pending: current < len(snapshots)}
	if !p.Pending && current < 2 { // nothing has been freed yet, so the log still has its first chunk
		if p.Pending, err = s.olderChunkAfter(ctx, key, 0); err != nil {
			return RekeyProgress{}, err
		}
	}
	if !p.Pending {
		s.finished = key
		clear(s.keys)
	}
	return p, nil
}

func (s *RekeySurveyor) current(ctx context.Context, key datafile.KeyID, snapshots []snapshot.Listed) (n int, err error) {
	for _, l := range slices.Backward(snapshots) {
		k, ok := s.keys[l.Revision]
		if !ok || k.version != l.Version {
			h, err := s.header(ctx, objectlog.SnapshotKey(l.Revision))
			if err != nil && !objectlog.Damaged(err) {
				return 0, err
			}
			k = known{l.Version, h.KeyID}
			s.keys[l.Revision] = k
		}
		if k.key != key {
			break
		}
		n++
	}
	// The compactor may have learnt of the key before the Primary did.
	for ; n > 0; n-- {
		if older, err := s.olderChunkAfter(ctx, key, snapshots[len(snapshots)-n].Revision); !older || err != nil {
			return n, err
		}
	}
	return 0, nil
}

// olderChunkAfter reports whether the first chunk after rev has records that are not under key.
func (s *RekeySurveyor) olderChunkAfter(ctx context.Context, key datafile.KeyID, rev record.Revision) (bool, error) {
	var page objectstore.Page
	err := again(ctx, func() (err error) {
		page, err = s.store.List(ctx, objectlog.ChunkPrefix, objectlog.ChunkKey(rev), 1)
		return err
	})
	if err != nil || len(page.Objects) == 0 {
		return false, err
	}
	h, err := s.header(ctx, page.Objects[0].Key)
	if errors.Is(err, objectstore.ErrNotFound) || objectlog.Damaged(err) {
		return false, nil // it is freed, or no new snapshot would help
	}
	return err == nil && !h.Tombstone() && h.KeyID != key, err
}

func (s *RekeySurveyor) header(ctx context.Context, key string) (h datafile.Header, err error) {
	err = again(ctx, func() error {
		h, err = objectlog.ReadHeader(ctx, s.store, key)
		return err
	})
	return h, err
}
