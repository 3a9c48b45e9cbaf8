package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/scrub"
	"github.com/netsy-io/netsy/internal/cluster/primary"
	"github.com/netsy-io/netsy/internal/cluster/resync"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/internal/kv/watch"
	"github.com/netsy-io/netsy/internal/quorum"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// ErrDiskNeeded means that a node has stopped, but the cluster may still need its data directory.
var ErrDiskNeeded = errors.New("the cluster may still need this node's data directory")

const (
	// primaryDropTimeout is how long a stopping voter waits for a Primary to drop it, while the bucket is reachable. It
	// is longer than a Primary normally takes to drop a silent voter, because resigning without the Primary ends its
	// term. If the Primary is lost, this wait, an election and a change of the voters must fit into ten seconds.
	primaryDropTimeout = 4 * time.Second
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
	// dropDeadline is when the node stops waiting for a Primary. It is zero while the bucket is unreachable.
	dropDeadline time.Time
	// resigned is set once no write and no election depends on the disk.
	resigned bool
	// checker is a new Checker without earlier results, so it reads every object that a successor needs. It reads each
	// object only once during the shutdown.
	checker *scrub.Checker
}

// run waits until runRoles has drained the term, disconnects the clients, ends the node's roles and its vote, and stops
// the peer server.
func (d *shutdown) run(stopClients func(), peer *grpc.Server, endRoles func()) (err error) {
	n := d.n
	n.log.Info("stopping", "event", logevent.NodeStopping)
	n.api.EndContenders()
	n.state.stop()
	d.awaitNoTerm()
	d.startDropTimer()
	if n.alone() {
		n.state.failWaiters()
	}
	n.hub.Close(watch.ErrClosed)
	stopClients()
	n.state.failWaiters()
	endRoles()
	if n.o.StopTimeout > 0 && (n.fatal() == nil || givesUpCopy(n.fatal())) {
		err = d.release()
	}
	d.announce()
	peer.Stop() // the elector's streams never end by themselves
	return err
}

func (d *shutdown) awaitNoTerm() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*drainTimeout)
	defer cancel()
	for {
		changed := d.n.state.Changed()
		if _, _, role, _ := d.n.state.view(); role == pb.PrimaryState_PRIMARY_STATE_REPLICA {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// startDropTimer starts the wait for a Primary. Time already spent without a Primary counts, because no election may be
// possible until this voter has left, and the next machine may fail ten seconds after the Primary.
func (d *shutdown) startDropTimer() {
	d.dropDeadline = cmp.Or(d.n.state.leaderlessSince(), time.Now()).Add(primaryDropTimeout)
}

// awaitTimeout blocks until a shutdown that begins now times out, is abandoned, or finishes.
func (d *shutdown) awaitTimeout() {
	t := time.NewTimer(d.n.o.StopTimeout)
	defer t.Stop()
	select {
	case <-t.C:
	case <-d.n.o.Abandon:
	case <-d.ctx.Done():
	}
}

// drain ends the term of a stopping Primary. A draining Primary rejects writes, so drain continues beyond drainTimeout
// only while acknowledged writes depend on the disks and no other node could take over.
func (d *shutdown) drain(term *primary.Term) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	drained := make(chan error)
	go func() { drained <- term.Drain(ctx) }() // drain waits for the result
	tick := time.NewTicker(drainTimeout)
	defer tick.Stop()
	var outOfTime <-chan struct{}
	for {
		select {
		case err := <-drained:
			if err != nil {
				d.n.log.Warn("draining was cut short", "event", logevent.PrimaryDrainFailed, "error", err)
			}
			return
		case <-outOfTime:
			outOfTime = nil
			cancel()
		case <-tick.C:
			if term.AllLogged() || d.n.fatal() != nil || d.n.recentContact() && !d.n.alone() {
				cancel()
			} else {
				outOfTime = d.ctx.Done()
				d.report(primary.ErrNotFlushed)
			}
		}
	}
}

// release returns nil once the cluster no longer needs the node's disk. Otherwise its error wraps ErrDiskNeeded. The
// node must have ended its roles.
func (d *shutdown) release() error {
	n := d.n
	if err := n.monitor.err(); err != nil {
		return d.diskNeeded(err)
	}
	d.checker = n.monitor.newChecker()
	if n.mvcc.ElectionState().Promised != d.flushed { // the two epochs are also equal on a node that has never had a role
		voter := &stoppingVoter{Self: n.ref(), Store: n.mvcc, Registry: n.witnessed, Upload: d.upload}
		if err := d.retry(releaseRetry, func() error { return d.resignVote(voter) }); err != nil {
			return err
		}
	}
	d.resigned = true
	if why := n.fatal(); damaged(why) && !errors.Is(why, resync.ErrDifferent) {
		return nil // the file is of no use to any node, and is set aside in any case
	}
	return d.retry(releaseReports, func() error {
		return n.healer.CheckRelease(d.ctx, resync.Release{Stopped: true, CheckBucket: d.makeLoadable})
	})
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
		errors.Is(err, resync.ErrDisputed) || errors.Is(err, resync.ErrGivenUp)
}

// makeLoadable returns nil if a successor could load the bucket, if necessary after a repair from this node's copy.
func (d *shutdown) makeLoadable(ctx context.Context) error {
	h := &d.n.monitor
	if err := h.loadable(ctx, d.checker); !errors.Is(err, scrub.ErrBroken) {
		return err
	}
	if err := h.repair(ctx, d.checker); err != nil {
		return err
	}
	return h.loadable(ctx, d.checker)
}

// resignVote tries once to give up the node's vote: through the Primary if there is one, and otherwise through the
// bucket.
func (d *shutdown) resignVote(voter *stoppingVoter) error {
	n := d.n
	if l, address, ok := n.toFollow(); ok {
		timeout := releaseTimeout
		if left := time.Until(d.dropDeadline); left > 0 {
			timeout = min(timeout, left)
		}
		ctx, cancel := context.WithTimeout(d.ctx, timeout)
		defer cancel()
		if removeVoter(ctx, n.o.Peers, l.primary, address, n.ref()) == nil {
			return nil
		}
	}
	c, err := n.healer.ReadCluster(d.ctx)
	switch {
	case err != nil:
		d.dropDeadline = time.Time{}
		return err
	case !quorum.Needs(c.Durability, n.ref()):
		return nil
	case d.dropDeadline.IsZero():
		d.dropDeadline = time.Now().Add(primaryDropTimeout)
	}
	if !c.Primary.IsZero() && c.Primary.NodeID != n.o.NodeID && time.Until(d.dropDeadline) > releaseRetry {
		return fmt.Errorf("the Primary, %s, has not dropped this voter yet", c.Primary.NodeID)
	}
	if err := d.leaveVoters(voter); err != nil {
		return err
	}
	n.log.Info("this node has uploaded its records and left the voters without a Primary", "event", logevent.VoterLeft,
		"revision", n.mvcc.Tail().Revision)
	return nil
}

// leaveVoters removes this node from the voters in cluster.json. It reads that document from the bucket and not through
// a peer, because the conditional write needs the bucket's object version.
func (d *shutdown) leaveVoters(voter *stoppingVoter) error {
	ctx, cancel := context.WithTimeout(d.ctx, storageTimeout)
	defer cancel()
	c, err := d.n.witnessed.Cluster(ctx)
	if err != nil {
		return err
	}
	return voter.Leave(d.ctx, c)
}

func (d *shutdown) upload(ctx context.Context, epoch record.Epoch) error {
	n := d.n
	err := primary.Upload(ctx, primary.Config{
		Store: n.mvcc, Log: n.objectLog, Snapshots: n.snapshots, Epoch: epoch, Self: n.ref(), Logger: n.log, LoadMetrics: n.meters.loading,
	}, func(ctx context.Context) error {
		c, err := n.witnessed.Cluster(ctx)
		if err == nil && c.Epoch != epoch {
			err = &primary.HigherEpochError{Own: epoch, Seen: c.Epoch, Where: registry.ClusterKey}
		}
		return err
	})
	if resync.MetDamage(err) { // the next attempt starts from the repaired bucket
		return errors.Join(err, d.makeLoadable(ctx))
	}
	return err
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
	case d.n.monitor.kind() != "", d.resigned:
		return fmt.Sprintf("revisions up to %d", tail)
	case tail > logged.Revision:
		return fmt.Sprintf("revisions %d to %d", logged.Revision+1, tail)
	}
	return "no revision, but an election may need this node's vote"
}

