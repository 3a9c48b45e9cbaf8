package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/record"
)

// clusterRecord gives a term its access to cluster.json. Its methods return primary.ErrDeposed once that document no
// longer names this node as Primary of the epoch.
type clusterRecord struct {
	n     *Node
	epoch record.Epoch
}

// StillPrimary reads cluster.json, and returns nil if it still names this node as Primary of the epoch.
func (o clusterRecord) StillPrimary(ctx context.Context) error {
	c, err := o.n.witnessed.Cluster(ctx)
	if err != nil {
		return asDeposed(err)
	}
	return asDeposed(c.CheckPrimary(o.epoch, o.n.ref()))
}

// SetCompaction records the compaction revision in cluster.json.
func (o clusterRecord) SetCompaction(ctx context.Context, rev record.Revision) error {
	_, err := o.n.witnessed.UpdateAsPrimary(ctx, o.epoch, o.n.ref(), func(c *registry.Cluster) error {
		c.CompactionRevision = max(c.CompactionRevision, rev)
		return nil
	})
	return asDeposed(err)
}

// StartState returns the state that a new term takes over from cluster.json.
func (o clusterRecord) StartState(ctx context.Context) (primary.StartState, error) {
	c, err := o.n.witnessed.Cluster(ctx)
	o.n.witness.NoteMove(&c, err)
	if err != nil {
		return primary.StartState{}, asDeposed(err)
	}
	return primary.StartStateOf(&c), asDeposed(c.CheckPrimary(o.epoch, o.n.ref()))
}

// SetDurability records the durability rule in cluster.json, and the end of the object log. A Primary that leaves a
// quorum thus needs no second write, which on some stores would delay its successor's election by a second.
func (o clusterRecord) SetDurability(ctx context.Context, d registry.Durability) error {
	_, err := o.n.witnessed.UpdateAsPrimary(ctx, o.epoch, o.n.ref(), func(c *registry.Cluster) error {
		c.Durability, c.LeaseFreeEpoch = d.Clone(), o.epoch
		c.NoteLogged(logEnd(o.n.mvcc))
		return nil
	})
	return asDeposed(err)
}

// NoteLoss records an accepted loss in cluster.json, and removes the entry of the lone node's disk.
func (o clusterRecord) NoteLoss(ctx context.Context, l registry.Loss) error {
	_, err := o.n.witnessed.UpdateAsPrimary(ctx, o.epoch, o.n.ref(), func(c *registry.Cluster) error {
		c.Loss, c.Durability.Local = l, nil
		return nil
	})
	return asDeposed(err)
}

var errEnoughReserved = errors.New("enough revisions are reserved")

// Reserve implements primary.ClusterRecord.
func (o clusterRecord) Reserve(ctx context.Context, logged record.Revision) (upTo record.Revision, err error) {
	_, err = o.n.witnessed.UpdateAsPrimary(ctx, o.epoch, o.n.ref(), func(c *registry.Cluster) error {
		if upTo = registry.NextReservation(c.Reserved, logged); upTo == c.Reserved {
			return errEnoughReserved
		}
		c.Reserved = upTo
		return nil
	})
	if err != nil && !errors.Is(err, errEnoughReserved) {
		return 0, asDeposed(err)
	}
	return upTo, nil
}

// DeferSeal implements primary.ClusterRecord.
func (o clusterRecord) DeferSeal(ctx context.Context, starts []registry.EpochStart) error {
	_, err := o.n.witnessed.UpdateAsPrimary(ctx, o.epoch, o.n.ref(), func(c *registry.Cluster) error {
		c.DeferredSeal, c.DeferredStarts, c.LeaseFreeEpoch = o.epoch, starts, o.epoch
		return nil
	})
	return asDeposed(err)
}

// asDeposed wraps the registry errors that end a term in primary.ErrDeposed.
func asDeposed(err error) error {
	if errors.Is(err, registry.ErrDeposed) || registry.Retired(err) || errors.As(err, new(*registry.MismatchError)) {
		return fmt.Errorf("%w: %w", primary.ErrDeposed, err)
	}
	return err
}

// MirrorSettings copies the cluster's recorded settings into cluster.json, provided that the node
// is still the Primary of epoch.
func (n *Node) MirrorSettings(ctx context.Context, epoch record.Epoch, settings json.RawMessage) error {
	errUnchanged := errors.New("unchanged")
	_, err := n.witnessed.UpdateAsPrimary(ctx, epoch, n.ref(), func(c *registry.Cluster) error {
		if !c.SetSettings(settings) {
			return errUnchanged
		}
		return nil
	})
	if errors.Is(err, errUnchanged) {
		return nil
	}
	return err
}
