package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Options configure a Bootstrapper. Store, Registry and Snapshots are required.
type Options struct {
	Store     objectstore.Store
	Registry  *registry.Registry
	Snapshots *snapshot.Store
	Quorum    int            // recorded in a new cluster.json
	Trust     registry.Trust // recorded in a new cluster.json
	Logger    hclog.Logger   // may be nil

	// MayCreate, if set, is called right before cluster.json is created. An error prevents that, and EnsureCluster
	// returns it.
	MayCreate func(context.Context) error

	// NeedsHistory refuses to begin an empty cluster. Admission keeps most electors out of an empty bucket, but not one
	// that was running when the bucket was emptied, nor that of a node with data.
	NeedsHistory bool
}

// Bootstrapper establishes a cluster's initial history. EnsureCluster takes these steps, and skips those that are done:
//
//  1. It surveys the bucket, and chooses the source of the history by the rule Begin.
//  2. It validates that source. It remembers the result for each version of an object, so retries are cheap.
//  3. It creates cluster.json, which fixes the history's origin. An elector that loses this race takes the winner's.
//  4. Unless an elector has already led, it checks the source against that document, and turns a bootstrap.netsy into
//     the snapshot that nodes load.
//
// Each step follows from the bucket's contents alone, so any elector can continue after another one's crash. A
// Bootstrapper is not safe for concurrent use.
type Bootstrapper struct {
	o         Options
	validated map[string]validation // by object key
	promoted  [2]objectstore.Info   // the source and the snapshot that were found equal
	late      objectstore.Version   // the version of bootstrap.netsy that Late last reported
}

// validation is the final result of validating one version of an object.
type validation struct {
	version   objectstore.Version
	beginning registry.Beginning
	err       error // nil or an *Error
}

// New returns a Bootstrapper.
func New(o Options) *Bootstrapper {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	return &Bootstrapper{o: o, validated: map[string]validation{}}
}

// EnsureCluster returns cluster.json, creating it if necessary, once the initial history is in place. Only then may an
// elector become leader. After a crash at any point, any elector's next call completes the work.
//
// An *Error persists until an operator changes the bucket. Retry after registry.ErrUnknownOutcome,
// objectstore.ErrUnknownOutcome and objectstore.ErrUnavailable.
func (s *Bootstrapper) EnsureCluster(ctx context.Context) (registry.Cluster, error) {
	for {
		doc, err := registry.DocumentOf(s.o.Registry.Cluster(ctx))
		c := doc.Cluster
		before := c.Version()
		if err == nil && doc.Kind != registry.KindCluster {
			c, err = s.create(ctx, doc.Cutover)
		}
		if err == nil && c.ElectorTerm == 0 {
			err = s.complete(ctx, &c)
		}
		if !errors.As(err, new(*Error)) {
			return c, err
		}
		// The offending object may belong to a cluster that has started meanwhile. The loop terminates: each iteration
		// requires another elector's write to cluster.json, and there are no refusals once an elector has led.
		now, readErr := s.o.Registry.Cluster(ctx)
		if readErr != nil && !errors.Is(readErr, registry.ErrNotFound) {
			return registry.Cluster{}, readErr
		}
		if now.Version() == before || now.Version() == c.Version() {
			return registry.Cluster{}, err
		}
	}
}

// create writes cluster.json for the history that the bucket holds.
func (s *Bootstrapper) create(ctx context.Context, cutover registry.Cutover) (registry.Cluster, error) {
	from, b, err := s.choose(ctx, cutover)
	if err != nil {
		return registry.Cluster{}, err
	}
	if s.o.MayCreate != nil {
		if err := s.o.MayCreate(ctx); err != nil {
			return registry.Cluster{}, err
		}
	}
	if from == Nothing && s.o.NeedsHistory { // after MayCreate, whose error names a node that still has the data
		return registry.Cluster{}, refuse(ErrEmpty, registry.ClusterKey, "check the bucket's name and prefix; if they are right, "+
			"the bucket was emptied: see docs/recover/lost-disks-or-bucket.md")
	}
	b.Quorum, b.Trust = s.o.Quorum, s.o.Trust
	c, err := s.o.Registry.CreateCluster(ctx, b)
	if err == nil {
		s.o.Logger.Info("a new cluster begins in this bucket", "event", logevent.ClusterOrigin, "source", from, "origin", c.Origin, "epoch", c.Epoch, "compaction_revision", c.CompactionRevision)
	}
	return c, err
}

// choose returns the initial history.
func (s *Bootstrapper) choose(ctx context.Context, cutover registry.Cutover) (from Source, b registry.Beginning, err error) {
	f, err := survey(ctx, s.o.Store)
	if err != nil {
		return from, b, err
	}
	if isHandedOver(cutover, f.Holds) { // the cutover has read it all
		h := cutover.Followed.Handover
		_, err := s.o.Store.Stat(ctx, objectlog.ChunkKey(cutover.Origin))
		return Followed, registry.Beginning{Origin: cutover.Origin, Epoch: h.Epoch, CompactionRevision: h.Compaction}, err
	}
	if from, err = Begin(f.Holds); err != nil {
		return from, b, err
	}
	b, err = s.validate(ctx, from, f)
	return from, b, err
}

