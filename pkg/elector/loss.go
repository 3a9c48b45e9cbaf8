package elector

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/dial"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// absence is a period in which elections wait for missing voters, and those voters write nothing to the bucket.
type absence struct {
	since time.Time  // zero if no voters are missing
	seq   int64      // seq of cluster.json when the period began
	end   record.Pos // end of the object log when the period began
}

// awaitedDisks returns the missing voters if too few answer for an election. An unhealthy voter doesn't count as
// missing, because its records are not lost.
func awaitedDisks(d registry.Durability, heard []*peerpb.NodeState) []registry.NodeRef {
	if d.Mode != registry.ModeQuorum || quorum.EnoughPromises(d, refsOf(heard)) {
		return nil
	}
	return quorum.Missing(d, refsOf(heard))
}

// lossTimeout returns how long to wait for missing disks before accepting their loss; 0 means forever. ofQuorum is the
// operator's setting for a cluster of several voters.
func lossTimeout(d registry.Durability, heard []*peerpb.NodeState, ofQuorum time.Duration) time.Duration {
	switch {
	case d.Alone() != nil:
		return d.Local.AcceptLossAfter
	case slices.ContainsFunc(heard, inTerm): // a Primary may still upload its backlog
		return 0
	case len(electable(heard)) == 0:
		// Don't count time while no node is electable, or the loss would be accepted as soon as the first voter returns
		// from a power cut.
		return 0
	}
	return ofQuorum
}

func healthyCopies(heard []*peerpb.NodeState) (copies []quorum.Copy) {
	for _, s := range electable(heard) {
		copies = append(copies, quorum.Copy{Node: peer.RefOf(s), Tail: peer.TailOf(s)})
	}
	return copies
}

// shortage is the error of an election that waits for disks. The nodes repeat its advice at /readyz.
type shortage struct {
	cause  error
	advice string
}

func (s *shortage) Error() string { return s.cause.Error() + "; " + s.advice }
func (s *shortage) Unwrap() error { return s.cause }

func advise(d registry.Durability, missing []registry.NodeRef, wait time.Duration) string {
	text := fmt.Sprintf("an election needs %d of the %d voters, and these don't answer: %v; bring them back with their disks, "+
		"or give up the writes that only those disks have: netsyctl cluster recover", quorum.NeededPromises(d), len(d.Voters), missing)
	if d.Alone() != nil {
		text = fmt.Sprintf("%s acknowledged writes from its own disk: bring it back with that disk, "+
			"or give up the writes that only that disk has: netsyctl cluster recover", d.Local.Node)
	}
	if wait > 0 {
		text += fmt.Sprintf(" (the elector does so automatically after %v)", wait)
	}
	return text
}

// acceptLoss handles an election that failed because too few nodes answer. The argument cause is that election's error.
// All read leases must have expired. If the disks have been missing for the configured time, acceptLoss accepts their
// loss and returns nil. Otherwise it returns the error that blocks the election.
func (l *leader) acceptLoss(ctx context.Context, cause error) error {
	v := l.view()
	c, heard := v.cluster, v.heard
	was := l.absent
	l.absent = absence{}
	missing := awaitedDisks(c.Durability, heard)
	if len(missing) == 0 {
		return cause
	}
	expired := func(n registry.NodeRef) bool { return v.nodes[n.NodeID].state == nil && v.nodes[n.NodeID].expired }
	if i := slices.IndexFunc(missing, expired); i >= 0 { // the node is running, so its disk is not lost
		return fmt.Errorf("%w; %s can't be reached because a certificate has expired: renew it (docs/secure/own-ca.md#an-expired-certificate)", cause, missing[i])
	}
	if i := slices.IndexFunc(missing, l.unresolved); i >= 0 { // nothing is known about the node yet
		return fmt.Errorf("%w; the name of %s can't be resolved, because the name server doesn't answer", cause, missing[i])
	}
	if contradicted(cause) { // the bucket has lost writes too, which is more than the operator has accepted
		return cause
	}
	wait := lossTimeout(c.Durability, heard, l.e.opt.AcceptQuorumLossAfter)
	cause = &shortage{cause, advise(c.Durability, missing, wait)}
	if wait == 0 {
		return cause
	}
	l.absent = was
	if was.seq == c.Seq && time.Since(was.since) < wait {
		return cause
	}
	end, err := objectlog.FindEnd(ctx, l.e.opt.Store)
	if err != nil {
		return transientError{fmt.Errorf("elector: checking whether %v still write: %w", missing, err)}
	}
	if was.seq != c.Seq || was.end != end.Last { // start the timer, or restart it because the voters are still writing
		l.absent = absence{since: time.Now(), seq: c.Seq, end: end.Last}
		return cause
	}
	return l.giveUp(ctx, heard, missing, end.Last)
}

// unresolved reports whether the leader can't dial a node for lack of an answer from the name server.
func (l *leader) unresolved(ref registry.NodeRef) bool {
	c, ok := l.view().nodes[ref.NodeID]
	if !ok {
		return false
	}
	host, _, _ := net.SplitHostPort(c.reg.PeerAddress()) // an invalid address has no lookup
	return dial.Default.Unresolved(host) != nil
}

// giveUp begins the next epoch without a Primary and without the missing disks, as netsyctl cluster recover does.
func (l *leader) giveUp(ctx context.Context, heard []*peerpb.NodeState, missing []registry.NodeRef, end record.Pos) error {
	c, healthy := l.cluster, healthyCopies(heard)
	setting, more := "durability.accept_quorum_loss_after", []any{"missing", fmt.Sprint(missing)}
	if lone := c.Durability.Alone(); lone != nil {
		// Don't make any surviving node a voter, because accept_loss_after would not limit how long elections wait for
		// that node.
		healthy = nil
		setting, more = "durability.accept_loss_after", []any{"window", lone.Window}
	}
	var lost registry.NodeRef
	var held record.Revision
	err := l.update(ctx, func(c *registry.Cluster) { lost, held = quorum.GiveUp(c, missing, healthy, end, time.Now()) })
	if err != nil {
		return err
	}
	l.e.opt.Logger.With(more...).Warn("continuing without the disks that have been gone for "+setting+": acknowledged writes may be lost",
		"event", logevent.LossAccepted, "node", lost, "epoch", l.cluster.Epoch, "kept_up_to", held)
	return nil
}
