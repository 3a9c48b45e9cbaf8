package scrub

import (
	"context"
	"fmt"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/record"
)

// Disk is a node's copy of the history.
type Disk struct {
	NodeID  string
	Logged  record.Pos // the end of the newest chunk that the node knows; zero: unknown
	Records snapshot.DiskRecords
	// Compare returns why the copy's records up to a position may be wrong, or nil.
	Compare func(context.Context, record.Pos) error
	// Vouch returns why the copy must not be written into a bucket with this cluster.json, or nil.
	Vouch func(*registry.Cluster) error
}

// Mend makes the present restorable again, if it is not, by a snapshot of a node's disk at the end of the log. The
// cluster may run. Mend replaces and deletes no data file, and can be called again after any error.
func (c *Checker) Mend(ctx context.Context, from Disk) (*Record, error) {
	r, err := c.Check(ctx, Changes)
	if err == nil && r.Broken {
		if err := c.publish(ctx, from); err != nil {
			return nil, fmt.Errorf("mending %s from %s: %w", c.checked, from.NodeID, err)
		}
		err = c.check(ctx, Changes)
	}
	if err != nil {
		return nil, err
	}
	c.record.Error = ""
	*r = c.record
	return r, c.save(ctx)
}

func (c *Checker) publish(ctx context.Context, from Disk) error {
	end, err := c.end.mendAt(from.Logged)
	if err != nil {
		return err
	}
	if err := from.Compare(ctx, end); err != nil {
		return err
	}
	draft, err := snapshot.FromDisk(ctx, c.o.Dir, from.NodeID, from.Records, end)
	if err != nil {
		return err
	}
	defer draft.Close()
	cluster, err := c.cluster(ctx)
	if err != nil {
		return err
	}
	if err := from.Vouch(&cluster); err != nil {
		return err
	}
	// Publish would read the last chunk to see where it ends, and that chunk may be the damaged one.
	if _, err := c.snapshots.PublishAs(ctx, draft, draft.Info().Key, nil); err != nil {
		return err
	}
	c.record.Mended = end.Revision
	c.o.Logger.Warn("a snapshot of a node's disk has made the present restorable again", "event", logevent.BucketMended,
		"key", draft.Info().Key)
	return nil
}
