package primary

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/metric"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

// durability is the part of the committer that chooses how writes commit, and keeps the rule in cluster.json in step
// with that choice. A swap is a compare-and-swap of that rule.
type durability struct {
	recorded registry.Durability // the rule that cluster.json was last known to hold
	known    bool                // the field recorded is known to be current; false after a failed swap
	swapping bool                // a swap is in flight
	pause    time.Time           // no swap is tried before this time, except to finish a fallback
	replicas []Replica
	caught   map[registry.NodeRef]bool // replicas that have caught up with the object log; see collectAcks
	overdue  record.Revision           // the last revision whose acks were late; replicas need it to count as caught up
	// recent holds the committed revisions at the last two checks of liveness. A replica needs the
	// older one to count as caught up, because the object log may be minutes behind.
	recent      [2]record.Revision
	fallingBack bool // see mode

	liveness   replicaLiveness
	swapWindow swapWindow

	candidate registry.Durability // the rule that was wanted at the last call of decide
	since     time.Time           // when the field candidate last changed

	removed []registry.NodeRef // voters that are to be removed
	asked   []request          // removeVoter requests that are not answered yet
	leaving *request           // the leave or handOver request in progress, or nil
}

func newDurability(d registry.Durability, unfit func(nodeID string) bool) durability {
	return durability{
		recorded: d, known: true, caught: map[registry.NodeRef]bool{},
		liveness: replicaLiveness{nodes: map[registry.NodeRef]*nodeLiveness{}, unfit: unfit},
	}
}

// request is a message to the committer from another goroutine.
type request struct {
	kind      requestKind
	remove    registry.NodeRef // the voter to remove, in a removeVoter request
	successor string           // for askSuccessor, handOver and withdraw: a node id, or empty for any node
	rev       record.Revision  // the revision to wait for, in a logUpTo request
	done      chan error       // receives the answer; the sender must give it capacity 1
}

// ending returns the error with which a leave or handOver request ends the term.
func (q *request) ending() error {
	if q.kind == handOver {
		return &endError{HandedOver, ErrStopped}
	}
	return ErrStopped
}

type requestKind int

const (
	leave        requestKind = iota // pass the writes on to the object log or a successor, and end the term
	removeVoter                     // remove a voter; answered when cluster.json no longer lists it
	askSuccessor                    // check that a successor could take over now
	handOver                        // like leave, but stay a voter, and wait until a successor has every record
	withdraw                        // cancel any handOver; always answered with an error that says what delayed it
	logUpTo                         // answered when the object log has reached rev, which must be committed
)

// voterDebounce is how long a set of voters with new members must be stable before the Primary records it, so that
// nodes that start together become voters together.
const voterDebounce = time.Second

// swapRetry is the pause after a failed swap.
const swapRetry = 500 * time.Millisecond

// swapSpacing is the pause after a successful swap. Some stores take only one write a second to an object.
const swapSpacing = time.Second

// decide compares the rule in cluster.json with the wanted rule, and takes the next step towards
// the wanted rule.
func (c *committer) decide(now time.Time) {
	w := c.wanted()
	if !w.Equal(c.candidate) {
		c.candidate, c.since = w, now
	}
	if c.mode() == byVoters {
		if why := c.mustFallBack(w, now); why != "" {
			c.fallBack(why)
		}
	}
	c.ledger.next = nil
	switch {
	case c.swapping:
	case c.votersChange(w, now):
		c.changeVoters(w, now)
	case c.mode() == falling:
		c.finishFallback(w, now)
	case c.mode() == byVoters, now.Before(c.pause):
	case w.Mode == registry.ModeQuorum:
		if c.debounced(w, now) {
			c.swap(w)
		}
	case !c.known || c.recorded.Mode == registry.ModeQuorum || c.recorded.Local != nil || c.listsDismissedVoter():
		c.swap(w)
	}
}

// votersChange reports whether a joint step to the wanted rule w is due.
func (c *committer) votersChange(w registry.Durability, now time.Time) bool {
	rule := c.ledger.rule
	return rule != nil && rule.HasQuorum() && w.HasQuorum() && (!w.Equal(*rule) || !c.known) &&
		c.debounced(w, now) && !now.Before(c.pause)
}

