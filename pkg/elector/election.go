package elector

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/lineage"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/quorum"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// elect is one attempt at an election, from a cluster.json just read. Anything that
// goes wrong ends the attempt; the next one starts from the beginning.
func (l *leader) elect(ctx context.Context) error {
	begun := time.Now()
	result, err := l.attempt(ctx)
	if err != nil {
		result = failed
	}
	l.e.opt.Metrics.elections.WithLabelValues(string(result)).Inc()
	if result == elected {
		l.e.opt.Metrics.duration.Observe(time.Since(begun).Seconds())
	}
	return err
}

// outcome of an attempt, as the metrics have it.
type outcome string

const (
	elected  outcome = "elected"
	deferred outcome = "deferred" // the previous Primary is active, or is about to
	waiting  outcome = "waiting"  // for read leases to run out
	failed   outcome = "failed"
)

func (l *leader) attempt(ctx context.Context) (outcome, error) {
	defer l.openLeases() // also of what an earlier attempt left uncertain, once it is settled
	if err := l.settle(ctx); err != nil {
		return failed, err
	}
	l.closeLeases()
	step := l.askPrior(ctx)
	for left := l.leasesLeft(); step == Wait && left <= l.e.opt.RetryEvery; left = l.leasesLeft() {
		// Not worth a look at everything again: the moment leases are over it goes on,
		// and the moment the Primary is back it is asked.
		if err := l.awaitChange(ctx, left); err != nil {
			return waiting, err
		}
		step = l.askPrior(ctx)
	}
	switch step {
	case Wait:
		return waiting, nil
	case Tell:
		return deferred, l.tellPrior(ctx)
	case Defer:
		return deferred, nil
	}
	hint := l.hint()
	var said testimony
	willing, err := l.survey(ctx, &hint, &said)
	c := l.clusterNow()
	if objection := said.objection(&c); objection != nil {
		return failed, objection
	}
	if err != nil {
		return failed, l.acceptLoss(ctx, err)
	}
	if promised := said.promised(); promised > max(c.Epoch, l.asked) {
		return failed, l.skipTo(ctx, promised)
	}
	if c.Epoch == 0 { // the last moment to say so before there is a history
		if err := l.e.reportLate(ctx, &c); err != nil {
			return failed, err
		}
	}
	candidates, err := l.collect(ctx, willing, hint)
	if err != nil {
		return failed, err
	}
	best, _ := Choose(candidates, hint) // there is at least one: the promises were enough
	return elected, l.crown(ctx, best, hint)
}

// hint is that of the last Primary to step down on request, as far as heartbeats have told.
func (l *leader) hint() TransferHint {
	l.mu.Lock()
	defer l.mu.Unlock()
	var said []*peerpb.NodeState
	for _, n := range l.nodes {
		said = append(said, n.word)
	}
	return HintFor(said, l.cluster.Epoch+1)
}

// settle ends an uncertainty left by an earlier write: once a later one has
// succeeded on the version that is there now, the earlier one can't land any more.
func (l *leader) settle(ctx context.Context) error {
	if !l.unsettled {
		return nil
	}
	c, err := l.swap(ctx, func(*registry.Cluster) {})
	if err != nil {
		return err
	}
	l.setCluster(c)
	return nil
}

// closeLeases begins an election: from here on no heartbeat is answered with a lease.
func (l *leader) closeLeases() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leases.closed = true
}

// openLeases ends it. While a write of ours may still land, it isn't ended.
func (l *leader) openLeases() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leases.closed = l.unsettled || l.promisedNext()
}

// promisedNext reports whether a node has promised the next epoch, to an attempt that went no further: it can't follow
// the Primary any more, so an election is due even if that is at work. mu is held.
func (l *leader) promisedNext() bool {
	for _, n := range l.nodes {
		if n.state != nil && record.Epoch(n.state.PromisedEpoch) == l.cluster.Epoch+1 {
			return true
		}
	}
	return false
}

// askPrior is step 1: ask the previous Primary first.
func (l *leader) askPrior(ctx context.Context) Step {
	l.mu.Lock()
	p := Prior{Epoch: l.cluster.Epoch, Primary: l.cluster.Primary}
	seq, c := l.cluster.Seq, l.nodes[l.cluster.Primary.NodeID]
	l.mu.Unlock()
	if c != nil {
		p.Answer = l.priorAnswer(ctx, c)
	}
	p.Announced = l.announced.seq == seq
	p.Patience = p.Announced && time.Since(l.announced.at) < l.e.opt.PrimaryPriorTimeout

	l.mu.Lock()
	defer l.mu.Unlock()
	p.LeasesOver, p.PromisedNext = l.leases.over(time.Now()), l.promisedNext()
	step := Judge(p)
	if step == Go {
		l.leases.clear()
	}
	return step
}

