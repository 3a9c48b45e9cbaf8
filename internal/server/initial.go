package server

import (
	"context"
	"fmt"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
)

// checkExisting keeps a new node that was told to join a cluster from beginning one, for example in a mistyped bucket.
// A node that has run before may start, because its disk may be all that is left of a lost bucket.
func (d *process) checkExisting(ctx context.Context) error {
	if !d.options.MustJoin || mvcc.Exists(d.DataDir) {
		return nil
	}
	found := false
	err := d.awaitStorage(ctx, func() error {
		for _, prefix := range []string{registry.ClusterKey, objectlog.SnapshotPrefix, bucket.BootstrapKey} {
			page, err := d.store.List(ctx, prefix, "", 1)
			if found = len(page.Objects) > 0; found || err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil || found {
		return err
	}
	return fmt.Errorf("--initial-cluster-state is existing, but %s holds no cluster: set NETSY_BUCKET to the other members' bucket, "+
		"or begin a cluster with --initial-cluster-state=new", d.store)
}
