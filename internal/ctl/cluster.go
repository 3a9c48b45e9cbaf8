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
		Usage: "list nodes, set quotas, change the Primary, recover or move the cluster",
		Description: `Except for quota, step-down and transfer, these commands work even when all nodes are down.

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

// readCluster reads cluster.json. If it is missing, the error explains the likely cause.
func (b *clusterBucket) readCluster(ctx context.Context) (registry.Cluster, error) {
	c, err := b.reg.Cluster(ctx)
	return c, b.explainNotFound(ctx, err)
}

func (b *clusterBucket) explainNotFound(ctx context.Context, err error) error {
	if errors.Is(err, registry.ErrNotFound) {
		if marker, _ := backup.ReadMarker(ctx, b.store); marker != nil {
			return fmt.Errorf("%s holds a copy of %s, and no cluster: netsyctl status shows the next step",
				b.store, marker.Source)
		}
		return fmt.Errorf("%w: cluster.json: no elector has initialized %s: check storage in the cluster file or --bucket, or start the cluster; "+
			"if the bucket was emptied, netsyctl status shows the next step", registry.ErrNotFound, b.store)
	}
	return err
}