// priorAnswer asks the previous Primary; nil if it gives no answer. One that said
// in its last heartbeat that it stepped down need not be asked: it may be gone by
// now, and what it said stays true. One that isn't heard is asked all the same,
// but no longer than until leases are over: what it would be waited for.
func (l *leader) priorAnswer(ctx context.Context, c *conn) *peerpb.NodeState {
	l.mu.Lock()
	word, heard := c.word, c.state != nil
	last := Prior{Epoch: l.cluster.Epoch, Primary: l.cluster.Primary, Answer: word}
	left := l.leases.left(time.Now())
	l.mu.Unlock()
	if steppedDown(last) {
		return word
	}
	if !heard {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, max(left, lateGrace))
		defer cancel()
	}
	answer, err := c.askState(ctx)
	if err != nil {
		l.e.opt.Logger.Debug("the previous Primary gives no answer", "node_id", c.id, "reason", err)
	}
	return answer
}

// leasesLeft is how long read leases may still be valid.
func (l *leader) leasesLeft() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leases.left(time.Now())
}

// tellPrior tells a Primary that was chosen, perhaps by an elector that then died,
// and hasn't begun.
func (l *leader) tellPrior(ctx context.Context) error {
	l.mu.Lock()
	s, c := l.state, l.nodes[l.cluster.Primary.NodeID]
	seq := l.cluster.Seq
	l.mu.Unlock()
	if c == nil {
		return nil // it was asked a moment ago, and has moved since
	}
	if err := c.tell(ctx, s); err != nil {
		return transientError{err}
	}
	l.announced = announcement{seq: seq, at: time.Now()}
	return nil
}

// survey is the first half of step 2: see that enough nodes answer to finish an
// election, before anything is changed. It returns those that may be chosen. The hinted
// node is waited for, and a hint that only the answers tell of replaces w. Every answer is added to said.
func (l *leader) survey(ctx context.Context, w *TransferHint, said *testimony) ([]*conn, error) {
	c := l.clusterNow()
	next := c.Epoch + 1
	enough := enoughFor(c.Durability)
	answers, silent := l.askAll(ctx, l.all(), both(enough, w.met), func(ctx context.Context, n *conn) (*peerpb.NodeState, error) {
		s, err := n.askState(ctx)
		if err != nil {
			return nil, err
		}
		if said.add(s); record.Epoch(s.PromisedEpoch) > next {
			return nil, fmt.Errorf("elector: %s has promised epoch %d, but %s is at epoch %d",
				s.NodeId, s.PromisedEpoch, registry.ClusterKey, c.Epoch)
		}
		return s, nil
	})
	if !enough(answers) {
		return nil, notEnough("to begin an election", c.Durability, answers, silent)
	}
	if told := HintFor(answers, next); told.Epoch > w.Epoch {
		*w = told
	}
	willing := make([]*conn, 0, len(answers))
	for _, a := range answers {
		if n := l.node(a.NodeId); n != nil {
			willing = append(willing, n)
		}
	}
	return willing, nil
}

// notEnough says which nodes an election needs.
func notEnough(what string, d registry.Durability, answers []*peerpb.NodeState, silent []error) error {
	if ids := awaited(answers); len(ids) > 0 {
		return transientError{lineage.Errorf(lineage.Short, "the object log has lost its end, which may be on %s", strings.Join(ids, ", "))}
	}
	err := fmt.Errorf("elector: not enough nodes %s: %d answer and are healthy, %d needed", what, len(answers), quorum.NeededPromises(d))
	if d.Mode == registry.ModeQuorum {
		err = fmt.Errorf("%w of the %d voters (missing: %v)", err, len(d.Voters), quorum.Missing(d, refsOf(answers)))
	}
	return transientError{errors.Join(append([]error{err}, silent...)...)}
}

// collect is step 3: promises of the next epoch, by the durability rule of the version of cluster.json that crown
// replaces. Heartbeats and earlier answers are not used.
func (l *leader) collect(ctx context.Context, willing []*conn, w TransferHint) ([]Candidate, error) {
	c := l.clusterNow()
	next := c.Epoch + 1
	l.asked = next
	enough := enoughFor(c.Durability)
	answers, silent := l.askAll(ctx, willing, both(enough, w.met), func(ctx context.Context, n *conn) (*peerpb.NodeState, error) {
		return n.askPromise(ctx, next)
	})
	if !enough(answers) {
		return nil, notEnough(fmt.Sprintf("promise epoch %d", next), c.Durability, answers, silent)
	}
	cs := make([]Candidate, len(answers))
	for i, a := range answers {
		cs[i] = Candidate{
			Node:      refOf(a),
			Tail:      record.Pos{Epoch: record.Epoch(a.GetTail().GetEpoch()), Revision: record.Revision(a.GetTail().GetRevision())},
			StartTime: a.StartTimeUnixNano,
		}
	}
	return cs, nil
}

