package elector

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// leader is one term of the leading elector. Only its main loop, run, accesses object storage and holds elections. Each
// node's conn has its own goroutines, which share the fields below mu. Only the main loop changes cluster, members,
// nodes, their registrations and state, so it reads those without mu.
//
// The leader learns of the nodes from the bucket (poll), and opens a conn to each. Over it the node sends heartbeats, and
// gets the cluster's state back. A Primary also gets its read lease that way.
//
// Each tick decides from a view, which is an immutable copy of all that knowledge, by the tables in rules.go. While the
// view has a working Primary, the tick does nothing more. Otherwise the leader holds an election (attempt): it asks the
// nodes to promise the next epoch, chooses among those whose history is long enough, and names the winner in
// cluster.json. The winner learns that from the next state, like every other node.
type leader struct {
	e       *Elector
	number  int64
	wake    signal      // wakes the main loop
	pollNow atomic.Bool // an immediate poll was requested
	wg      sync.WaitGroup

	// Owned by the main loop.
	list         *registry.NodeList
	lastPoll     time.Time     // when nodes/ was last listed
	read         time.Time     // when cluster.json was last read successfully
	blindSince   time.Time     // when the polls began to fail; zero if the last one worked
	pollInterval time.Duration // time between polls while a Primary is active
	conflicts    int           // number of consecutive conflicts
	writeUnknown bool          // a write to cluster.json has an unknown outcome
	absent       absence
	asked        record.Epoch // the last epoch that nodes were asked to promise in this term
	askedAt      time.Time    // when they were first asked for that epoch
	fresh        bool         // the nodes and cluster.json were read just now, while becoming leader
	checkedLate  bool         // this term has looked for a late bootstrap.netsy
	reported     lastFailure

	mu sync.Mutex
	knowledge
	nodes         map[string]*conn     // by node id
	state         *peerpb.ClusterState // the state to push to every node; replaced, never modified
	objection     string               // see publishBlockers
	shortage      string               // see publishBlockers
	unheardPollAt time.Time            // when pollIfUnheardLocked last requested a poll
	asking        bool                 // a Primary is being asked to remove a voter
}

// newLeader begins a term as the leading elector. The argument vacant is a time after which no other elector has
// granted a read lease.
func newLeader(e *Elector, c registry.Cluster, vacant time.Time) *leader {
	l := &leader{e: e, number: c.ElectorTerm, wake: make(signal, 1), list: e.reg.NewNodeList(), nodes: map[string]*conn{}}
	l.cluster = c
	l.leases = newLeaseBook(&c, e.opt.PrimaryPriorTimeout, vacant)
	l.rebuildLocked()
	return l
}

