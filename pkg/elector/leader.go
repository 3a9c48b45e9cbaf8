package elector

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// leader is one term of the leading elector. Its loop (run) is the only one that
// reads and writes object storage and elects; each node has a connection with
// goroutines of its own, which report here. mu guards what they share.
type leader struct {
	e      *Elector
	number int64
	wake   chan struct{} // capacity 1: something changed, look now
	wg     sync.WaitGroup

	// Of the loop alone.
	list          *registry.NodeList
	lastPoll      time.Time     // last look at nodes/, and at cluster.json if that was due
	read          time.Time     // last successful read of cluster.json
	pollInterval  time.Duration // until the next one while a Primary is active
	conflicts     int           // in a row
	unsettled     bool          // a write to cluster.json has an unknown outcome
	announced     announcement
	absent        absence
	asked         record.Epoch // the last epoch that nodes were asked to promise in this term
	lastLoggedErr string       // last failure logged, so that a lasting one is logged once

	mu        sync.Mutex
	cluster   registry.Cluster
	members   registry.Members
	nodes     map[string]*conn     // by node id
	state     *peerpb.ClusterState // what every node should know; replaced, never changed
	leases    leaseBook
	objection string    // see object
	shortage  string    // see object
	pollNow   bool      // something asks for a look that needn't wait
	lookedFor time.Time // see lookFor
	asking    bool      // a Primary is being asked to remove a voter

	replacements replacements
}

// announcement remembers which Primary was told of its election, and when.
type announcement struct {
	seq int64 // of the cluster.json that names it; 0: none
	at  time.Time
}

// newLeader begins a term. vacant is since when no other elector has granted a read lease.
func newLeader(e *Elector, c registry.Cluster, vacant time.Time) *leader {
	l := &leader{
		e: e, number: c.ElectorTerm, wake: make(chan struct{}, 1),
		list: e.reg.NewNodeList(), cluster: c, nodes: map[string]*conn{},
		leases: leaseBook{own: e.opt.PrimaryPriorTimeout, earlier: c.LeaseTimeout, vacant: vacant},
	}
	l.rebuild()
	return l
}

// run works until ctx ends or something permanent is wrong, and waits for
// everything it started.
func (l *leader) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer l.wg.Wait()
	defer cancel()
	for {
		epoch := l.cluster.Epoch // only this goroutine changes it
		err := l.tick(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil && !transient(err) {
			return err
		}
		l.object(err)
		if l.again(err, l.cluster.Epoch != epoch) {
			continue
		}
		l.report(err)
		if err := l.rest(ctx, err != nil, l.cluster.Epoch != epoch); err != nil {
			return err
		}
	}
}

// maxConflicts bounds the attempts that follow each other without a pause. A Primary
// writes cluster.json now and then, which must not cost an election half a second;
// more conflicts in a row are something else.
const maxConflicts = 3

// again says whether to try again at once: the Primary was first to write
// cluster.json, and no epoch was used up; or an epoch was skipped, and the election is still to come.
func (l *leader) again(err error, epochUsed bool) bool {
	if (epochUsed || !errors.Is(err, registry.ErrConflict)) && !errors.Is(err, errEpochSkipped) {
		l.conflicts = 0
		return false
	}
	l.conflicts++
	return l.conflicts <= maxConflicts
}

// tick does whatever is due.
func (l *leader) tick(ctx context.Context) error {
	l.countNodes()
	if hasPrimary := l.hasPrimary(); !hasPrimary || l.pollDue() {
		if err := l.poll(ctx, hasPrimary); err != nil {
			return err
		}
	}
	if l.hasPrimary() && !l.unsettled {
		l.absent = absence{}
		return nil
	}
	return l.elect(ctx)
}

// poll looks at nodes/ and cluster.json, and sees to those who are gone.
func (l *leader) poll(ctx context.Context, hasPrimary bool) error {
	l.mu.Lock()
	l.pollNow = false
	before := l.cluster
	l.mu.Unlock()
	found, err := l.discover(ctx)
	if err != nil {
		return err
	}
	quiet := hasPrimary && !found.changed && !found.damaged && l.allHeard() && len(l.list.Gone()) == 0 && !l.clusterStale()
	if !quiet {
		if err := l.readCluster(ctx); err != nil {
			return err
		}
		l.read = time.Now()
	}
	l.lastPoll = time.Now()
	// Where something changed, more may be about to: nodes that start together are
	// found within seconds, and a cluster at peace costs little.
	if l.pollInterval = min(2*l.pollInterval, l.e.opt.DiscoverEvery); found.changed || !hasPrimary {
		l.pollInterval = l.e.opt.RetryEvery
	}
	if found.damaged || l.unsettled {
		return nil
	}
	if !quiet {
		if err := l.deregister(ctx, &before); err != nil {
			return err
		}
	}
	if l.hasPrimary() { // an election must not wait for this, nor fail with it
		if err := l.tidyMembers(ctx); err != nil {
			l.e.opt.Logger.Debug("members.json not tidied, trying again at the next look", "error", err)
		}
	}
	return nil
}