// removeVoter calls RemoveVoter on the node at address.
func removeVoter(ctx context.Context, peers Dialer, at registry.NodeRef, address string, voter registry.NodeRef) error {
	client, conn, err := peers.Dial(ctx, at, address)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = client.RemoveVoter(ctx, &pb.RemoveVoterRequest{Node: &pb.NodeRef{NodeId: voter.NodeID, Incarnation: voter.Incarnation}})
	return err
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

// stoppingVoter gives up a stopping node's vote when no Primary can drop it. Afterwards no acknowledged write and no
// election depends on its disk; DESIGN.md explains why. The node must have ended its roles.
type stoppingVoter struct {
	Self     registry.NodeRef
	Store    *mvcc.Store
	Registry *registry.Registry
	// Upload appends the local records that the object log lacks, in chunks of the given epoch.
	Upload func(context.Context, record.Epoch) error

	uploaded bool
}

// Leave makes one attempt to leave the voters of c, which is cluster.json as the caller has just read it. It returns nil
// once the cluster no longer needs the voter's disk. After an error it may be called again.
func (v *stoppingVoter) Leave(ctx context.Context, c registry.Cluster) (err error) {
	if !quorum.Needs(c.Durability, v.Self) {
		return nil
	}
	if v.Store.Tail().Epoch < c.DeferredSeal { // this node's last records may contradict writes that only the other voters have
		return fmt.Errorf("only a Primary can drop this voter, because it has no record of epoch %d", c.DeferredSeal)
	}
	if !v.uploaded {
		// Each epoch has only one writer of chunks, so the upload needs an epoch of its own.
		if c, err = v.swap(ctx, c, c.Epoch+1, c.Durability); err != nil {
			return err
		}
		if err := v.Upload(ctx, c.Epoch); err != nil {
			return fmt.Errorf("uploading the local records: %w", err)
		}
		v.uploaded = true
	}
	epoch := c.Epoch
	if !c.Primary.IsZero() {
		epoch++
	}
	_, err = v.swap(ctx, c, epoch, quorum.Without(c.Durability, v.Self))
	return err
}

// swap writes the given epoch and the rule d to cluster.json, and names no Primary. The voter promises that epoch
// first. Otherwise it could, after a restart, send acks to an earlier Primary that still counts it as a voter.
func (v *stoppingVoter) swap(ctx context.Context, from registry.Cluster, epoch record.Epoch, d registry.Durability) (registry.Cluster, error) {
	if _, err := v.Store.Promise(ctx, epoch); err != nil && !errors.As(err, new(*mvcc.PromisedError)) {
		return registry.Cluster{}, fmt.Errorf("promising epoch %d: %w", epoch, err)
	}
	return v.Registry.SwapCluster(ctx, from, func(c *registry.Cluster) error {
		c.Epoch, c.Primary, c.Durability = epoch, registry.NodeRef{}, d
		return nil
	})
}
