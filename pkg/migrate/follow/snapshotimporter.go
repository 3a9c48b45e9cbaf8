package follow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/migrate/compare"
	"github.com/netsy-io/netsy/pkg/migrate/etcdimport"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// SnapshotImporter is the cutover.Importer for a bucket that no follower has filled. It imports a
// snapshot of the fenced etcd.
type SnapshotImporter struct {
	*etcdimport.Import
	Etcd *remote.Client

	first     bool              // the bucket has had no earlier attempt
	leftovers []string          // see newbucket.Bucket.CheckEmpty
	readable  objectstore.Store // the bucket with its keys
	snapshots *snapshot.Store
	result    *etcdimport.Result // of the last conversion
}

// Check finds what would fail the copy, by doing all of it but the upload.
func (si *SnapshotImporter) Check(ctx context.Context, previous registry.Cutover) (err error) {
	si.first = previous.State == ""
	if si.first {
		if si.leftovers, err = si.Bucket.CheckEmpty(ctx); err != nil {
			return err
		}
	}
	if err := si.checkKey(ctx); err != nil {
		return err
	}
	if err := si.Secrecy.Check(si.Bucket.Store); err != nil {
		return err
	}
	if err := si.checkPermissions(ctx); err != nil {
		return err
	}
	si.Progress.Step("rehearsing the copy, while etcd keeps working")
	return si.withDraft(ctx, etcdimport.Rehearsed, func(*etcdsnap.File, *snapshot.Draft) error { return nil })
}

// checkPermissions tests the permissions that the cutover will need. If an earlier attempt has left a snapshot, that includes deleting,
// which it tests on the key of revision 0, where no snapshot can be.
func (si *SnapshotImporter) checkPermissions(ctx context.Context) error {
	unused := objectlog.SnapshotKey(0)
	keys := []string{unused}
	if si.Keys.Master != nil {
		keys = append(keys, keyring.Key)
	}
	if err := checkMayCutOver(ctx, si.Bucket.Store, "operator-admin", keys...); err != nil {
		return err
	}
	revision, err := remote.Revision(ctx, si.Etcd)
	if err != nil {
		return err
	}
	return si.eachOutdated(ctx, revision, func(string) error { return si.Bucket.Store.Delete(ctx, unused, objectstore.Always()) })
}

// checkMayCutOver tests the bucket, and the permission to write cluster.json and the given keys. Its error names the access policy that
// grants them.
func checkMayCutOver(ctx context.Context, store objectstore.Store, policy string, keys ...string) error {
	if err := objectstore.Qualify(ctx, store); err != nil {
		return err
	}
	if err := bucket.CheckMayWrite(ctx, store, append(keys, registry.ClusterKey)...); err != nil {
		return fmt.Errorf("%w; this cutover needs the policy %s", err, policy)
	}
	return nil
}

// checkKey checks that the master key opens the bucket's keyring, or could make one.
func (si *SnapshotImporter) checkKey(ctx context.Context) error {
	doc, err := keyring.Read(ctx, si.Bucket.Store)
	switch {
	case errors.Is(err, keyring.ErrNoKeyring):
		_, err = si.Keys.Install(ctx, memstore.New(time.Now))
	case err != nil:
	case si.Keys.Master == nil:
		err = &keyring.WrongKeyError{Needed: doc.Masters}
	default:
		_, err = keyring.OpenBytes(ctx, doc.Bytes(), si.Keys.Master)
	}
	return err
}

// withDraft converts a new snapshot of etcd, and calls the given function with etcd's file and with the result.
func (si *SnapshotImporter) withDraft(ctx context.Context, outcome string, use func(*etcdsnap.File, *snapshot.Draft) error) error {
	f, err := si.Etcd.Snapshot(ctx, si.Dir, func(n, of int64) { si.Progress.At("bytes of etcd's snapshot", n, of) })
	if err != nil {
		return err
	}
	defer f.Close()
	plan, err := f.Plan(ctx)
	if err != nil {
		return err
	}
	result, d, err := si.Draft(ctx, f, plan)
	if err != nil {
		return err
	}
	result.Result = outcome
	si.Complete(&result, true)
	si.result = &result
	return errors.Join(use(f, d), d.Close())
}

// Prepare implements cutover.Importer. It deletes what earlier attempts have left, and creates the settings and the keyring.
func (si *SnapshotImporter) Prepare(ctx context.Context, _ registry.Cutover) error {
	if err := si.Bucket.DeleteClaims(ctx, si.leftovers, si.Progress); err != nil {
		return err
	}
	if si.first {
		if err := settings.Seed(ctx, si.Bucket.Store, settings.Record{}); err != nil {
			return err
		}
	}
	revision, err := remote.Revision(ctx, si.Etcd)
	if err != nil {
		return err
	}
	if err := si.deleteOutdated(ctx, revision); err != nil {
		return err
	}
	st, err := si.Keys.Install(ctx, si.Bucket.Store)
	if err != nil {
		return err
	}
	si.snapshots = snapshot.New(st, snapshot.Options{ReadBack: snapshot.CompareBytes}) // the comparison with etcd decodes it
	si.readable = st
	return nil
}

