package ctl

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/policy"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Restore, rescue and import seed an empty bucket with a single snapshot, plus a keyring if it is encrypted.

// errNotEmpty means that the bucket can't be seeded because it already contains objects.
var errNotEmpty = errors.New("the bucket is not empty")

// fill publishes a finished draft as the only snapshot of an empty bucket, whose cluster gets the given settings.
func (b *clusterBucket) fill(ctx context.Context, d *snapshot.Draft, keys newKeys, settings policy.Record, p *progress) error {
	claims, err := b.checkEmpty(ctx) // check again, because the bucket may have changed while the draft was built
	if err != nil {
		return err
	}
	if err := b.deleteClaims(ctx, claims, p); err != nil {
		return err
	}
	st, err := keys.install(ctx, b.store)
	if err != nil {
		return err
	}
	if err := policy.Seed(ctx, b.store, settings); err != nil {
		return err
	}
	info := d.Info()
	p.step("writing %s into %s, %s, and reading it back", info.Key, b.store, text.Size(info.Size))
	created, err := snapshot.New(st, snapshot.Options{}).Publish(ctx, d, p.bytes)
	if err != nil {
		return err
	}
	if there, _, err := b.soleSnapshot(ctx); err != nil || there != info.Last.Revision || !created {
		return errors.Join(fmt.Errorf("something else began to write into %s meanwhile: stop it, empty the destination, and run the command again", b.store), err)
	}
	return nil
}

// checkEmpty returns errNotEmpty if the bucket holds anything other than leftovers of stopped processes. It returns the
// keys of their stale registrations and locks (see staleClaims).
func (b *clusterBucket) checkEmpty(ctx context.Context) (claims []string, err error) {
	rev, claims, err := b.soleSnapshot(ctx)
	if err == nil && rev != 0 {
		err = notEmpty(b.store, []string{fmt.Sprintf("a snapshot at revision %d", rev)})
	}
	return claims, err
}

// soleSnapshot returns the revision of the bucket's only snapshot, or 0 if there is none, and the keys of stale
// registrations and locks (see staleClaims). It returns errNotEmpty if the bucket holds anything other than that
// snapshot and leftovers of stopped processes.
func (b *clusterBucket) soleSnapshot(ctx context.Context) (rev record.Revision, claims []string, err error) {
	const maxNamed = 5 // maximum number of keys listed in the error message
	state := bucket.Inspect(ctx, b.store)
	keys, leftovers := state.Keys(maxNamed + 1)
	if err := state.Err(); err != nil {
		return 0, nil, fmt.Errorf("listing %s: %w", b.store, err)
	}
	if len(keys) > maxNamed {
		keys[maxNamed] = "and more"
	}
	if len(keys) > 0 {
		if rev, err = objectlog.ParseSnapshotKey(keys[0]); err != nil || len(keys) > 1 {
			return 0, nil, notEmpty(b.store, keys)
		}
	}
	claims, err = b.staleClaims(ctx, leftovers)
	return rev, claims, err
}

func notEmpty(st objectstore.Store, names []string) error {
	return fmt.Errorf("%s: %w: %s: a cluster that begins with a history needs a bucket or key prefix (storage.key_prefix) of its own",
		st, errNotEmpty, strings.Join(names, ", "))
}