// both is what askAll goes by when it has enough only if there is nobody to wait for, either.
func both(enough, met func([]*peerpb.NodeState) bool) func([]*peerpb.NodeState) bool {
	return func(answers []*peerpb.NodeState) bool { return enough(answers) && met(answers) }
}

// crown is step 4: the next epoch with its Primary, in one write that is conditional on the version by whose rule the
// promises were counted; mode and voters are carried over. The Primary is told first, then the others. That it can't be
// told now is no failure: its connection goes on trying.
func (l *leader) crown(ctx context.Context, best Candidate, w TransferHint) error {
	over := l.leasesLeft() == 0 // also those of earlier electors, which may have been longer
	c, err := l.swap(ctx, func(c *registry.Cluster) {
		c.Epoch++
		c.Primary = best.Node
		c.LeaseTimeout = leaseTimeout(c.LeaseTimeout, l.e.opt.PrimaryPriorTimeout, over)
	})
	if err != nil {
		return err
	}
	l.e.opt.Logger.Info("new epoch begun", "event", logevent.ElectionReign, "epoch", c.Epoch, "mode", c.Durability.Shown())
	l.e.opt.Logger.Info("primary elected", "event", logevent.ElectionDone, "epoch", c.Epoch, "primary", best.Node, "tail", best.Tail)
	if w.Epoch > 0 {
		l.e.opt.Logger.Info("the Primary before had stepped down on request", "event", logevent.ElectionWish, "epoch", c.Epoch,
			"resigned", w.SteppedDown, "successor", w.Successor, "granted", w.granted(best.Node.NodeID))
	}
	l.mu.Lock()
	s, n := clusterState(l.e.opt.ClusterID, &c, &l.members, l.nodes), l.nodes[best.Node.NodeID]
	l.mu.Unlock()
	if n != nil {
		if err := n.tell(ctx, s); err != nil {
			l.e.opt.Logger.Info("primary not told yet, trying again", "event", logevent.ElectionUntold, "primary", best.Node, "reason", err)
		}
	}
	l.announced = announcement{seq: c.Seq, at: time.Now()}
	l.setCluster(c)
	return nil
}

func (l *leader) clusterNow() registry.Cluster {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cluster
}

// transientError marks what another attempt can mend.
type transientError struct{ error }

func (t transientError) Unwrap() error { return t.error }

// lateGrace is how long those are waited for who haven't answered when enough have:
// more answers improve the choice, and a node that is up answers within one fsync
// and a round trip, but a host that is gone answers nothing until the request times out.
const lateGrace = 250 * time.Millisecond

var errLate = errors.New("no answer, and enough others gave one")

// askAll asks several nodes at once and returns the answers of those that may be
// chosen (healthy, not leaving), in the order of conns, and a reason for each of the
// others. Once enough of them have answered it waits for the rest no longer than lateGrace.
func (l *leader) askAll(ctx context.Context, conns []*conn, enough func([]*peerpb.NodeState) bool,
	ask func(context.Context, *conn) (*peerpb.NodeState, error)) (answers []*peerpb.NodeState, silent []error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	states, errs := make([]*peerpb.NodeState, len(conns)), make([]error, len(conns))
	done := make(chan int, len(conns))
	for i, c := range conns {
		go func() { // the loop below waits for each
			if states[i], errs[i] = ask(ctx, c); errs[i] == nil {
				errs[i] = unfit(states[i])
			}
			done <- i
		}()
	}
	var good []*peerpb.NodeState
	var late *time.Timer
	for range conns {
		i := <-done
		if errs[i] != nil {
			continue
		}
		if good = append(good, states[i]); late == nil && enough(good) {
			late = time.AfterFunc(lateGrace, func() { cancel(errLate) })
			defer late.Stop()
		}
	}
	for i, err := range errs {
		if err != nil {
			silent = append(silent, err)
		} else {
			answers = append(answers, states[i])
		}
	}
	return answers, silent
}

// unfit says why a node can't be chosen. Its answer then doesn't count either: a
// promise must be of a node whose history can be taken.
func unfit(s *peerpb.NodeState) error {
	switch {
	case s.Health != peerpb.Health_HEALTH_HEALTHY:
		return fmt.Errorf("elector: %s is not healthy (%v): %s", s.NodeId, s.Health, s.HealthReason)
	case s.Leaving:
		return fmt.Errorf("elector: %s is stopping on purpose", s.NodeId)
	}
	return nil
}

// all returns the connections by node id.
func (l *leader) all() []*conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	var cs []*conn
	for _, id := range slices.Sorted(maps.Keys(l.nodes)) {
		cs = append(cs, l.nodes[id])
	}
	return cs
}

func (l *leader) node(id string) *conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.nodes[id]
}

func refsOf(states []*peerpb.NodeState) []registry.NodeRef {
	refs := make([]registry.NodeRef, len(states))
	for i, s := range states {
		refs[i] = refOf(s)
	}
	return refs
}