// Copy implements cutover.Importer. It reads etcd for the comparison while the copy is made, to
// shorten the pause.
func (si *SnapshotImporter) Copy(ctx context.Context, fenced record.Revision) (none registry.Handover, _ error) {
	var inEtcd, inBucket *compare.State
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() (err error) {
		inEtcd, err = compare.ReadEtcd(ctx, si.Etcd, fenced, func(n, of int64) { si.Progress.At("keys of etcd", n, of) })
		return err
	})
	both.Go(func() (err error) {
		if err := si.upload(ctx); err != nil {
			return err
		}
		si.Progress.Step("comparing the bucket with etcd")
		progress := func(p replay.Progress) { si.Progress.At("records of the bucket", p.Records, 0) }
		inBucket, _, err = compare.ReadBucket(ctx, replay.Source{Store: si.readable, Progress: progress}, si.result.Start)
		return err
	})
	if err := both.Wait(); err != nil {
		return none, err
	}
	if found := compare.Diff(inEtcd, inBucket); len(found) > 0 {
		return none, fmt.Errorf("the copy has %s from etcd, the first in %q (%s): check that etcdctl endpoint hashkv --cluster shows equal hashes",
			text.Plural(len(found), "difference"), found[0].Subject(), found[0].Field)
	}
	if si.result.Revision != fenced {
		return none, fmt.Errorf("etcd was fenced at revision %d, but its snapshot ends at %d", fenced, si.result.Revision)
	}
	return none, nil
}

// Result describes the last conversion. It is nil before the first.
func (si *SnapshotImporter) Result() *etcdimport.Result { return si.result }

func (si *SnapshotImporter) upload(ctx context.Context) error {
	err := si.withDraft(ctx, etcdimport.Imported, func(f *etcdsnap.File, d *snapshot.Draft) error {
		si.Progress.Step("writing %s into %s, %s", d.Info().Key, si.Bucket.Store, text.Size(d.Info().Size))
		created, err := si.snapshots.Publish(ctx, d, si.Progress.Bytes)
		if err != nil || created {
			return err
		}
		return si.checkExisting(ctx, f)
	})
	if err != nil {
		return err
	}
	return si.deleteOutdated(ctx, si.result.Revision)
}

// checkExisting checks the snapshot that another run has stored for the same revision. etcd's
// leases and users can change without a new revision.
func (si *SnapshotImporter) checkExisting(ctx context.Context, f *etcdsnap.File) error {
	r, err := si.snapshots.Open(ctx, si.result.Start)
	if err != nil {
		return err
	}
	defer r.Close()
	if h := r.Header(); si.Keys.Master != nil && !h.Encrypted() {
		err = fmt.Errorf("%w: it is not encrypted", etcdsnap.ErrDiffers)
	} else {
		err = f.Same(ctx, si.result.Plan, si.Options(), r)
	}
	if errors.Is(err, etcdsnap.ErrDiffers) {
		return fmt.Errorf("%s, from an earlier attempt, is outdated (%w): write any key to etcd, or name an empty prefix", si.result.Key, err)
	}
	return err
}

// deleteOutdated deletes earlier attempts' snapshots up to the given revision, which etcd has reached. Any later attempt's snapshot is named
// for a higher revision, because a copy ends one above etcd's. So even a delayed deletion can't hit the snapshot with which the cluster
// begins.
func (si *SnapshotImporter) deleteOutdated(ctx context.Context, revision record.Revision) error {
	return si.eachOutdated(ctx, revision, func(key string) error { return si.Bucket.Store.Delete(ctx, key, objectstore.Always()) })
}

func (si *SnapshotImporter) eachOutdated(ctx context.Context, revision record.Revision, remove func(key string) error) error {
	files, err := bucket.Snapshots(ctx, si.Bucket.Store)
	if err != nil {
		return err
	}
	for _, f := range files {
		if f.Revision > revision+1 {
			return newbucket.NotEmpty(si.Bucket.Store, []string{f.Key})
		}
		if f.Revision <= revision {
			err := retry.Request(ctx, func() error { return remove(f.Key) })
			if err != nil {
				return fmt.Errorf("deleting an earlier attempt's %s: %w; delete it yourself, or name an empty prefix", f.Key, err)
			}
		}
	}
	return nil
}
