// Package newbucket seeds an empty bucket with a single snapshot, plus a keyring if it is encrypted.
// Init, restore, rescue and import all end with it.
package newbucket

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Bucket is the bucket or prefix in which a new cluster is to begin.
type Bucket struct {
	Store    objectstore.Store
	FindLive FindLive
}

// FindLive returns a running process that has registered in a bucket, or an empty name if none answers.
type FindLive func(ctx context.Context, st objectstore.Store, clusterID string) (name, address string, err error)

// Progress receives messages for the operator.
type Progress interface {
	Step(format string, args ...any)
	Bytes(snapshot.Progress)
}

// Quiet is a Progress without an operator.
type Quiet struct{}

func (Quiet) Step(string, ...any)     {}
func (Quiet) Bytes(snapshot.Progress) {}

// FillOptions describe what accompanies the snapshot.
type FillOptions struct {
	Keys     Keys
	Settings settings.Record
	ReadBack snapshot.ReadBack
}

// ErrNotEmpty means that the bucket can't be seeded because it already contains objects.
var ErrNotEmpty = errors.New("the bucket is not empty")

// Fill publishes a finished draft as the only snapshot of an empty bucket.
func (b Bucket) Fill(ctx context.Context, d *snapshot.Draft, o FillOptions, p Progress) error {
	claims, err := b.CheckEmpty(ctx) // check again, because the bucket may have changed while the draft was built
	if err != nil {
		return err
	}
	if err := b.DeleteClaims(ctx, claims, p); err != nil {
		return err
	}
	st, err := b.InstallKeys(ctx, o.Keys)
	if err != nil {
		return err
	}
	if err := settings.Seed(ctx, b.Store, o.Settings); err != nil {
		return err
	}
	info := d.Info()
	p.Step("writing %s into %s, %s, and reading it back", info.Key, b.Store, text.Size(info.Size))
	created, err := snapshot.New(st, snapshot.Options{ReadBack: o.ReadBack}).Publish(ctx, d, p.Bytes)
	if err != nil {
		return err
	}
	switch isOrigin, err := b.BeginsWith(ctx, info.Last.Revision); {
	case err != nil:
		return fmt.Errorf("%s is written, but %s could not be checked for another writer: %w", info.Key, b.Store, err)
	case !created || !isOrigin:
		return fmt.Errorf("something else began to write into %s meanwhile: see whether that is the cluster you want, "+
			"or run the command again with an empty prefix", b.Store)
	}
	return nil
}

// BeginsWith reports whether the bucket's cluster has begun with the given snapshot, or can begin with nothing else.
// Nodes that were waiting for a cluster begin it as soon as they see the snapshot.
func (b Bucket) BeginsWith(ctx context.Context, rev record.Revision) (bool, error) {
	state := bucket.Inspect(ctx, b.Store)
	snapshots := state.Snapshots().Files // listed before cluster.json is read, because a cluster that has begun adds more
	switch state.Kind() {
	case bucket.Cluster:
		c, err := state.Cluster()
		return c.Origin == rev, err
	case bucket.Seeded:
		isAlone := len(snapshots) == 1 && snapshots[0].Revision == rev && !state.Has(bucket.BootstrapKey)
		return isAlone, state.Err()
	}
	return false, state.Err()
}

// CheckEmpty returns ErrNotEmpty if the bucket holds anything other than leftovers of stopped processes. It returns the
// keys of their stale registrations and locks (see staleClaims).
func (b Bucket) CheckEmpty(ctx context.Context) (claims []string, err error) {
	rev, claims, err := b.SoleSnapshot(ctx)
	if err == nil && rev != 0 {
		err = NotEmpty(b.Store, []string{fmt.Sprintf("a snapshot at revision %d", rev)})
	}
	return claims, err
}

// SoleSnapshot returns the revision of the bucket's only snapshot, or 0 if there is none, and the keys of stale
// registrations and locks (see staleClaims). It returns ErrNotEmpty if the bucket holds anything other than that
// snapshot and leftovers of stopped processes.
func (b Bucket) SoleSnapshot(ctx context.Context) (rev record.Revision, claims []string, err error) {
	const maxNamed = 5 // maximum number of keys listed in the error message
	state := bucket.Inspect(ctx, b.Store)
	keys, leftovers := state.Keys(maxNamed + 1)
	if err := state.Err(); err != nil {
		return 0, nil, fmt.Errorf("listing %s: %w", b.Store, err)
	}
	if len(keys) > 0 && registry.FollowsEtcd(ctx, b.Store) {
		return 0, nil, fmt.Errorf("%s: %w: it follows an etcd, and only import etcd --cutover begins a cluster there", b.Store, ErrNotEmpty)
	}
	if len(keys) > maxNamed {
		keys[maxNamed] = "and more"
	}
	if len(keys) > 0 {
		if rev, err = objectlog.ParseSnapshotKey(keys[0]); err != nil || len(keys) > 1 {
			return 0, nil, NotEmpty(b.Store, keys)
		}
	}
	claims, err = b.staleClaims(ctx, leftovers)
	return rev, claims, err
}

// NotEmpty returns an ErrNotEmpty that names the objects in the way.
func NotEmpty(st objectstore.Store, names []string) error {
	return fmt.Errorf("%s: %w: %s: a new cluster needs a bucket or key prefix (storage.key_prefix) of its own",
		st, ErrNotEmpty, strings.Join(names, ", "))
}