// clusterEvery is between two reads of cluster.json under a Primary that doesn't say when it has changed the document.
const clusterEvery = time.Minute

// allHeard reports whether every registered node, and every voter, answers.
func (l *leader) allHeard() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	heard := map[registry.NodeRef]bool{}
	for _, n := range l.nodes {
		if n.state == nil || n.leaves {
			return false
		}
		heard[refOf(n.state)] = true
	}
	return !slices.ContainsFunc(l.cluster.Durability.Voters, func(v registry.NodeRef) bool { return !heard[v] })
}

// lookForEvery bounds the looks that a node causes which calls the elector, but cannot be reached by it.
const lookForEvery = 2 * time.Second

// lookFor brings the next look forward if a node that has called is not heard: it has probably just registered, and
// would otherwise wait for up to DiscoverEvery. A node's own elector calls as soon as it starts. mu is held.
func (l *leader) lookFor(nodeID string) {
	if n := l.nodes[nodeID]; (n == nil || n.state == nil) && time.Since(l.lookedFor) >= lookForEvery {
		l.lookedFor, l.pollNow = time.Now(), true
		l.nudge()
	}
}

func (l *leader) pollDue() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.lastPoll) >= l.pollInterval || l.pollNow
}

// discover looks at nodes/, connects to those that are new or changed their
// addresses, leaves those that are gone, and sees that each has a member id.
func (l *leader) discover(ctx context.Context) (found discovery, err error) {
	nodes, problems, err := l.list.Refresh(ctx)
	if err != nil {
		return found, err
	}
	found.damaged = len(problems) > 0
	for _, p := range problems {
		l.e.opt.Metrics.problems.Inc()
		l.report(fmt.Errorf("elector: a node's registration is left out: %w", p))
	}
	ids := make([]string, len(nodes))
	for i, n := range nodes {
		ids[i] = n.NodeID
	}
	members, err := l.ensureMembers(ctx, ids, l.memberStarted(nodes))
	if err != nil {
		return found, err
	}
	found.changed = l.follow(ctx, nodes, members)
	return found, nil
}

// discovery is what a look at nodes/ came to.
type discovery struct {
	changed bool // a node is new, gone, or has started since the last look
	damaged bool // some registrations can't be understood: a node may be there that isn't seen
}

// ensureMembers assigns member ids at first sight. Only members.json names them, so
// an elector that has lost the lock and doesn't know it yet does no harm here: ids
// of registered nodes stay.
// With reread it reads members.json even if every node has an id.
func (l *leader) ensureMembers(ctx context.Context, ids []string, reread bool) (registry.Members, error) {
	l.mu.Lock()
	have := l.members
	l.mu.Unlock()
	if !reread && !slices.ContainsFunc(ids, func(id string) bool { return have.IDs[id] == 0 }) || !l.e.lock.MayAct() {
		return have, nil
	}
	return l.e.reg.AssignMembers(ctx, ids)
}

// memberStarted reports whether a node has started since the last look that may have taken the id of a MemberAdd.
func (l *leader) memberStarted(nodes []registry.Node) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(nodes, func(n registry.Node) bool {
		known := l.nodes[n.NodeID]
		return n.Member != nil && (known == nil || known.reg.StartID != n.StartID)
	})
}

// follow makes the set of connections that of the registered nodes, and says
// whether anything is new.
func (l *leader) follow(ctx context.Context, nodes []registry.Node, members registry.Members) (changed bool) {
	keep := map[string]registry.Node{}
	for _, n := range nodes {
		keep[n.NodeID] = n
	}
	for _, gone := range l.dropped(keep) {
		changed = true
		gone.close()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.members = members
	for id, n := range keep {
		if c := l.nodes[id]; c != nil {
			changed = c.register(n) || changed
			continue
		}
		changed = true
		l.nodes[id] = l.connect(ctx, n)
	}
	l.rebuild()
	return changed
}

// dropped takes out the connections of nodes that are gone or have moved.
func (l *leader) dropped(keep map[string]registry.Node) []*conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	var gone []*conn
	for id, c := range l.nodes {
		if n, ok := keep[id]; !ok || !slices.Equal(n.PeerURLs, c.reg.PeerURLs) {
			gone = append(gone, c)
			delete(l.nodes, id)
		}
	}
	return gone
}

// rest waits for the next tick: until one is due or something changes. Only an
// attempt that used up an epoch is followed by the full pause, whatever happens: a node
// that flaps must not make epochs fly by.
func (l *leader) rest(ctx context.Context, failed, epochUsed bool) error {
	if epochUsed {
		return wait.For(ctx, l.e.opt.RetryEvery)
	}
	if !failed && l.hasPrimary() {
		return l.awaitChange(ctx, l.pollInterval-time.Since(l.lastPoll))
	}
	if err := wait.For(ctx, changePause); err != nil {
		return err
	}
	return l.awaitChange(ctx, l.e.opt.RetryEvery-changePause)
}

