package node

import (
	"fmt"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/registry"
)

// noteMove takes the result of a read of cluster.json. While the cluster is moving to another bucket, a Primary commits
// through the object log. Once it has moved the node ends, so that a service manager starts it with the new settings.
func (n *Node) noteMove(c *registry.Cluster, err error) {
	if registry.Retired(err) {
		n.fail(fmt.Errorf("node: %w", err))
	}
	if moving := !c.Move.IsZero(); err == nil && n.moving.Swap(moving) != moving && moving {
		n.log.Info("the cluster is about to move; writes are committed through object storage", "event", logevent.MoveAnnounced, "destination", c.Move.To)
	}
}