// changeVoters takes the joint step from one quorum to another, which needs no upload. New writes
// wait for the acks of both rules, so that w catches up with the acknowledged writes.
func (c *committer) changeVoters(w registry.Durability, now time.Time) {
	switch {
	case !c.swapWindow.isOpen(now):
		c.probeBucket(now)
	case c.ledger.mayRecord(w):
		c.swap(w)
	default:
		c.ledger.next = &w
	}
}

// finishFallback records mode object-storage once every acknowledged write is in the object log. If
// the voters answer again before that, it cancels the fallback. w is the wanted rule.
func (c *committer) finishFallback(w registry.Durability, now time.Time) {
	due, waiting := c.oldestAcksDue()
	switch {
	case c.enoughVoters(w) && !now.Before(c.pause) && (!waiting || now.Before(due)):
		c.cancelFallback()
	case c.leaving != nil || c.swapWindow.isOpen(now):
		w = registry.Durability{Mode: registry.ModeObjectStorage, Quorum: w.Quorum, Voters: w.Voters}
		if c.ledger.mayRecord(w) {
			c.swap(w)
		}
	case len(c.unlogged) == 0: // if there is a backlog, its upload shows whether the bucket responds
		c.probeBucket(now)
	}
}

// awaitsLog reports whether a fallback takes no new batch, so that the log can catch up. Steady
// acks would otherwise stay ahead of it for ever.
func (c *committer) awaitsLog() bool {
	return c.mode() == falling && !c.swapping && c.swapWindow.isOpen(time.Now()) && !c.backlogTakesLong()
}

func (c *committer) wanted() registry.Durability {
	s := c.ruleInputs()
	return s.wanted()
}

// fallbackReason says why the Primary stops committing by acks and falls back to the object log.
type fallbackReason string

const (
	leaving   fallbackReason = "the Primary is leaving"
	tooFew    fallbackReason = "too few voters are healthy"
	acksLate  fallbackReason = "receipts are late"
	nodeJoins fallbackReason = "another node joins" // a lone node may no longer commit on its own disk
)

// fallbacks lists every fallbackReason.
var fallbacks = []fallbackReason{leaving, tooFew, acksLate, nodeJoins}

// reason returns the label that metrics use for w.
func (w fallbackReason) reason() string {
	switch w {
	case leaving:
		return "leaving"
	case tooFew:
		return "too_few_voters"
	case nodeJoins:
		return "node_joins"
	default:
		return "receipts_late"
	}
}

func (c *committer) ruleInputs() ruleInputs {
	return ruleInputs{
		self: c.term.cfg.Self, quorum: c.term.cfg.Replication.Quorum, voters: c.recorded.Voters, replicas: c.replicas, local: c.term.cfg.local(),
		caught: c.caught, removed: c.removed, counting: c.mode().counts(),
		silent: c.liveness.silent, onProbation: c.liveness.onProbation, mostVoters: c.liveness.mostVoters,
		leaving: c.leaving != nil && c.leaving.kind == leave, handingOver: c.leaving != nil && c.leaving.kind == handOver,
		logOnly: c.term.cfg.logOnly(), unfit: c.term.cfg.Unfit,
	}
}

// mustFallBack returns the reason why acks can no longer commit writes, or "" if they can. w is the wanted rule.
func (c *committer) mustFallBack(w registry.Durability, now time.Time) fallbackReason {
	switch {
	case c.leaving != nil, c.term.cfg.logOnly():
		return leaving
	case c.ledger.acknowledged < c.ledger.seal && now.Before(c.pause): // the voters are still connecting
		return ""
	case c.ledger.lossWindow() > 0:
		if !w.Equal(*c.ledger.rule) {
			return nodeJoins
		}
		return ""
	case !c.enoughVoters(w):
		c.pause = now.Add(2 * c.term.cfg.Replication.QuorumTimeout) // a flapping voter must not cause a swap each time
		return tooFew
	}
	if at, ok := c.acksDue(); ok && !now.Before(at) {
		c.pause = now.Add(2 * c.term.cfg.Replication.QuorumTimeout) // a voter that was late will probably be late again
		c.overdue = c.ledger.acknowledged + 1
		clear(c.caught)
		c.collectAcks()
		return acksLate
	}
	return ""
}

// enoughVoters reports whether enough voters respond to commit writes, under both the current rule and the wanted rule
// w.
func (c *committer) enoughVoters(w registry.Durability) bool {
	s := c.ruleInputs()
	return w.HasQuorum() && s.canCommit(*c.ledger.rule)
}

