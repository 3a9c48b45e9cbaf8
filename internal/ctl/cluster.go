package ctl

import (
	"context"
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/backup"
	"github.com/netsy-io/netsy/internal/bucket/registry"
)

func clusterCommand() *cli.Command {
	return &cli.Command{
		Name:  "cluster",
		Usage: "list the nodes, set quotas, hand over, recover, and move",
		Description: `All but quota, step-down and transfer work when no node runs.

  netsyctl cluster show --bucket s3://prod/netsy
  netsyctl cluster step-down --bucket s3://prod/netsy`,
		Subcommands: []*cli.Command{
			clusterShowCommand(),
			nodesCommand(),
			membersCommand(),
			quotaCommand(),
			clusterStepDownCommand(),
			clusterTransferCommand(),
			clusterForgetCommand(),
			clusterRecoverCommand(),
			clusterTrustCommand(),
			clusterMoveCommand(),
		},
	}
}

// readCluster reads cluster.json; that there is none is put into words.
func (b *clusterBucket) readCluster(ctx context.Context) (registry.Cluster, error) {
	c, err := b.reg.Cluster(ctx)
	return c, b.inWords(ctx, err)
}

func (b *clusterBucket) inWords(ctx context.Context, err error) error {
	if errors.Is(err, registry.ErrNotFound) {
		if marker, _ := backup.ReadMarker(ctx, b.store); marker != nil {
			return fmt.Errorf("%s holds a copy of %s, and no cluster: netsyctl status says how to go on",
				b.store, marker.Source)
		}
		return fmt.Errorf("%w: cluster.json: no elector has begun work on %s: check storage in the cluster file or --bucket, or start the cluster; "+
			"if the bucket was emptied, netsyctl status says how to go on", registry.ErrNotFound, b.store)
	}
	return err
}
