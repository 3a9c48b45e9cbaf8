// Package snapshot reads, builds and publishes snapshots, which replace the chain of chunks up to a revision. See
// DESIGN.md for the reasoning, and rule.go for a snapshot's contents.
package snapshot

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// Store gives access to the snapshots of one bucket. It is stateless and safe for concurrent use.
//
// A snapshot is one object that may be far larger than memory, so every step streams:
//
//   - Reading. List and NewestIntact find a snapshot, and Open returns a Reader, which downloads ranges ahead of its
//     caller. Verify reads a whole snapshot only to check it.
//   - Building. Merge passes an older snapshot and the chunks after it through a Builder, into a Draft in a temporary
//     file. An import or a restore feeds a Builder itself.
//   - Publishing. Publish uploads a Draft, and then reads it back, because the compactor deletes chunks on the strength
//     of the snapshot.
//
// A Store deletes nothing. The compactor decides which snapshots to keep.
type Store struct {
	store    objectstore.Store
	logger   hclog.Logger
	metrics  *Metrics
	handoff  *Handoff
	readBack ReadBack
	dir      string
	key      func(record.Revision) string

	rangesAhead int
	rangeSize   int64 // size of one range request; tests set a smaller size
	rereadAbove int64 // likewise
	spare       func(*os.File) int64
}

// Options configures a Store. The zero value is valid.
type Options struct {
	Logger  hclog.Logger // optional
	Metrics *Metrics     // optional
	Dir     string       // for temporary files; the default is os.TempDir()

	// Handoff, if set, receives what this Store verifies and publishes, and serves Fetch. A draft
	// can then only be closed once it has been published.
	Handoff *Handoff

	ReadBack ReadBack

	// ReadAhead limits the bytes that a Reader downloads ahead of its caller. The default is 64 MiB, and the minimum 16.
	ReadAhead int64
}

// New returns a Store backed by st.
func New(st objectstore.Store, o Options) *Store {
	s := &Store{
		store: st, logger: o.Logger, metrics: o.Metrics, handoff: o.Handoff, readBack: o.ReadBack, dir: o.Dir, key: objectlog.SnapshotKey,
		rangeSize: rangeSize, rangesAhead: rangesAhead, rereadAbove: rereadAbove, spare: fsutil.Spare,
	}
	if o.ReadAhead > 0 {
		s.rangesAhead = max(2, int(o.ReadAhead/rangeSize))
	}
	if s.logger == nil {
		s.logger = hclog.NewNullLogger()
	}
	if s.metrics == nil {
		s.metrics = NewMetrics(nil)
	}
	return s
}

// At returns a Store whose Open, Header and Verify read the object at key. It is for snapshots outside snapshots/, such
// as pins.
func (s *Store) At(key string) *Store {
	at := *s
	at.key = func(record.Revision) string { return key }
	return &at
}

// Listed is a snapshot's entry in a listing. Its contents have not been verified.
type Listed struct {
	Revision record.Revision // the last revision
	Size     int64           // stored size in bytes
	Modified time.Time       // when the snapshot was stored, by the store's clock
	Version  objectstore.Version
}

// List returns all snapshots in ascending order. It returns objectlog.ErrForeignKey if it finds a data file with a name
// that Netsy never creates.
func (s *Store) List(ctx context.Context) (all []Listed, err error) {
	var listed objectlog.Listing
	err = s.retry(ctx, "list", func() (err error) {
		listed, err = objectlog.ListSnapshots(ctx, s.store)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := objectlog.CheckStrays(ctx, s.store, listed.Strays...); err != nil {
		return nil, err
	}
	for _, f := range listed.Files {
		all = append(all, Listed{Revision: f.Revision, Size: f.Size, Modified: f.Modified, Version: f.Version})
	}
	return all, nil
}

// Header reads the header of the snapshot at rev with one small range read. The rest may still be damaged. An encrypted
// snapshot's header is authenticated, which requires its data key.
func (s *Store) Header(ctx context.Context, rev record.Revision) (h datafile.Header, err error) {
	key := s.key(rev)
	err = s.retry(ctx, "get", func() error {
		h, err = objectlog.ReadSnapshotHeader(ctx, s.store, key, rev)
		return err
	})
	return h, objectlog.SingleOut(ctx, s.store, key, err)
}

// NewestIntact returns the newest snapshot with a valid header; ok is false if there is none. It logs and skips damaged
// and inaccessible ones. That is safe because a caller that starts from an older snapshot must read the chunks after it, and
// notices if they are gone.
func (s *Store) NewestIntact(ctx context.Context) (found Listed, h datafile.Header, ok bool, err error) {
	all, err := s.List(ctx)
	if err != nil {
		return Listed{}, datafile.Header{}, false, err
	}
	for _, listed := range slices.Backward(all) {
		h, err := s.Header(ctx, listed.Revision)
		switch {
		case err == nil:
			return listed, h, true, nil
		case objectlog.Damaged(err):
			s.metrics.damaged.Inc()
			s.logger.Error("a snapshot is damaged, looking for an older one", "event", logevent.SnapshotDamaged, "revision", listed.Revision, "error", err)
		case objectlog.Inaccessible(err):
			s.logger.Error("a snapshot can't be read, looking for an older one", "event", logevent.SnapshotDamaged, "revision", listed.Revision, "error", err)
		case !errors.Is(err, objectstore.ErrNotFound): // skip a snapshot that was deleted after the listing
			return Listed{}, datafile.Header{}, false, err
		}
	}
	return Listed{}, datafile.Header{}, false, nil
}

// retry calls retry.Do, and logs and counts each retry.
func (s *Store) retry(ctx context.Context, op string, fn func() error) error {
	return retry.Do(ctx, retry.Attempts, func(attempt int, err error) {
		s.metrics.retries.WithLabelValues(op).Inc()
		s.logger.Warn("object storage is unavailable, trying again", "event", logevent.SnapshotRetry, "op", op, "attempt", attempt, "error", err)
	}, fn)
}
