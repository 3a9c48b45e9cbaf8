package node

import (
	"fmt"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/registry"
)

// noteMove checks the result of a read of cluster.json for a move to another bucket. During the move, a Primary commits
// through the object log. Afterwards the node exits, so that a service manager restarts it with the new settings.
func (n *Node) noteMove(c *registry.Cluster, err error) {
	if registry.Retired(err) {
		n.fail(fmt.Errorf("node: %w", err))
	}
	if moving := !c.Move.IsZero(); err == nil && n.moving.Swap(moving) != moving && moving {
		n.log.Info("the cluster is about to move; writes are committed through object storage", "event", logevent.MoveAnnounced, "destination", c.Move.To)
	}
}
