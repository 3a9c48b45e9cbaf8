package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/policy"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/etcd/compare"
	"github.com/netsy-io/netsy/internal/etcd/remote"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// snapshotCopier is the cutover.Copier that imports a snapshot of etcd.
type snapshotCopier struct {
	*etcdImport
	etcd *remote.Client

	first     bool              // the bucket has had no earlier attempt
	leftovers []string          // see staleClaims
	readable  objectstore.Store // the bucket with its keys
	snapshots *snapshot.Store
	result    *ImportResult // of the last conversion
}

// check finds what would fail the copy, by doing all of it but the upload.
func (sc *snapshotCopier) check(ctx context.Context, previous registry.Cutover) (err error) {
	if sc.first = previous.State == ""; sc.first {
		if sc.leftovers, err = checkEmpty(ctx, sc.Bucket); err != nil {
			return err
		}
	}
	if err := sc.checkKey(ctx); err != nil {
		return err
	}
	if !sc.dryRun {
		if err := objectstore.Probe(ctx, sc.Store); err != nil {
			return err
		}
	}
	sc.Step("rehearsing the copy, while etcd keeps working")
	return sc.withDraft(ctx, command.DryRun, func(*etcdsnap.File, *snapshot.Draft) error { return nil })
}

// checkKey checks that the master key opens the bucket's keyring, or could make one.
func (sc *snapshotCopier) checkKey(ctx context.Context) error {
	doc, err := keyring.Read(ctx, sc.Store)
	switch {
	case errors.Is(err, keyring.ErrNoKeyring):
		_, err = sc.keys.install(ctx, memstore.New(time.Now))
	case err != nil:
	case sc.keys.master == nil:
		err = &keyring.WrongKeyError{Needed: doc.Masters}
	default:
		_, err = keyring.OpenBytes(ctx, doc.Bytes(), sc.keys.master)
	}
	return err
}

// withDraft converts a new snapshot of etcd, and passes both forms to use.
func (sc *snapshotCopier) withDraft(ctx context.Context, outcome string, use func(*etcdsnap.File, *snapshot.Draft) error) error {
	f, err := sc.etcd.Snapshot(ctx, sc.dir, func(n, of int64) { sc.At("bytes of etcd's snapshot", n, of) })
	if err != nil {
		return err
	}
	defer f.Close()
	plan, err := f.Plan(ctx)
	if err != nil {
		return err
	}
	result, d, err := sc.draft(ctx, f, plan)
	if err != nil {
		return err
	}
	result.Result = outcome
	sc.complete(&result, true)
	sc.result = &result
	return errors.Join(use(f, d), d.Close())
}

// Prepare implements cutover.Copier.
func (sc *snapshotCopier) Prepare(ctx context.Context, _ registry.Cutover) error {
	if err := deleteClaims(ctx, sc.Bucket, sc.leftovers, sc.Progress); err != nil {
		return err
	}
	if sc.first {
		if err := policy.Seed(ctx, sc.Store, policy.Record{}); err != nil {
			return err
		}
	}
	revision, err := remote.Revision(ctx, sc.etcd.Conn)
	if err != nil {
		return err
	}
	if err := sc.deleteOutdated(ctx, revision); err != nil {
		return err
	}
	st, err := sc.keys.install(ctx, sc.Store)
	if err != nil {
		return err
	}
	sc.snapshots = snapshot.New(st, snapshot.Options{ReadBack: snapshot.CompareBytes}) // the comparison with etcd decodes it
	sc.readable = st
	return nil
}

// Copy implements cutover.Copier. It reads etcd for the comparison while the copy is made, to
// shorten the pause.
func (sc *snapshotCopier) Copy(ctx context.Context, fenced record.Revision) (none registry.Handover, _ error) {
	var inEtcd, inBucket *compare.State
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() (err error) {
		inEtcd, err = compare.ReadEtcd(ctx, sc.etcd.Conn, fenced, func(n, of int64) { sc.At("keys of etcd", n, of) })
		return err
	})
	both.Go(func() (err error) {
		if err := sc.upload(ctx); err != nil {
			return err
		}
		sc.Step("comparing the bucket with etcd")
		progress := func(p replay.Progress) { sc.At("records of the bucket", p.Records, 0) }
		inBucket, _, err = compare.ReadBucket(ctx, replay.Source{Store: sc.readable, Progress: progress}, sc.result.Start)
		return err
	})
	if err := both.Wait(); err != nil {
		return none, err
	}
	if found := compare.Diff(inEtcd, inBucket); len(found) > 0 {
		return none, fmt.Errorf("the copy has %s from etcd, the first in %q (%s): check that etcdctl endpoint hashkv --cluster shows equal hashes",
			text.Plural(len(found), "difference"), found[0].Subject(), found[0].Field)
	}
	if sc.result.Revision != fenced {
		return none, fmt.Errorf("etcd was fenced at revision %d, but its snapshot ends at %d", fenced, sc.result.Revision)
	}
	return none, nil
}

func (sc *snapshotCopier) describe(r *cutoverResult) { r.Copy = sc.result }

func (sc *snapshotCopier) upload(ctx context.Context) error {
	err := sc.withDraft(ctx, imported, func(f *etcdsnap.File, d *snapshot.Draft) error {
		sc.Step("writing %s into %s, %s", d.Info().Key, sc.Store, text.Size(d.Info().Size))
		created, err := sc.snapshots.Publish(ctx, d, sc.Bytes)
		if err != nil || created {
			return err
		}
		return sc.checkExisting(ctx, f)
	})
	if err != nil {
		return err
	}
	return sc.deleteOutdated(ctx, sc.result.Revision)
}

// checkExisting checks the snapshot that another run has stored for the same revision. etcd's
// leases and users can change without a new revision.
func (sc *snapshotCopier) checkExisting(ctx context.Context, f *etcdsnap.File) error {
	r, err := sc.snapshots.Open(ctx, sc.result.Start)
	if err != nil {
		return err
	}
	defer r.Close()
	if h := r.Header(); sc.keys.master != nil && !h.Encrypted() {
		err = fmt.Errorf("%w: it is not encrypted", etcdsnap.ErrDiffers)
	} else {
		err = f.Same(ctx, sc.result.Plan, sc.options(), r)
	}
	if errors.Is(err, etcdsnap.ErrDiffers) {
		return fmt.Errorf("%s, from an earlier attempt, is outdated (%w): write any key to etcd, or name an empty prefix", sc.result.Key, err)
	}
	return err
}

// deleteOutdated deletes the snapshots of attempts after which etcd has reached the given revision.
// A copy ends one above etcd's revision, so however late a deletion arrives, it can't hit the one
// with which the cluster begins.
func (sc *snapshotCopier) deleteOutdated(ctx context.Context, revision record.Revision) error {
	files, err := bucket.Snapshots(ctx, sc.Store)
	if err != nil {
		return err
	}
	for _, f := range files {
		if f.Revision > revision+1 {
			return notEmpty(sc.Store, []string{f.Key})
		}
		if f.Revision <= revision {
			err := retry.Request(ctx, func() error { return sc.Store.Delete(ctx, f.Key, objectstore.Always()) })
			if err != nil {
				return fmt.Errorf("deleting an earlier attempt's %s: %w; delete it yourself, or name an empty prefix", f.Key, err)
			}
		}
	}
	return nil
}