// changePause bounds how often changes alone can make an elector without a Primary
// look at everything again.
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

func (l *leader) nudge() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// report logs a failure when it is another than the last.
func (l *leader) report(err error) {
	if err == nil {
		l.lastLoggedErr = ""
		return
	}
	if s := err.Error(); s != l.lastLoggedErr {
		l.lastLoggedErr = s
		level := hclog.Warn
		if l.stopped() {
			level = hclog.Info
		}
		l.e.opt.Logger.Log(level, "elector is held up, trying again", "event", logevent.ElectorHeldUp, "error", err)
	}
}

// stopped reports whether all nodes have stopped on purpose: then nobody wants a Primary.
func (l *leader) stopped() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range l.nodes {
		if !n.leaves {
			return false
		}
	}
	return len(l.nodes) > 0
}

// hasPrimary reports whether cluster.json names a Primary whose heartbeats say that it
// is at work, and that is not to be replaced.
func (l *leader) hasPrimary() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.nodes[l.cluster.Primary.NodeID]
	return n != nil && isPrimary(n.state, &l.cluster) && !l.promisedNext() && !l.outranked(l.assess()).Grade.Unfit()
}

// readCluster reads cluster.json again. errSuperseded if another elector became
// leader: whatever this one has under way can't land any more.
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
	l.rebuild()
}

// swap makes one compare-and-swap on cluster.json from the version last known. When
// its outcome is unknown, no lease is granted and nothing else done until a later
// write has settled it.
func (l *leader) swap(ctx context.Context, fn func(*registry.Cluster)) (registry.Cluster, error) {
	l.mu.Lock()
	from := l.cluster
	l.mu.Unlock()
	c, err := l.e.reg.SwapCluster(ctx, from, func(c *registry.Cluster) error {
		fn(c)
		return nil
	})
	switch {
	case err == nil, errors.Is(err, registry.ErrConflict):
		l.unsettled = false // from's version is gone: nothing conditional on it can land
	case errors.Is(err, registry.ErrUnknownOutcome):
		l.unsettled = true
	}
	return c, err
}

// countNodes shows how the registered nodes are.
func (l *leader) countNodes() {
	l.mu.Lock()
	defer l.mu.Unlock()
	count := map[string]int{}
	for _, n := range l.nodes {
		count[healthLabel(n.state)]++
	}
	for _, c := range healthLabels {
		l.e.opt.Metrics.nodes.WithLabelValues(c).Set(float64(count[c]))
	}
}

// healthLabels are the values by which the metrics count nodes.
var healthLabels = [...]string{"healthy", "degraded", "loading", "unreachable"}

// healthLabel returns the label of a node whose last heartbeat was s. s is nil if the node isn't heard.
func healthLabel(s *peerpb.NodeState) string {
	switch {
	case s == nil:
		return "unreachable"
	case s.Health == peerpb.Health_HEALTH_HEALTHY:
		return "healthy"
	case s.Health == peerpb.Health_HEALTH_LOADING:
		return "loading"
	default:
		return "degraded"
	}
}

// rebuild makes the state that nodes should know, and has it pushed if it differs
// from the last. mu is held, or o not shared yet.
func (l *leader) rebuild() {
	s := clusterState(l.e.opt.ClusterID, &l.cluster, &l.members, l.nodes)
	s.Objection, s.Shortage = l.objection, l.shortage
	if l.state != nil && proto.Equal(l.state, s) {
		return
	}
	l.state = s
	for _, n := range l.nodes {
		n.nudge()
	}
}

// clusterState is what nodes need to know: the term, and who is a member. Members
// are the registered nodes that have a member id, by node id.
func clusterState(clusterID string, c *registry.Cluster, m *registry.Members, nodes map[string]*conn) *peerpb.ClusterState {
	s := &peerpb.ClusterState{
		ClusterId: clusterID, Seq: c.Seq, Epoch: int64(c.Epoch), CompactionRevision: int64(c.CompactionRevision),
		HistoryId: c.HistoryID, Office: c.ElectorTerm,
	}
	if !c.Primary.IsZero() {
		s.Primary = &peerpb.NodeRef{NodeId: c.Primary.NodeID, Incarnation: c.Primary.Incarnation}
	}
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		member := m.IDs[id]
		if member == 0 {
			continue
		}
		n := nodes[id].reg
		s.Members = append(s.Members, &peerpb.Member{
			NodeId: id, MemberId: member, ClientUrls: n.ClientURLs, ListenerUrls: n.ListenerURLs, PeerUrls: n.PeerURLs, StartId: n.StartID,
		})
	}
	return s
}