// debounced reports whether the wanted rule w may be recorded now. A rule that adds voters must have been stable for
// voterDebounce. The same delay applies to a rule that returns to mode quorum with fewer voters, because the missing
// voters may be about to connect.
func (c *committer) debounced(w registry.Durability, now time.Time) bool {
	adds := slices.ContainsFunc(w.Voters, func(v registry.NodeRef) bool { return !slices.Contains(c.recorded.Voters, v) })
	return (!adds && (c.mode().counts() || len(w.Voters) == len(c.recorded.Voters))) || now.Sub(c.since) >= voterDebounce
}

// acksDue is like oldestAcksDue, but returns false unless acks are all that the batches wait for. If the batches wait
// for the local disk, falling back to the object log would not commit them any sooner.
func (c *committer) acksDue() (time.Time, bool) {
	if c.mode() != byVoters || c.ledger.lossWindow() > 0 || c.ledger.stored == c.ledger.acknowledged {
		return time.Time{}, false
	}
	return c.oldestAcksDue()
}

// oldestAcksDue returns the time at which the oldest batch in flight will have waited too long for acks. It returns
// false if no batch with records is in flight.
func (c *committer) oldestAcksDue() (time.Time, bool) {
	for _, b := range c.inFlight {
		if len(b.records) > 0 {
			return b.taken.Add(c.term.cfg.Replication.QuorumTimeout), true
		}
	}
	return time.Time{}, false
}

// fallBack starts the switch from committing by acks to committing in the object log.
func (c *committer) fallBack(w fallbackReason) {
	c.fallingBack = true
	c.term.cfg.Metrics.switches.WithLabelValues(pathStorage).Inc()
	c.term.cfg.Metrics.fallbacks.WithLabelValues(w.reason()).Inc()
	level := hclog.Warn
	if w == leaving || w == nodeJoins { // these reasons are routine
		level = hclog.Info
	}
	c.term.cfg.Logger.Log(level, "falling back to object storage", "event", logevent.PathSwitch, "path", pathStorage, "reason", string(w),
		"unlogged_bytes", c.unloggedB, "in_flight", len(c.inFlight))
}

// cancelFallback cancels a fallback that has not sent its swap yet. Cancelling is safe because the rule in cluster.json
// is unchanged and acks have never stopped counting (see the swap method). If there is another reason to fall back, the
// next call of decide starts a new fallback.
func (c *committer) cancelFallback() {
	if c.mode() == falling {
		c.fallingBack = false
		c.term.cfg.Metrics.switches.WithLabelValues(pathQuorum).Inc()
	}
}

// listsDismissedVoter reports whether cluster.json still lists another node that should no longer vote.
func (c *committer) listsDismissedVoter() bool {
	s := c.ruleInputs()
	return slices.ContainsFunc(c.recorded.Voters, func(v registry.NodeRef) bool { return v != s.self && s.dismissed(v) })
}

// swap starts a job that records d in cluster.json. Until it is known to have succeeded, acks
// commit writes and prove the term only if they do so under both the old rule and d.
func (c *committer) swap(d registry.Durability) {
	c.swapping = true
	if d.HasQuorum() {
		c.term.proof.lease.waived.Store(true)
	}
	c.ledger.sending(d)
	c.publishRules()
	c.swapWindow.use()
	if d.Mode == registry.ModeQuorum {
		c.term.allLogged.Store(false)
	}
	c.job(func(ctx context.Context) func() error {
		err := c.term.cfg.ClusterRecord.SetDurability(ctx, d)
		return func() error { return c.swapped(d, err) }
	})
}

