package command

import (
	"errors"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// Bucket is a cluster's open bucket and its settings.
type Bucket struct {
	ClusterID string
	MasterKey string // master key in the form of --encryption-key, if any
	Settings  *config.Cluster
	Store     objectstore.Store
	Registry  *registry.Registry
}

// IsFile reports whether the bucket is really a single snapshot file.
func (b *Bucket) IsFile() bool { return target.IsSnapshotFile(b.Settings.Storage.Open()) }

// OpenBucket opens the bucket of the chosen cluster, which must exist.
func (c *Call) OpenBucket() (*Bucket, error) { return c.OpenBucketOr(target.Refuse) }

// OpenBucketOr is like OpenBucket, with a choice of what a missing directory means.
func (c *Call) OpenBucketOr(missing target.IfMissing) (*Bucket, error) {
	t := c.Target
	settings, err := t.Settings()
	if errors.Is(err, target.ErrUnnamed) {
		return nil, c.SeeHelp("which cluster? name its bucket with --bucket or NETSY_BUCKET, its cluster file with --config or NETSY_CONFIG, " +
			"or a context with --context")
	}
	st, clusterID, err := t.Open(c.Context, missing)
	if err != nil {
		return nil, err
	}
	return &Bucket{
		ClusterID: clusterID,
		MasterKey: t.MasterKey(),
		Settings:  settings,
		Store:     st,
		Registry:  registry.New(st, clusterID),
	}, nil
}

// Secrecy returns the facts by which b may get its first history. The command must have the flag Unencrypted.
func (c *Call) Secrecy(b *Bucket) newbucket.Secrecy {
	return newbucket.SecrecyOf(b.Settings.Storage, b.MasterKey, c.Bool("allow-unencrypted"))
}

// ToFill returns the policy for a missing destination directory: create it, except in a dry run.
func (c *Call) ToFill() target.IfMissing {
	if c.Bool("dry-run") {
		return target.Pretend
	}
	return target.Create
}

// Dialer returns a dialer for the nodes' peer ports, with an admin's certificate.
func (c *Call) Dialer(clusterID string) (peer.Dialer, error) {
	return c.Target.Dialer(c.Context, clusterID)
}

// Asker returns a function that asks a node for its state.
func (c *Call) Asker(clusterID string) (clusterview.Ask, error) {
	d, err := c.Dialer(clusterID)
	if err != nil {
		return nil, err
	}
	return clusterview.AskBy(d), nil
}
