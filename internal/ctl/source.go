package ctl

import (
	"context"
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// sourceCluster reads a source's cluster.json, which says itself whose it is if clusterID is empty.
func sourceCluster(ctx context.Context, st objectstore.Store, clusterID string) (registry.Cluster, error) {
	if clusterID == "" {
		head, err := registry.ReadHead(ctx, st)
		if err != nil {
			return registry.Cluster{}, err
		}
		clusterID = head.ClusterID
	}
	return registry.New(st, clusterID).ClusterEvenIfRetired(ctx)
}

// onNodesOnly warns of writes that a cluster has acknowledged and may not have in its bucket, so
// that they are missing in what was made of the log up to its end. c is as it was before the
// log was read; again says what to do again.
func onNodesOnly(c registry.Cluster, again string) (warnings []string) {
	if c.Durability.Mode != registry.ModeQuorum {
		return nil
	}
	if l := c.Durability.Alone(); l != nil {
		return []string{fmt.Sprintf("%s acknowledges from its own disk: what it took in the last %v may not be in the bucket, and is left out; if it is running, stop it and %s again", l.Node.NodeID, l.Window, again)}
	}
	return []string{"the cluster acknowledges on a quorum of nodes: what reached them in the last seconds may not be in the bucket, " +
		"and is left out; if nodes are running, run netsyctl cluster step-down, which uploads it, and " + again + " again"}
}

// warnIfUnproven warns if a master key is given for a bucket without a usable keyring. Whoever replaces all files by plain
// ones would also remove the keyring, which is what has plain files refused.
func warnIfUnproven(c *cli.Context, st objectstore.Store) {
	if chosen(c).MasterKey() == "" {
		return
	}
	if _, err := keyring.Of(c.Context, st); errors.Is(err, keyring.ErrNoKeyring) || errors.Is(err, keyring.ErrDamaged) {
		fmt.Fprintf(c.App.ErrWriter, "warning: a master key is given, but it proves nothing about the plain files in %s: %v\n", st, err)
	}
}
