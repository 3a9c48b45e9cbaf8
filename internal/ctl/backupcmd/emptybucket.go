package backupcmd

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
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Restore, rescue and import seed an empty bucket with a single snapshot, plus a keyring if it is encrypted.

// ErrNotEmpty means that the bucket can't be seeded because it already contains objects.
var ErrNotEmpty = errors.New("the bucket is not empty")

// fill publishes a finished draft as the only snapshot of the destination's empty bucket.
func fill(ctx context.Context, to destination, d *snapshot.Draft, p *command.Progress) error {
	b := to.bucket
	claims, err := checkEmpty(ctx, b) // check again, because the bucket may have changed while the draft was built
	if err != nil {
		return err
	}
	if err := deleteClaims(ctx, b, claims, p); err != nil {
		return err
	}
	st, err := to.keys.install(ctx, b.Store)
	if err != nil {
		return err
	}
	if err := policy.Seed(ctx, b.Store, to.settings); err != nil {
		return err
	}
	info := d.Info()
	p.Step("writing %s into %s, %s, and reading it back", info.Key, b.Store, text.Size(info.Size))
	created, err := snapshot.New(st, snapshot.Options{ReadBack: to.readBack}).Publish(ctx, d, p.Bytes)
	if err != nil {
		return err
	}
	if there, _, err := soleSnapshot(ctx, b); err != nil || there != info.Last.Revision || !created {
		return errors.Join(fmt.Errorf("something else began to write into %s meanwhile: stop it, empty the destination, and run the command again", b.Store), err)
	}
	return nil
}

// checkEmpty returns ErrNotEmpty if the bucket holds anything other than leftovers of stopped processes. It returns the
// keys of their stale registrations and locks (see staleClaims).
func checkEmpty(ctx context.Context, b *command.Bucket) (claims []string, err error) {
	rev, claims, err := soleSnapshot(ctx, b)
	if err == nil && rev != 0 {
		err = notEmpty(b.Store, []string{fmt.Sprintf("a snapshot at revision %d", rev)})
	}
	return claims, err
}

// soleSnapshot returns the revision of the bucket's only snapshot, or 0 if there is none, and the keys of stale
// registrations and locks (see staleClaims). It returns ErrNotEmpty if the bucket holds anything other than that
// snapshot and leftovers of stopped processes.
func soleSnapshot(ctx context.Context, b *command.Bucket) (rev record.Revision, claims []string, err error) {
	const maxNamed = 5 // maximum number of keys listed in the error message
	state := bucket.Inspect(ctx, b.Store)
	keys, leftovers := state.Keys(maxNamed + 1)
	if err := state.Err(); err != nil {
		return 0, nil, fmt.Errorf("listing %s: %w", b.Store, err)
	}
	if len(keys) > 0 && followsEtcd(ctx, b.Store) {
		return 0, nil, fmt.Errorf("%s: %w: it follows an etcd, and only import etcd --cutover begins a cluster there", b.Store, ErrNotEmpty)
	}
	if len(keys) > maxNamed {
		keys[maxNamed] = "and more"
	}
	if len(keys) > 0 {
		if rev, err = objectlog.ParseSnapshotKey(keys[0]); err != nil || len(keys) > 1 {
			return 0, nil, notEmpty(b.Store, keys)
		}
	}
	claims, err = staleClaims(ctx, b, leftovers)
	return rev, claims, err
}

func notEmpty(st objectstore.Store, names []string) error {
	return fmt.Errorf("%s: %w: %s: a cluster that begins with a history needs a bucket or key prefix (storage.key_prefix) of its own",
		st, ErrNotEmpty, strings.Join(names, ", "))
}
