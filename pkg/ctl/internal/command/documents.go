package command

import (
	"context"
	"errors"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// ReadCluster reads cluster.json. If it is missing, the error explains the likely cause.
func (b *Bucket) ReadCluster(ctx context.Context) (registry.Cluster, error) {
	c, err := b.Registry.Cluster(ctx)
	return c, b.ExplainNotFound(ctx, err)
}

// ReadDocument reads cluster.json of any kind, or a follower's copy of it. A cluster must be the
// chosen one, and not retired.
func (b *Bucket) ReadDocument(ctx context.Context) (registry.Document, error) {
	doc, err := registry.DocumentOf(b.Registry.Cluster(ctx))
	if doc.Kind == registry.KindAbsent {
		if copied, lost, _ := etcdfollower.ReadDocument(ctx, b.Store); lost {
			return copied, nil
		}
	}
	return doc, err
}

// ReadClusterOrFollowed is like ReadCluster, but returns the zero Cluster if the bucket follows an etcd.
func (b *Bucket) ReadClusterOrFollowed(ctx context.Context) (registry.Cluster, error) {
	c, err := b.ReadCluster(ctx)
	if doc, _ := registry.DocumentOf(c, err); doc.Cutover.Follows() {
		return c, nil
	}
	return c, err
}

// ExplainNotFound adds the likely cause to an error about a missing document.
func (b *Bucket) ExplainNotFound(ctx context.Context, err error) error {
	if !errors.Is(err, registry.ErrNotFound) {
		return err
	}
	if doc, _ := b.ReadDocument(ctx); doc.BelongsToEtcd() || doc.Kind == registry.KindHandedOver {
		return advice.Errorf("%s: %w: see %s", b.Store, &registry.CutoverError{Cutover: doc.Cutover}, advice.Netsyctl("status"))
	}
	if marker, _ := backup.ReadMarker(ctx, b.Store); marker != nil {
		return advice.Errorf("%s holds a copy of %s, and no cluster: %s shows the next step",
			b.Store, marker.Source, advice.Netsyctl("status"))
	}
	return advice.Errorf("%w: cluster.json: no elector has initialized %s: check storage in the cluster file or --bucket, or create the cluster with netsyctl init and start it; "+
		"if the bucket was emptied, %s shows the next step",
		registry.ErrNotFound, b.Store, advice.Netsyctl("status"))
}

// View returns the cluster's state. If ask is nil, it reads only the bucket.
func (b *Bucket) View(ctx context.Context, ask clusterview.Ask) (*clusterview.View, error) {
	v, err := clusterview.Collect(ctx, b.Store, b.ClusterID, ask)
	return v, b.ExplainNotFound(ctx, err)
}

// Checker returns a checker of the bucket's objects.
func (b *Bucket) Checker(tempDir string) *scrub.Checker {
	return scrub.New(scrub.Options{Store: b.Store, ClusterID: b.ClusterID, Dir: tempDir})
}

// SourceCluster reads a source's cluster.json.
func SourceCluster(ctx context.Context, st objectstore.Store, clusterID string) (registry.Cluster, error) {
	return registry.New(st, clusterID).ClusterEvenIfRetired(ctx)
}

// ReadSettings returns the settings of a cluster's bucket, or of a copy of one.
func ReadSettings(ctx context.Context, st objectstore.Store) (doc *settings.Document, err error) {
	err = retry.Request(ctx, func() error {
		if doc, err = settings.Read(ctx, st); err == nil && doc.Seq == 0 && len(doc.Processes) == 0 {
			doc.Record, err = settings.ReadCopy(ctx, st)
		}
		return err
	})
	return doc, err
}
