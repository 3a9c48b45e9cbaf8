package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/internal/quorum"
	"github.com/netsy-io/netsy/pkg/record"
)

// stoppingVoter gives up a stopping node's vote when no Primary can drop it. Afterwards no acknowledged write and no
// election depends on its disk; DESIGN.md explains why. The node must have ended its roles.
type stoppingVoter struct {
	Self     registry.NodeRef
	Store    *mvcc.Store
	Registry *registry.Registry
	// Upload appends the local records that the object log lacks, in chunks of the given epoch.
	Upload func(context.Context, record.Epoch) error

	uploaded bool
}

// Leave makes one attempt to leave the voters of c, which is cluster.json as the caller has just read it. It returns nil
// once the cluster no longer needs the voter's disk. After an error it may be called again.
func (v *stoppingVoter) Leave(ctx context.Context, c registry.Cluster) (err error) {
	if !quorum.Needs(c.Durability, v.Self) {
		return nil
	}
	if v.Store.Tail().Epoch < c.DeferredSeal { // its last records may contradict writes that only the other voters have
		return fmt.Errorf("only a Primary can drop this voter, because it has no record of epoch %d", c.DeferredSeal)
	}
	if !v.uploaded {
		// Each epoch has only one writer of chunks, so the upload needs an epoch of its own.
		if c, err = v.swap(ctx, c, c.Epoch+1, c.Durability); err != nil {
			return err
		}
		if err := v.Upload(ctx, c.Epoch); err != nil {
			return fmt.Errorf("uploading the local records: %w", err)
		}
		v.uploaded = true
	}
	epoch := c.Epoch
	if !c.Primary.IsZero() {
		epoch++
	}
	_, err = v.swap(ctx, c, epoch, quorum.Without(c.Durability, v.Self))
	return err
}

// swap records epoch, without a Primary, and the rule d. The voter promises that epoch first: if it is started again, it
// must not help an earlier Primary, which would still count its acks.
func (v *stoppingVoter) swap(ctx context.Context, from registry.Cluster, epoch record.Epoch, d registry.Durability) (registry.Cluster, error) {
	if _, err := v.Store.Promise(ctx, epoch); err != nil && !errors.As(err, new(*mvcc.PromisedError)) {
		return registry.Cluster{}, fmt.Errorf("promising epoch %d: %w", epoch, err)
	}
	return v.Registry.SwapCluster(ctx, from, func(c *registry.Cluster) error {
		c.Epoch, c.Primary, c.Durability = epoch, registry.NodeRef{}, d
		return nil
	})
}
