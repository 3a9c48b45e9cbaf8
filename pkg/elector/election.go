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
func (o *office) elect(ctx context.Context) error {
	begun := time.Now()
	result, err := o.attempt(ctx)
	if err != nil {
		result = failed
	}
	o.e.opt.Metrics.elections.WithLabelValues(string(result)).Inc()
	if result == elected {
		o.e.opt.Metrics.duration.Observe(time.Since(begun).Seconds())
	}
	return err
}

// outcome of an attempt, as the metrics have it.
type outcome string

const (
	elected  outcome = "elected"
	deferred outcome = "deferred" // the previous Primary reigns, or is about to
	waiting  outcome = "waiting"  // for read leases to run out
	failed   outcome = "failed"
)

func (o *office) attempt(ctx context.Context) (outcome, error) {
	defer o.openLeases() // also of what an earlier attempt left uncertain, once it is settled
	if err := o.settle(ctx); err != nil {
		return failed, err
	}
	o.closeLeases()
	step := o.askPrior(ctx)
	for left := o.leasesLeft(); step == Wait && left <= o.e.opt.RetryEvery; left = o.leasesLeft() {
		// Not worth a look at everything again: the moment leases are over it goes on,
		// and the moment the Primary is back it is asked.
		if err := o.awaitChange(ctx, left); err != nil {
			return waiting, err
		}
		step = o.askPrior(ctx)
	}
	switch step {
	case Wait:
		return waiting, nil
	case Tell:
		return deferred, o.tellPrior(ctx)
	case Defer:
		return deferred, nil
	}
	wish := o.wish()
	var said testimony
	willing, err := o.survey(ctx, &wish, &said)
	c := o.clusterNow()
	if objection := said.objection(&c); objection != nil {
		return failed, objection
	}
	if err != nil {
		return failed, o.acceptLoss(ctx, err)
	}
	if promised := said.promised(); promised > max(c.Epoch, o.asked) {
		return failed, o.skipTo(ctx, promised)
	}
	if c.Epoch == 0 { // the last moment to say so before there is a history
		if err := o.e.reportLate(ctx, &c); err != nil {
			return failed, err
		}
	}
	candidates, err := o.collect(ctx, willing, wish)
	if err != nil {
		return failed, err
	}
	best, _ := Choose(candidates, wish) // there is at least one: the promises were enough
	return elected, o.crown(ctx, best, wish)
}

// wish is that of the last Primary to step down on request, as far as heartbeats have told.
func (o *office) wish() Wish {
	o.mu.Lock()
	defer o.mu.Unlock()
	var said []*peerpb.NodeState
	for _, n := range o.nodes {
		said = append(said, n.word)
	}
	return WishFor(said, o.cluster.Epoch+1)
}

// settle ends an uncertainty left by an earlier write: once a later one has
// succeeded on the version that is there now, the earlier one can't land any more.
func (o *office) settle(ctx context.Context) error {
	if !o.unsettled {
		return nil
	}
	c, err := o.swap(ctx, func(*registry.Cluster) {})
	if err != nil {
		return err
	}
	o.setCluster(c)
	return nil
}

// closeLeases begins an election: from here on no heartbeat is answered with a lease.
func (o *office) closeLeases() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.leases.closed = true
}

// openLeases ends it. While a write of ours may still land, it isn't ended.
func (o *office) openLeases() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.leases.closed = o.unsettled || o.promisedNext()
}

// promisedNext reports whether a node has promised the next epoch, to an attempt that went no further: it can't follow
// the Primary any more, so an election is due even if that is at work. mu is held.
func (o *office) promisedNext() bool {
	for _, n := range o.nodes {
		if n.state != nil && record.Epoch(n.state.PromisedEpoch) == o.cluster.Epoch+1 {
			return true
		}
	}
	return false
}

// askPrior is step 1: ask the previous Primary first.
func (o *office) askPrior(ctx context.Context) Step {
	o.mu.Lock()
	p := Prior{Epoch: o.cluster.Epoch, Primary: o.cluster.Primary}
	seq, c := o.cluster.Seq, o.nodes[o.cluster.Primary.NodeID]
	o.mu.Unlock()
	if c != nil {
		p.Answer = o.priorAnswer(ctx, c)
	}
	p.Told = o.told.seq == seq
	p.Patience = p.Told && time.Since(o.told.at) < o.e.opt.PrimaryPriorTimeout

	o.mu.Lock()
	defer o.mu.Unlock()
	p.LeasesOver, p.PromisedNext = o.leases.over(time.Now()), o.promisedNext()
	step := Judge(p)
	if step == Go {
		o.leases.clear()
	}
	return step
}