// run leads until ctx ends or a permanent error occurs. It waits for its goroutines before it returns.
// If the nodes are known, the first election needs no poll.
func (l *leader) run(ctx context.Context, known *roster) error {
	ctx, cancel := context.WithCancel(ctx)
	defer l.wg.Wait()
	defer cancel()
	if known != nil {
		l.list, l.fresh, l.lastPoll, l.pollInterval = known.list, true, time.Now(), l.e.opt.RetryEvery
		l.syncConns(ctx, known.nodes, known.members)
	}
	for {
		epoch := l.cluster.Epoch
		err := l.tick(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil && !transient(err) {
			return err
		}
		l.publishBlockers(err)
		if l.retryNow(err, l.cluster.Epoch != epoch) {
			continue
		}
		l.report(err)
		if err := l.awaitNextTick(ctx, err != nil, l.cluster.Epoch != epoch); err != nil {
			return err
		}
	}
}

// maxConflicts limits consecutive attempts without a pause. An occasional conflict with the Primary's write to
// cluster.json must not delay an election by half a second, but a long run of conflicts has another cause.
const maxConflicts = 3

// retryNow reports whether to retry without a pause: after a conflict that used up no epoch, or after skipping an
// epoch.
func (l *leader) retryNow(err error, epochUsed bool) bool {
	if (epochUsed || !errors.Is(err, registry.ErrConflict)) && !errors.Is(err, errEpochSkipped) {
		l.conflicts = 0
		return false
	}
	l.conflicts++
	return l.conflicts <= maxConflicts
}

// tick polls the bucket if that is due, and runs an election if one is needed.
func (l *leader) tick(ctx context.Context) error {
	v := l.view()
	l.e.opt.Metrics.countNodes(v.nodes)
	if l.fresh {
		l.fresh = false
	} else if hasPrimary := v.hasPrimary(); !hasPrimary || l.pollNow.Load() || l.untilPoll() <= 0 {
		err := l.poll(ctx, hasPrimary)
		l.notePoll(ctx, v.now, err)
		if err != nil {
			return err
		}
	}
	if l.view().hasPrimary() && !l.writeUnknown {
		l.absent = absence{}
		return nil
	}
	return l.elect(ctx)
}

// untilPoll returns the time until the next regular poll. Under a quiet lock polls are rarer, because a new node's
// elector calls or knocks. The leader still wakes at the usual interval, to notice that the lock is no longer quiet.
func (l *leader) untilPoll() time.Duration {
	interval := l.pollInterval
	if l.e.lock.IsQuiet() {
		interval = max(interval, leaderlock.QuietFor)
	}
	return interval - time.Since(l.lastPoll)
}

// notePoll tells watchAbility how long the polls have failed, if an election is due.
func (l *leader) notePoll(ctx context.Context, began time.Time, err error) {
	if !errors.Is(err, objectstore.ErrUnavailable) {
		l.blindSince = time.Time{}
		return
	}
	l.blindSince = cmp.Or(l.blindSince, began)
	if !l.view().hasPrimary() {
		select {
		case l.e.failedPolls <- ability{blindFor: time.Since(l.blindSince), pollErr: err}:
		case <-ctx.Done():
		}
	}
}

// poll reads nodes/ and, if necessary, cluster.json, and deregisters nodes that are gone.
func (l *leader) poll(ctx context.Context, hasPrimary bool) error {
	l.pollNow.Store(false)
	before := l.cluster
	changed, damaged, err := l.discover(ctx)
	if err != nil {
		return err
	}
	v := l.view()
	settled := hasPrimary && !changed && !damaged && v.allHeard() && len(l.list.Gone()) == 0 && !v.clusterStale(l.read)
	if !settled {
		if err := l.readCluster(ctx); err != nil {
			return err
		}
		l.read = time.Now()
	}
	l.lastPoll = time.Now()
	// Poll quickly after a change, and then back off. Nodes that start together are found within seconds, and a stable
	// cluster costs few requests.
	l.pollInterval = min(2*l.pollInterval, l.e.opt.DiscoverEvery)
	if changed || !hasPrimary {
		l.pollInterval = l.e.opt.RetryEvery
	}
	if damaged || l.writeUnknown {
		return nil
	}
	if !settled {
		if err := l.deregister(ctx, &before); err != nil {
			return err
		}
	}
	if l.view().hasPrimary() { // skip these steps without a Primary, so that they can't delay an election or make it fail
		if !l.checkedLate {
			l.checkedLate = l.e.reportLate(ctx, &before) == nil
		}
		if err := l.tidyMembers(ctx); err != nil {
			l.e.opt.Logger.Debug("could not clean up members.json, trying again at the next poll", "error", err)
		}
	}
	return nil
}

// clusterEvery is the interval between reads of cluster.json if the Primary doesn't report its changes.
const clusterEvery = time.Minute

// unheardPollEvery rate-limits the polls caused by a node that can call the elector, but that the elector can't reach.
const unheardPollEvery = 2 * time.Second

// pollIfUnheardLocked requests an immediate poll if a calling node sends no heartbeats. It has probably just registered, and
// would otherwise wait for up to DiscoverEvery. A node's own elector calls as soon as it starts.
func (l *leader) pollIfUnheardLocked(nodeID string) {
	if n := l.nodes[nodeID]; (n == nil || n.state == nil) && time.Since(l.unheardPollAt) >= unheardPollEvery {
		l.unheardPollAt = time.Now()
		l.requestPoll()
	}
}

func (l *leader) requestPoll() {
	l.pollNow.Store(true)
	l.wake.send()
}

// discover lists nodes/, ensures that each node has a member id, and updates the connections. It reports whether
// a node has appeared, disappeared or restarted, and whether unreadable registrations may leave the list incomplete.
func (l *leader) discover(ctx context.Context) (changed, damaged bool, err error) {
	nodes, problems, err := l.list.Refresh(ctx)
	if err != nil {
		return false, false, err
	}
	for _, p := range problems {
		l.e.opt.Metrics.problems.Inc()
		l.report(fmt.Errorf("elector: a node's registration is left out: %w", p))
	}
	members, err := l.ensureMembers(ctx, nodes)
	if err != nil {
		return false, false, err
	}
	return l.syncConns(ctx, nodes, members), len(problems) > 0, nil
}

// roster is the registered nodes and their member ids.
type roster struct {
	list    *registry.NodeList
	nodes   []registry.Node
	members registry.Members
}

// readRoster returns nil unless it finds every node with a member id within the given time. The
// leader's first poll handles the other cases.
func readRoster(ctx context.Context, reg *registry.Registry, within time.Duration) *roster {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	r := &roster{list: reg.NewNodeList()}
	var members errgroup.Group
	members.Go(func() (err error) {
		r.members, err = reg.Members(ctx)
		return err
	})
	nodes, problems, err := r.list.Refresh(ctx)
	if errors.Join(members.Wait(), err) != nil || len(problems) > 0 ||
		slices.ContainsFunc(nodes, func(n registry.Node) bool { return r.members.IDs[n.NodeID] == 0 }) {
		return nil
	}
	r.nodes = nodes
	return r
}

// ensureMembers assigns member ids to new nodes. An elector that has unknowingly lost the lock does no harm here,
// because the ids are stored only in members.json, and the id of a registered node never changes.
func (l *leader) ensureMembers(ctx context.Context, nodes []registry.Node) (registry.Members, error) {
	var ids []string
	stale := false
	for _, n := range nodes {
		known := l.nodes[n.NodeID]
		started := known == nil || known.reg.StartID != n.StartID
		added := started && n.Member != nil // it may have taken its id from a MemberAdd
		stale = stale || added || l.members.IDs[n.NodeID] == 0
		ids = append(ids, n.NodeID)
	}
	if !stale || !l.e.lock.MayAct() {
		return l.members, nil
	}
	return l.e.reg.AssignMembers(ctx, ids)
}

// syncConns opens and closes connections to match the registered nodes, and reports whether anything changed.
func (l *leader) syncConns(ctx context.Context, nodes []registry.Node, members registry.Members) (changed bool) {
	keep := map[string]registry.Node{}
	for _, n := range nodes {
		keep[n.NodeID] = n
	}
	for id, c := range l.nodes {
		if n, ok := keep[id]; !ok || !slices.Equal(n.PeerURLs, c.reg.PeerURLs) {
			l.mu.Lock()
			delete(l.nodes, id)
			l.mu.Unlock()
			c.close() // waits for goroutines that need mu
			changed = true
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.members = members
	l.oldNodeLeft = slices.ContainsFunc(l.list.Gone(), func(n registry.Node) bool { return n.Protocol < protocol.V6 })
	for id, n := range keep {
		if c := l.nodes[id]; c != nil {
			changed = c.registerLocked(n) || changed
			continue
		}
		changed = true
		l.nodes[id] = l.connect(ctx, n)
	}
	l.rebuildLocked()
	return changed
}

// awaitNextTick waits until a tick is due or something changes. After an attempt that used up an epoch it always waits
// for the full pause, so that a flapping node can't cause a flood of epochs.
func (l *leader) awaitNextTick(ctx context.Context, failed, epochUsed bool) error {
	if epochUsed {
		return wait.For(ctx, l.e.opt.RetryEvery)
	}
	if !failed && l.view().hasPrimary() {
		return l.awaitChange(ctx, min(l.untilPoll(), l.pollInterval))
	}
	if err := wait.For(ctx, changePause); err != nil {
		return err
	}
	return l.awaitChange(ctx, l.e.opt.RetryEvery-changePause)
}

// changePause is the minimum time between two ticks while there is no Primary.
const changePause = 50 * time.Millisecond

// awaitChange waits for d, or less if something changes.
func (l *leader) awaitChange(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(max(d, 0))
	defer t.Stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-t.C:
	case <-l.wake:
	}
	return nil
}

// signal wakes a goroutine, and never blocks. Its capacity must be 1.
type signal chan struct{}

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// lastFailure lets a lasting failure be logged only once.
type lastFailure string

func (f *lastFailure) isNew(text string) bool {
	was := *f
	*f = lastFailure(text)
	return *f != was
}

// report logs err, unless it repeats the previous error.
func (l *leader) report(err error) {
	if err == nil {
		l.reported = ""
	} else if l.reported.isNew(err.Error()) {
		level := hclog.Warn
		if l.view().stopped() {
			level = hclog.Info
		}
		l.e.opt.Logger.Log(level, "elector is blocked, trying again", "event", logevent.ElectorHeldUp, "error", err)
	}
}

// readCluster reads cluster.json again. It returns errSuperseded if another elector has become leader. In that case,
// this elector's writes in flight can no longer take effect.
func (l *leader) readCluster(ctx context.Context) error {
	c, err := l.e.reg.Cluster(ctx)
	if err != nil {
		return err
	}
	if c.ElectorTerm != l.number {
		return fmt.Errorf("%w: this one's term is %d, %s says %d", errSuperseded, l.number, registry.ClusterKey, c.ElectorTerm)
	}
	l.setCluster(c)
	return nil
}

func (l *leader) setCluster(c registry.Cluster) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cluster = c
	l.e.opt.Metrics.show(&c)
	l.rebuildLocked()
}

// update is like swap, and pushes the new version to the nodes.
func (l *leader) update(ctx context.Context, fn func(*registry.Cluster)) error {
	c, err := l.swap(ctx, fn)
	if err == nil {
		l.setCluster(c)
	}
	return err
}

// swap makes one compare-and-swap on the last known version of cluster.json. After an unknown outcome, the leader
// grants no lease and makes no other change until it has rewritten the document.
func (l *leader) swap(ctx context.Context, fn func(*registry.Cluster)) (registry.Cluster, error) {
	c, err := l.e.reg.SwapCluster(ctx, l.cluster, func(c *registry.Cluster) error {
		fn(c)
		return nil
	})
	switch {
	case err == nil, errors.Is(err, registry.ErrConflict):
		l.writeUnknown = false // the version has changed, so no earlier write can still take effect
	case errors.Is(err, registry.ErrUnknownOutcome):
		l.writeUnknown = true
	}
	return c, err
}

// rebuildLocked recomputes the cluster state, and triggers a push if it has changed.
func (l *leader) rebuildLocked() {
	s := l.clusterState(&l.cluster)
	s.Objection, s.Shortage = l.objection, l.shortage
	if l.state != nil && proto.Equal(l.state, s) {
		return
	}
	l.state = s
	for _, n := range l.nodes {
		n.notify.send()
	}
}

// clusterState builds the state that is pushed to nodes.
func (l *leader) clusterState(c *registry.Cluster) *peerpb.ClusterState {
	var nodes []registry.Node
	for _, n := range l.nodes {
		nodes = append(nodes, n.reg)
	}
	return peer.ClusterState(l.e.opt.ClusterID, c, &l.members, nodes)
}
