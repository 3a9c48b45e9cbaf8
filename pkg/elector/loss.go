package elector

import (
	"context"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

// absence is a lone node that elections wait for, as its disk alone may hold acknowledged writes.
type absence struct {
	node  registry.NodeRef // zero: none
	since time.Time        // since when it isn't heard, and the object log doesn't grow
	end   record.Pos       // of the object log by then
}

// mayAcceptLoss is the rule by which an elector gives up a lone node's disk: the operator allowed it, and the node has
// not been heard for that long.
func mayAcceptLoss(alone *registry.Local, a absence, now time.Time) bool {
	return alone != nil && alone.AcceptLossAfter > 0 && a.node == alone.Node && now.Sub(a.since) >= alone.AcceptLossAfter
}

// acceptLoss is called in an election for which too few nodes answer, because of cause: all read leases are over, and none is
// granted. If the one that is missing acknowledged from its own disk, and was waited for as long as the
// operator wants, the next epoch begins without a Primary and without that disk. It returns what holds the
// election up, nil if nothing does any more.
func (l *leader) acceptLoss(ctx context.Context, cause error) error {
	c := l.clusterNow()
	alone := c.Durability.Alone()
	if alone == nil || l.hears(alone.Node) {
		l.absent = absence{}
		return cause
	}
	if l.certificateExpired(alone.Node.NodeID) { // the node runs, so its disk is not to be given up
		l.absent = absence{}
		return transientError{fmt.Errorf("%w; %s can't be reached because a certificate has expired: renew it (docs/guides/tls.md#an-expired-certificate)", cause, alone.Node)}
	}
	cause = transientError{fmt.Errorf("%w; %s acknowledged writes from its own disk: bring it back with that disk, or give up what only that has: netsyctl cluster recover", cause, alone.Node)}
	if l.absent.node == alone.Node && !mayAcceptLoss(alone, l.absent, time.Now()) {
		return cause
	}
	end, err := bucket.FindEnd(ctx, l.e.opt.Store)
	if err != nil {
		return transientError{fmt.Errorf("elector: looking whether %s still writes: %w", alone.Node, err)}
	}
	if l.absent.node != alone.Node || l.absent.end != end.Last { // it is somewhere, and works
		l.absent = absence{node: alone.Node, since: time.Now(), end: end.Last}
		return cause
	}
	next, err := l.swap(ctx, func(c *registry.Cluster) {
		c.Epoch++
		c.Primary = registry.NodeRef{}
		c.Durability = c.Durability.WithoutDisk(nil)
	})
	if err != nil {
		return err
	}
	l.e.opt.Logger.Warn("a lone node is gone for durability.accept_loss_after: going on without its disk", "event", logevent.LossAccepted,
		"node", alone.Node, "epoch", next.Epoch, "kept_up_to", end.Last.Revision, "window", alone.Window)
	l.absent = absence{}
	l.setCluster(next)
	return nil
}

// hears reports whether this node, with this disk, sends heartbeats.
func (l *leader) hears(ref registry.NodeRef) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.nodes[ref.NodeID]
	return n != nil && n.state != nil && refOf(n.state) == ref
}

// certificateExpired reports whether an expired certificate is why a node sends no heartbeats.
func (l *leader) certificateExpired(nodeID string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.nodes[nodeID]
	return n != nil && n.state == nil && n.expired.Load()
}
