package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/progress"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/kv/watch"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/node/resync"
	"github.com/netsy-io/netsy/pkg/record"
)

// ErrDiskNeeded means that a node has stopped, but the cluster may still need its data directory.
var ErrDiskNeeded = errors.New("the cluster may still need this node's data directory")

const (
	// releaseTimeout bounds one request to the Primary, and releaseRetry is the pause between attempts.
	releaseTimeout = time.Second
	releaseRetry   = 200 * time.Millisecond
	// releaseReports is the interval between log lines while a shutdown is blocked.
	releaseReports = 5 * time.Second
)

// shutdown stops a node, and makes the cluster independent of the node's disk. At first it belongs to the goroutine of
// runRoles, which calls the drain method and sets the field flushed. The run method then takes over.
type shutdown struct {
	n   *Node
	ctx context.Context // cancelled when the shutdown times out

	// flushed is the last epoch whose term on this node ended in mode object-storage. A node that has promised no later
	// epoch has acknowledged nothing since.
	flushed record.Epoch
	// logEnd is where the object log ended when the shutdown had drained this node's term. It is zero on a replica.
	logEnd record.Pos
	// endRoles makes the node stop following, and waits for that. It may be called again.
	endRoles func()
	// others tracks whether another process is doing what this node would have to do by itself.
	others othersProgress
	leaver leaver
	// resigned is set once no write and no election depends on the disk.
	resigned bool
	// checker is a new Checker without earlier results, so it reads every object that a successor needs. It reads each
	// object only once during the shutdown.
	checker *scrub.Checker
	// checking is the running attempt of checkRelease, or nil. awaitTimeout reads it.
	checking atomic.Pointer[progress.Meter]
}

// run waits until runRoles has drained the term, disconnects the clients, ends the node's vote and
// its roles, and stops the peer server.
func (d *shutdown) run(stopClients func(), peer *grpc.Server, endRoles func()) (err error) {
	n := d.n
	n.log.Info("stopping", "event", logevent.NodeStopping)
	n.api.EndContenders()
	n.state.stop()
	d.awaitNoTerm()
	// Time already spent without a Primary counts, because no election may be possible until this
	// voter has left, and the next machine may fail ten seconds after the Primary.
	d.others.answered = cmp.Or(n.state.leaderlessSince(), time.Now())
	if n.alone() {
		n.state.failWaiters()
	}
	n.hub.Close(watch.ErrClosed)
	stopClients()
	n.state.failWaiters()
	d.endRoles = endRoles
	if n.o.Stop.Timeout > 0 && (n.fatal() == nil || givesUpCopy(n.fatal())) {
		err = d.release()
	}
	endRoles()
	d.announce()
	peer.Stop() // the elector's streams never end by themselves
	if d.resigned && err == nil {
		d.recordLogEnd()
	}
	return err
}

func (d *shutdown) awaitNoTerm() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*drainTimeout)
	defer cancel()
	for {
		changed := d.n.state.Changed()
		if d.n.state.currentRole() == pb.PrimaryState_PRIMARY_STATE_REPLICA {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// awaitCaller blocks until the context of Node.Run ends, or the shutdown is abandoned or finishes.
func (d *shutdown) awaitCaller(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-d.n.o.Stop.Abandon:
	case <-d.ctx.Done():
	}
}

// awaitTimeout blocks until a shutdown that begins now times out, is abandoned, or finishes. The
// time of a check grows with the data, so the attempt that is running at the timeout may continue
// while it advances.
func (d *shutdown) awaitTimeout() {
	o := &d.n.o
	if !d.sleep(o.Stop.Timeout) {
		return
	}
	attempt, patience := d.checking.Load(), o.Stop.Timeout/4
	for attempt != nil && attempt == d.checking.Load() && attempt.Advanced(patience) {
		o.Stop.Extended(o.Stop.Timeout)
		d.n.log.Info("the shutdown takes longer, because the check of the bucket is still advancing",
			"event", logevent.StopWaits)
		if !d.sleep(patience / 4) {
			return
		}
	}
}

// sleep returns false if the shutdown is abandoned or finishes first.
func (d *shutdown) sleep(pause time.Duration) bool {
	select {
	case <-time.After(pause):
		return true
	case <-d.n.o.Stop.Abandon:
	case <-d.ctx.Done():
	}
	return false
}

// drain ends the term of a stopping Primary. A draining Primary rejects writes, so drain continues
// beyond drainTimeout only while acknowledged writes depend on the disks, and either its upload
// advances or no other node could take over.
func (d *shutdown) drain(term *primary.Term) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	drained := make(chan error)
	go func() { drained <- term.Drain(ctx) }() // drain waits for the result
	tick := time.NewTicker(drainTimeout)
	defer tick.Stop()
	var outOfTime <-chan struct{}
	for backlog := term.Unflushed().Revisions; ; {
		select {
		case err := <-drained:
			if err != nil {
				d.n.log.Warn("draining was cut short", "event", logevent.PrimaryDrainFailed, "error", err)
			}
			d.logEnd = logEnd(d.n.mvcc)
			return
		case <-outOfTime:
			outOfTime = nil
			cancel()
		case <-tick.C:
			before := backlog
			backlog = term.Unflushed().Revisions
			if term.AllLogged() || d.n.fatal() != nil || (backlog >= before && d.n.recentContact() && !d.n.alone()) {
				cancel()
			} else {
				outOfTime = d.ctx.Done()
				d.report(primary.ErrNotFlushed)
			}
		}
	}
}

