package primary

import (
	"context"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

// A loss window limits the writes that a lone node may lose with its disk.
//
// With a window the node is a quorum of one voter. It acknowledges from its own disk and uploads within the window. An
// election then needs that disk, unless its loss is accepted. No other node's promise protects these commits, so each
// needs a proof of term obtained after the fsync: a read lease, or else a read of cluster.json. See
// quorum.CommittedAlone.

// uploadAfter returns the age at which writes are uploaded. It leaves a fifth of the loss window for the upload itself.
func uploadAfter(window time.Duration) time.Duration { return window / 5 * 4 }

// proofRetry is the pause after a proof that failed.
const proofRetry = 200 * time.Millisecond

// ownDisk is the committer's state for committing on a lone node's disk.
type ownDisk struct {
	asking bool      // a proof of term is in flight
	failed bool      // the last proof failed, so writes wait for the object log
	retry  time.Time // earliest time for the next proof
}

// local returns the lone-node part of the durability rule, or nil if there is no window or there are other nodes.
func (c *Config) local() *registry.Local {
	if c.Durability.Window == 0 || c.Alone == nil || !c.Alone() {
		return nil
	}
	return &registry.Local{Node: c.Self, Epoch: c.Epoch, Window: c.Durability.Window, AcceptLossAfter: c.Durability.AcceptLossAfter}
}

// countOwnDisk updates ledger.late and ledger.proven for a lone node, and starts a proof of term if one is needed.
func (c *committer) countOwnDisk() {
	w := c.ledger.lossWindow()
	if w == 0 {
		return
	}
	now := time.Now()
	c.ledger.late = len(c.unlogged) > 0 && now.Sub(c.unlogged[0].taken) >= w
	durable := c.ledger.stored
	switch {
	case durable <= c.ledger.proven:
	case c.term.proof.lease.holds(c.term.cfg.Epoch, now):
		c.ledger.proven, c.own.failed = durable, false
	case !c.own.asking && !now.Before(c.own.retry):
		c.own.asking = true
		c.job(func(ctx context.Context) func() error {
			err := c.term.Confirm(ctx)
			return func() error {
				c.own.asking, c.own.failed = false, err != nil
				if err != nil {
					c.own.retry = time.Now().Add(proofRetry)
				} else {
					c.ledger.proven = max(c.ledger.proven, durable)
				}
				return nil
			}
		})
	}
}

// waitsForLog reports whether a lone node's writes wait for the object log despite its loss window.
func (c *committer) waitsForLog() bool {
	return c.ledger.lossWindow() > 0 && (c.ledger.late || c.own.failed)
}

// windowDue reports whether a lone node must upload: the window is nearly over, the backlog is large, an upload was
// requested, or writes are blocked.
func (c *committer) windowDue(now time.Time) bool {
	return now.Sub(c.unlogged[0].taken) >= uploadAfter(c.ledger.lossWindow()) || c.unloggedB >= c.term.cfg.FlushBytes() ||
		c.ledger.assigned-c.ledger.logged >= registry.MostAhead/2 || len(c.toLog) > 0 || c.own.failed
}
