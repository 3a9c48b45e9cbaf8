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
func mayAcceptLoss(l *registry.Local, a absence, now time.Time) bool {
	return l != nil && l.AcceptLossAfter > 0 && a.node == l.Node && now.Sub(a.since) >= l.AcceptLossAfter
}

// acceptLoss is called in an election for which too few nodes answer, because of cause: all read leases are over, and none is
// granted. If the one that is missing acknowledged from its own disk, and was waited for as long as the
// operator wants, the next epoch begins without a Primary and without that disk. It returns what holds the
// election up, nil if nothing does any more.
func (o *office) acceptLoss(ctx context.Context, cause error) error {
	c := o.clusterNow()
	l := c.Durability.Alone()
	if l == nil || o.hears(l.Node) {
		o.absent = absence{}
		return cause
	}
	if o.certificateExpired(l.Node.NodeID) { // the node runs, so its disk is not to be given up
		o.absent = absence{}
		return transientError{fmt.Errorf("%w; %s can't be reached because a certificate has expired: renew it (docs/guides/tls.md#an-expired-certificate)", cause, l.Node)}
	}
	cause = transientError{fmt.Errorf("%w; %s acknowledged writes from its own disk: bring it back with that disk, or give up what only that has: netsyctl cluster recover", cause, l.Node)}
	if o.absent.node == l.Node && !mayAcceptLoss(l, o.absent, time.Now()) {
		return cause
	}
	end, err := bucket.FindEnd(ctx, o.e.opt.Store)
	if err != nil {
		return transientError{fmt.Errorf("elector: looking whether %s still writes: %w", l.Node, err)}
	}
	if o.absent.node != l.Node || o.absent.end != end.Last { // it is somewhere, and works
		o.absent = absence{node: l.Node, since: time.Now(), end: end.Last}
		return cause
	}
	next, err := o.swap(ctx, func(c *registry.Cluster) {
		c.Epoch++
		c.Primary = registry.NodeRef{}
		c.Durability = c.Durability.WithoutDisk(nil)
	})
	if err != nil {
		return err
	}
	o.e.opt.Logger.Warn("a lone node is gone for durability.accept_loss_after: going on without its disk", "event", logevent.LossAccepted,
		"node", l.Node, "epoch", next.Epoch, "kept_up_to", end.Last.Revision, "window", l.Window)
	o.absent = absence{}
	o.setCluster(next)
	return nil
}

// hears reports whether this node, with this disk, sends heartbeats.
func (o *office) hears(ref registry.NodeRef) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := o.nodes[ref.NodeID]
	return n != nil && n.state != nil && refOf(n.state) == ref
}

// certificateExpired reports whether an expired certificate is why a node sends no heartbeats.
func (o *office) certificateExpired(nodeID string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := o.nodes[nodeID]
	return n != nil && n.state == nil && n.expired.Load()
}