// swapped handles the result of the swap to d. It returns an error only if the term must end.
func (c *committer) swapped(d registry.Durability, err error) error {
	now := time.Now()
	c.swapping = false
	switch {
	case errors.Is(err, ErrDeposed):
		return err
	case err != nil:
		c.known = false // whatever the error is, an earlier attempt of the same write may have taken effect
		c.pause = now.Add(swapRetry)
		c.term.cfg.Logger.Warn("the durability rule could not be recorded, trying again", "event", logevent.DurabilityRetry, "mode", d.Mode, "error", err)
		return nil
	}
	c.noteDrops(d, now)
	c.recorded, c.known = d, true
	c.term.proof.lease.waived.Store(d.HasQuorum())
	c.term.allLogged.Store(d.Mode == registry.ModeObjectStorage)
	if next := now.Add(swapSpacing); next.After(c.pause) {
		c.pause = next
	}
	c.term.cfg.Logger.Info("durability rule recorded", "event", logevent.Durability, "mode", d.Shown(), "quorum", d.Quorum, "voters", refStrings(d.Voters))
	if l := d.Alone(); l != nil {
		c.term.cfg.Logger.Warn("this node acknowledges writes from its own disk; losing the disk loses the writes acknowledged within the loss window",
			"event", logevent.LossWindow, "window", l.Window)
	}
	if d.Mode == registry.ModeQuorum {
		if c.mode() != byVoters {
			c.term.cfg.Metrics.switches.WithLabelValues(pathQuorum).Inc()
		}
		c.countAcks(d)
	}
	c.term.cfg.Metrics.quorum.Set(metric.Bool(d.Shown() == registry.ModeQuorum))
	c.term.cfg.Metrics.lossWindow.Set(c.ledger.lossWindow().Seconds())
	c.term.cfg.Metrics.voters.Set(float64(votersOf(d)))
	c.answerRemovals()
	return nil
}

// countAcks lets acks commit writes and prove the term under d, which cluster.json must be known to hold.
func (c *committer) countAcks(d registry.Durability) {
	c.fallingBack = false
	c.ledger.countAcks(d)
	c.publishRules()
}

func (c *committer) publishRules() { c.term.proof.rules.Store(new(c.ledger.possible())) }

// noteDrops records a drop for each voter that the new rule d omits, unless its removal was requested.
func (c *committer) noteDrops(d registry.Durability, now time.Time) {
	for _, v := range c.recorded.Voters {
		if !votes(d, v) && !slices.Contains(c.removed, v) {
			c.liveness.dropped(v, now)
		}
	}
	c.collectAcks()
}

// request handles a request from another goroutine.
func (c *committer) request(q request) {
	switch q.kind {
	case leave, handOver:
		c.leaving = &q
		return
	case askSuccessor:
		c.collectAcks() // a replica that has just left can't be the successor
		q.done <- c.noSuccessor(q.successor)
		return
	case withdraw:
		q.done <- c.withdrawHandOver(q.successor)
		return
	case logUpTo:
		c.toLog = append(c.toLog, q)
		c.answerLogged()
		return
	case removeVoter: // handled below
	}
	if !slices.Contains(c.removed, q.remove) {
		c.removed = append(c.removed, q.remove)
	}
	c.asked = append(c.asked, q)
	c.answerRemovals()
}

// answerRemovals answers the removeVoter requests whose voter cluster.json no longer lists.
func (d *durability) answerRemovals() {
	if !d.known || d.swapping { // a swap may yet make the node a voter
		return
	}
	d.asked = slices.DeleteFunc(d.asked, func(q request) bool {
		if slices.Contains(d.recorded.Voters, q.remove) {
			return false
		}
		q.done <- nil
		return true
	})
	// Forget the completed removals, so that a node that comes back may become a voter again.
	d.removed = slices.DeleteFunc(d.removed, func(v registry.NodeRef) bool { return !slices.Contains(d.recorded.Voters, v) })
}

// failRequests answers the requests that are still waiting when the term ends with err.
func (c *committer) failRequests(err error) {
	for _, q := range slices.Concat(c.asked, c.toLog) {
		q.done <- ErrNotPrimary
	}
	switch {
	case c.leaving == nil:
	case errors.Is(err, ErrStopped):
		c.leaving.done <- nil
	default:
		c.leaving.done <- err
	}
}

// nextDue returns when the committer's timer should fire: at the next deadline, and at the latest after voterDebounce.
func (c *committer) nextDue(now time.Time) time.Time {
	due := now.Add(voterDebounce)
	for _, f := range []func() (time.Time, bool){c.acksDue, c.flushDeadline} {
		if at, ok := f(); ok && at.Before(due) {
			due = at
		}
	}
	for _, at := range []time.Time{c.pause, c.since.Add(voterDebounce), c.own.retry, c.swapWindow.until, c.swapWindow.retry} {
		if at.After(now) && at.Before(due) {
			due = at
		}
	}
	return due
}

func refStrings(refs []registry.NodeRef) []string {
	out := make([]string, len(refs))
	for i, r := range refs {
		out[i] = r.String()
	}
	return out
}