// priorAnswer asks the previous Primary; nil if it gives no answer. One that said
// in its last heartbeat that it stepped down need not be asked: it may be gone by
// now, and what it said stays true. One that isn't heard is asked all the same,
// but no longer than until leases are over: what it would be waited for.
func (o *office) priorAnswer(ctx context.Context, c *conn) *peerpb.NodeState {
	o.mu.Lock()
	word, heard := c.word, c.state != nil
	last := Prior{Epoch: o.cluster.Epoch, Primary: o.cluster.Primary, Answer: word}
	left := o.leases.left(time.Now())
	o.mu.Unlock()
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
		o.e.opt.Logger.Debug("the previous Primary gives no answer", "node_id", c.id, "reason", err)
	}
	return answer
}

// leasesLeft is how long read leases may still be valid.
func (o *office) leasesLeft() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.leases.left(time.Now())
}

// tellPrior tells a Primary that was chosen, perhaps by an elector that then died,
// and hasn't begun.
func (o *office) tellPrior(ctx context.Context) error {
	o.mu.Lock()
	s, c := o.state, o.nodes[o.cluster.Primary.NodeID]
	seq := o.cluster.Seq
	o.mu.Unlock()
	if c == nil {
		return nil // it was asked a moment ago, and has moved since
	}
	if err := c.tell(ctx, s); err != nil {
		return transientError{err}
	}
	o.told = tidings{seq: seq, at: time.Now()}
	return nil
}

// survey is the first half of step 2: see that enough nodes answer to finish an
// election, before anything is changed. It returns those that may be chosen. Who is
// wished for is waited for, and a wish that only the answers tell of replaces w. Every answer is added to said.
func (o *office) survey(ctx context.Context, w *Wish, said *testimony) ([]*conn, error) {
	c := o.clusterNow()
	next := c.Epoch + 1
	enough := enoughFor(c.Durability)
	answers, silent := o.askAll(ctx, o.all(), both(enough, w.met), func(ctx context.Context, n *conn) (*peerpb.NodeState, error) {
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
	if told := WishFor(answers, next); told.Epoch > w.Epoch {
		*w = told
	}
	willing := make([]*conn, 0, len(answers))
	for _, a := range answers {
		if n := o.node(a.NodeId); n != nil {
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
func (o *office) collect(ctx context.Context, willing []*conn, w Wish) ([]Candidate, error) {
	c := o.clusterNow()
	next := c.Epoch + 1
	o.asked = next
	enough := enoughFor(c.Durability)
	answers, silent := o.askAll(ctx, willing, both(enough, w.met), func(ctx context.Context, n *conn) (*peerpb.NodeState, error) {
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
func (o *office) crown(ctx context.Context, best Candidate, w Wish) error {
	over := o.leasesLeft() == 0 // also those of earlier electors, which may have been longer
	c, err := o.swap(ctx, func(c *registry.Cluster) {
		c.Epoch++
		c.Primary = best.Node
		c.LeaseTimeout = leaseTimeout(c.LeaseTimeout, o.e.opt.PrimaryPriorTimeout, over)
	})
	if err != nil {
		return err
	}
	o.e.opt.Logger.Info("new epoch begun", "event", logevent.ElectionReign, "epoch", c.Epoch, "mode", c.Durability.Shown())
	o.e.opt.Logger.Info("primary elected", "event", logevent.ElectionDone, "epoch", c.Epoch, "primary", best.Node, "tail", best.Tail)
	if w.Epoch > 0 {
		o.e.opt.Logger.Info("the Primary before had stepped down on request", "event", logevent.ElectionWish, "epoch", c.Epoch,
			"resigned", w.Resigned, "successor", w.Successor, "granted", w.granted(best.Node.NodeID))
	}
	o.mu.Lock()
	s, n := clusterState(o.e.opt.ClusterID, &c, &o.members, o.nodes), o.nodes[best.Node.NodeID]
	o.mu.Unlock()
	if n != nil {
		if err := n.tell(ctx, s); err != nil {
			o.e.opt.Logger.Info("primary not told yet, trying again", "event", logevent.ElectionUntold, "primary", best.Node, "reason", err)
		}
	}
	o.told = tidings{seq: c.Seq, at: time.Now()}
	o.setCluster(c)
	return nil
}

func (o *office) clusterNow() registry.Cluster {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.cluster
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
func (o *office) askAll(ctx context.Context, conns []*conn, enough func([]*peerpb.NodeState) bool,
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
func (o *office) all() []*conn {
	o.mu.Lock()
	defer o.mu.Unlock()
	var cs []*conn
	for _, id := range slices.Sorted(maps.Keys(o.nodes)) {
		cs = append(cs, o.nodes[id])
	}
	return cs
}

func (o *office) node(id string) *conn {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.nodes[id]
}

func refsOf(states []*peerpb.NodeState) []registry.NodeRef {
	refs := make([]registry.NodeRef, len(states))
	for i, s := range states {
		refs[i] = refOf(s)
	}
	return refs
}