// release returns nil once the cluster no longer needs the node's disk. Otherwise its error wraps
// ErrDiskNeeded. The node must have ended its term.
func (d *shutdown) release() error {
	n := d.n
	if err := n.witness.Err(); err != nil && !n.witness.HoldsOnlyCache() {
		return d.diskNeeded(err)
	}
	d.checker = n.repairer.newChecker()
	d.leaver = leaver{Self: n.ref(), Store: n.mvcc, Registry: n.witnessed, Upload: d.upload}
	// The node follows until it is dropped, because writes may need its acks until then. It then
	// asks again, because a Primary may give a replica its vote back.
	for range 2 {
		if n.mvcc.ElectionState().Promised != d.flushed { // also equal on a node that has never had a role
			if err := d.retry(releaseRetry, d.resignVote); err != nil {
				return err
			}
		}
		d.endRoles()
	}
	d.resigned = true
	if why := n.fatal(); damaged(why) && !errors.Is(why, resync.ErrDifferent) {
		return nil // the file is of no use to any node, and is set aside in any case
	}
	return d.retry(releaseReports, d.checkRelease)
}

// uploadPatience returns how long a stopping node without a vote leaves the upload of its records to a silent Primary.
// That Primary may only be cut off from this node, so it gets the time in which it uploads by default. A longer FlushAge
// is not waited for, because the node's supervisor might kill it first. The node keeps half of its stop for its own upload.
func (o *Options) uploadPatience() time.Duration {
	flush := min(o.Settings().FlushAge(), new(config.Cluster).FlushAge())
	return max(stallTimeout, min(flush+stallTimeout, o.Stop.Timeout/2))
}

// checkRelease returns nil if the disk of a node without a vote may be deleted. It uploads records
// that no other process is going to upload.
func (d *shutdown) checkRelease() error {
	ctx, attempt := progress.Track(d.ctx)
	d.checking.Store(attempt)
	defer d.checking.Store(nil)
	check := resync.Release{Stopped: true, CheckBucket: d.makeLoadable, CheckDocuments: d.n.repairer.checkDocuments}
	err := d.n.healer.CheckRelease(ctx, check)
	if !errors.Is(err, resync.ErrUnlogged) {
		return err
	}
	if waiting := d.awaitOthers(d.n.o.uploadPatience()); waiting != nil {
		return fmt.Errorf("%w: %w", err, waiting)
	}
	if err := d.leave(); err != nil {
		return err
	}
	return d.n.healer.CheckRelease(ctx, check)
}

// retry repeats one step of d.release until the step succeeds or can no longer succeed. The pauses between attempts
// grow up to the given maximum.
func (d *shutdown) retry(longest time.Duration, step func() error) error {
	cause, backoff := errors.New("the shutdown timed out"), wait.Backoff{First: releaseRetry, Longest: longest}
	for reported := time.Now(); ; {
		err := step()
		switch {
		case err == nil, registry.Retired(err): // a cluster moves only with all its writes in the object log
			return nil
		case needsOperator(err):
			return d.diskNeeded(err)
		case d.ctx.Err() == nil:
			cause = err
		}
		if time.Since(reported) >= releaseReports {
			reported = time.Now()
			d.report(cause)
		}
		if backoff.Wait(d.ctx) != nil {
			return d.diskNeeded(cause)
		}
	}
}

// needsOperator reports whether waiting can't remove the reason to keep the disk.
func needsOperator(err error) bool {
	return errors.As(err, new(*registry.MismatchError)) || storeUnusable(err) || errors.Is(err, scrub.ErrShort) ||
		errors.Is(err, resync.ErrDisputed) || errors.Is(err, resync.ErrGivenUp) || errors.Is(err, objectlog.ErrForeignKey)
}

// makeLoadable returns nil if a successor could load the bucket, if necessary after a repair from this node's copy.
func (d *shutdown) makeLoadable(ctx context.Context) error {
	r := d.n.repairer
	if err := r.loadable(ctx, d.checker); !errors.Is(err, scrub.ErrBroken) {
		return err
	}
	if err := r.repair(ctx, d.checker); err != nil {
		return err
	}
	return r.loadable(ctx, d.checker)
}

func (d *shutdown) report(cause error) {
	d.n.log.Warn("the shutdown waits until the cluster no longer needs this disk", "event", logevent.StopWaits, "at_risk", d.atRisk(), "reason", cause)
}

func (d *shutdown) diskNeeded(cause error) error {
	// The cause is not wrapped, so that callers can't mistake it for the reason why the node stopped.
	return fmt.Errorf("node: %w: keep %s, and start the node again; at risk: %s; cause: %v", ErrDiskNeeded, d.n.o.DataDir, d.atRisk(), cause)
}

// atRisk describes the data that the cluster could lose with this node's disk.
func (d *shutdown) atRisk() string {
	_, logged, _ := d.n.mvcc.Logged()
	switch tail := d.n.mvcc.Tail().Revision; {
	case d.n.witness.Kind() != "", d.resigned:
		return fmt.Sprintf("revisions up to %d", tail)
	case tail > logged.Revision:
		return fmt.Sprintf("revisions %d to %d", logged.Revision+1, tail)
	}
	return "no revision, but an election may need this node's vote"
}

// leaveTimeout limits the wait for peers to learn that this node is stopping. Peers that miss the announcement detect
// the shutdown later.
const leaveTimeout = 3 * time.Second

// announce waits until an elector knows that this node is stopping, so that the elector need not wait for a timeout. It
// also waits until replicas have closed their forward streams: a rejected write can be retried, whereas a broken stream
// leaves the write's outcome unknown.
func (d *shutdown) announce() {
	t := time.NewTimer(leaveTimeout)
	defer t.Stop()
	if d.n.recentContact() {
		select {
		case <-d.n.leaving:
		case <-t.C:
			return
		}
	}
	select {
	case <-d.n.forwards.none():
	case <-t.C:
	}
}
