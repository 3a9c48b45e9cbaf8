package primary

import (
	"context"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
)

// Window is how much a lone node may lose with its disk. The zero value: nothing.
//
// With a window the node is a quorum of one voter. It acknowledges from its own disk and uploads
// before the window is over. An election then needs that disk, or somebody who accepts its loss. No other node's
// promise stands behind an acknowledgement, so each needs a proof that the epoch goes on, made after the
// record was on the disk: a read lease, or else a read of cluster.json. The rule is quorum.CommittedAlone.
type Window struct {
	Loss            time.Duration // writes that were acknowledged longer ago are in the object log
	AcceptLossAfter time.Duration // how long electors wait for the disk; 0: until an operator accepts its loss
}

// uploadAfter leaves a fifth of the window for the upload itself.
func uploadAfter(window time.Duration) time.Duration { return window / 5 * 4 }

// proofRetry is the pause after a proof that failed.
const proofRetry = 200 * time.Millisecond

// ownDisk is the part of the committer that lets a lone node's disk count.
type ownDisk struct {
	asking bool      // a proof is under way
	failed bool      // the last one failed: writes wait for the object log
	retry  time.Time // not before this is another asked for
}

// local is the rule's part for a lone node, or nil if there is no window or there are other nodes.
func (c *committer) local() *registry.Local {
	cfg := &c.r.cfg
	if cfg.Window.Loss == 0 || cfg.Alone == nil || !cfg.Alone() {
		return nil
	}
	return &registry.Local{Node: cfg.Self, Epoch: cfg.Epoch, Window: cfg.Window.Loss, AcceptLossAfter: cfg.Window.AcceptLossAfter}
}

// lossWindow returns the window while this node acknowledges from its own disk, else 0.
func (c *committer) lossWindow() time.Duration {
	if c.ledger.rule == nil {
		return 0
	}
	if l := c.ledger.rule.Alone(); l != nil {
		return l.Window
	}
	return 0
}

// countOwnDisk tells the ledger what it needs to know of this disk as of now.
func (c *committer) countOwnDisk() {
	w := c.lossWindow()
	if w == 0 {
		return
	}
	now := time.Now()
	c.ledger.late = len(c.unlogged) > 0 && now.Sub(c.unlogged[0].taken) >= w
	durable := c.ledger.stored
	switch {
	case durable <= c.ledger.proven:
	case c.r.lease.holds(c.r.cfg.Epoch, now):
		c.ledger.proven, c.own.failed = durable, false
	case !c.own.asking && !now.Before(c.own.retry):
		c.own.asking = true
		c.job(func(ctx context.Context) func() error {
			err := c.r.Confirm(ctx)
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

// waitsForLog reports whether a lone node's writes wait for the object log all the same.
func (c *committer) waitsForLog() bool { return c.lossWindow() > 0 && (c.ledger.late || c.own.failed) }

// windowDue reports whether a lone node must upload: the window is nearly over, there is enough, somebody
// asks for it, or writes wait for it.
func (c *committer) windowDue(now time.Time) bool {
	return now.Sub(c.unlogged[0].taken) >= uploadAfter(c.lossWindow()) || c.unloggedB >= int64(c.r.cfg.FlushBytes) ||
		c.ledger.assigned-c.ledger.logged >= registry.MostAhead/2 || len(c.toLog) > 0 || c.own.failed
}
