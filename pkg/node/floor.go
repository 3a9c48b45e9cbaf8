package node

import (
	"context"
	"errors"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

// A node's part in keeping registry.Floor, apart from the preflight. See "A stopped cluster" in DESIGN.md.

var errRecorded = errors.New("the end of the object log is recorded already")

// recordLogEnd records in cluster.json where a stopping Primary has left the object log. The position stays true, so
// the write needs no term and may follow an election. A failure doesn't make the disk needed: the log has every write.
func (d *shutdown) recordLogEnd() {
	if d.logEnd.Revision == 0 {
		return
	}
	if !d.n.alone() {
		d.yieldToElection()
	}
	ctx, cancel := context.WithTimeout(d.ctx, storageTimeout)
	defer cancel()
	_, err := d.n.witnessed.UpdateCluster(ctx, func(c *registry.Cluster) error {
		if !c.Logged.Less(d.logEnd) {
			return errRecorded
		}
		c.NoteLogged(d.logEnd)
		return nil
	})
	if err != nil && !errors.Is(err, errRecorded) && !registry.Retired(err) {
		d.n.log.Warn("could not record where the object log ends", "event", logevent.PrimaryDrainFailed, "error", err)
	}
}

// yieldToElection waits until the elector has named a successor, for at most leaveTimeout. Clients' writes wait for that
// election, and a second writer of cluster.json would delay it, on some stores by a second.
func (d *shutdown) yieldToElection() {
	ctx, cancel := context.WithTimeout(d.ctx, leaveTimeout)
	defer cancel()
	for pause := (wait.Backoff{First: releaseRetry, Longest: releaseRetry}); ; {
		c, err := d.n.registry.Cluster(ctx)
		isRecorded := !c.Logged.Less(d.logEnd)
		hasSuccessor := c.Epoch > d.logEnd.Epoch && c.Primary != registry.NodeRef{}
		if err != nil || isRecorded || hasSuccessor || pause.Wait(ctx) != nil {
			return
		}
	}
}

// CheckFloor implements health.Node. Without it, a node that lacks the lost chunks would be elected again and again.
func (w healthSource) CheckFloor(ctx context.Context) error {
	if w.n.belowFloor.Load() == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storageTimeout)
	defer cancel()
	c, err := w.n.registry.Cluster(ctx)
	if err != nil {
		return err
	}
	floor := c.Floor()
	if short := floor.Compare(w.n.mvcc.Tail()); short != nil {
		// An operator may have put the objects back.
		found, err := w.n.objectLog.Lookup(ctx, floor.Revision())
		if err != nil || (found.Record == nil && found.Snapshot < floor.Revision()) {
			return errors.Join(short, err)
		}
	}
	w.n.belowFloor.Store(nil)
	return nil
}