// complete ensures that the initial history recorded in c is in place.
func (s *Bootstrapper) complete(ctx context.Context, c *registry.Cluster) error {
	f, err := survey(ctx, s.o.Store)
	if err != nil || isHandedOver(c.Cutover(), f.Holds) {
		return err
	}
	from, err := Resume(c.Origin, f.Holds)
	if err != nil {
		return err
	}
	b, err := s.validate(ctx, from, f)
	if err != nil {
		return err
	}
	if b.Origin != c.Origin || b.Epoch != c.Epoch || b.CompactionRevision != c.CompactionRevision {
		key, _ := f.history(from)
		return refuse(ErrChanged, key, "it ends at revision %d of epoch %d, reduced below %d; %s says %d of epoch %d, below %d: "+
			"restore the previous file, or, since no Primary has been elected yet, stop the electors and remove %s to use the current file",
			b.Origin, b.Epoch, b.CompactionRevision, registry.ClusterKey, c.Origin, c.Epoch, c.CompactionRevision, registry.ClusterKey)
	}
	if from == Bootstrap {
		return s.promote(ctx, f.bootstrap, c.Origin)
	}
	return nil
}

// history returns the key and version of the initial history's object.
func (f *found) history(from Source) (key string, version objectstore.Version) {
	switch from {
	case Snapshot:
		return objectlog.SnapshotKey(f.snapshots[0].Revision), f.snapshots[0].Version
	case Bootstrap:
		return BootstrapKey, f.bootstrap.Version
	default:
		return "", ""
	}
}

// validate reads the whole history, unless the result for this version is cached.
func (s *Bootstrapper) validate(ctx context.Context, from Source, f found) (registry.Beginning, error) {
	if from == Nothing {
		return registry.Beginning{}, nil
	}
	key, version := f.history(from)
	if j, ok := s.validated[key]; ok && j.version == version {
		return j.beginning, j.err
	}
	b, err := s.read(ctx, from, f)
	if err == nil || errors.As(err, new(*Error)) {
		s.validated[key] = validation{version, b, err}
	}
	return b, err
}

func (s *Bootstrapper) read(ctx context.Context, from Source, f found) (registry.Beginning, error) {
	if from == Bootstrap {
		return s.readBootstrap(ctx, f.bootstrap)
	}
	return s.readSnapshot(ctx, f.snapshots[0].Revision)
}

// Late returns an *Error of kind ErrBootstrapLate if bootstrap.netsy exists although the cluster started empty. It
// reports each version of the object once.
func (s *Bootstrapper) Late(ctx context.Context, c *registry.Cluster) error {
	if c.Origin != 0 {
		return nil // the cluster may have started from that file
	}
	info, there, err := stat(ctx, s.o.Store, BootstrapKey)
	if err != nil || !there || info.Version == s.late {
		return err
	}
	s.late = info.Version
	return refuse(ErrBootstrapLate, BootstrapKey, "it is not used; remove it. To begin with it, put it alone into an empty prefix (storage.key_prefix) and start there")
}

// progress returns a callback that logs the progress of a read, at most once per progressEvery.
func (s *Bootstrapper) progress(key string) func(done, of int64) {
	last := time.Now()
	return func(done, of int64) {
		if time.Since(last) < progressEvery {
			return
		}
		last = time.Now()
		s.o.Logger.Info("reading the cluster's first history", "event", logevent.ClusterOriginProgress, "key", key, "bytes", done, "of_bytes", of)
	}
}

const progressEvery = 10 * time.Second

// readSnapshot reads and verifies a whole snapshot.
func (s *Bootstrapper) readSnapshot(ctx context.Context, rev record.Revision) (registry.Beginning, error) {
	key := objectlog.SnapshotKey(rev)
	report := s.progress(key)
	info, err := s.o.Snapshots.Verify(ctx, rev, func(p snapshot.Progress) { report(p.Bytes, p.OfBytes) })
	if err != nil {
		return registry.Beginning{}, unreadable(key, err)
	}
	return beginning(key, afterMaker(info.Last, info.Maker), reducedTo(info))
}

// reducedTo returns the revision up to which a snapshot's history is reduced. Other programs don't record it, so if
// their snapshot omits records, the gaps may be anywhere below the last revision.
func reducedTo(info snapshot.Info) record.Revision {
	if info.Purged == 0 && info.Records < int64(info.Last.Revision) { // datafile.Header.ReducedTo applies the same rule, and adds one
		return info.Last.Revision - 1
	}
	return info.Purged
}

// unreadable turns damage to a file into an *Error, and keeps storage failures retryable.
func unreadable(key string, err error) error {
	switch {
	case errors.As(err, new(*Error)):
		return err
	case errors.Is(err, datafile.ErrPlain):
		return refuse(ErrDamaged, key, "%w; if the file is yours, put it alone into an empty prefix, and start there", err)
	case objectlog.Damaged(err):
		return refuse(ErrDamaged, key, "%w; use another copy of it", err)
	case errors.Is(err, objectstore.ErrNotFound), errors.Is(err, snapshot.ErrChanged):
		// The object was deleted or replaced meanwhile, so retry.
		return objectstore.Errorf(objectstore.ErrUnavailable, "get", key, "%v", err)
	default:
		return fmt.Errorf("bootstrap: reading %s: %w", key, err)
	}
}
