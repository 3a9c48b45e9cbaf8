package elector

import (
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// Prior is what is known about the previous Primary when an election begins.
type Prior struct {
	Epoch   record.Epoch     // of cluster.json
	Primary registry.NodeRef // of cluster.json; zero: none chosen

	// Answer is what the previous Primary said when asked just now, or its last
	// heartbeat if that said that it stepped down; nil if it gave no answer. Another
	// incarnation's answer is not its answer.
	Answer *peerpb.NodeState

	Announced bool // this elector has told it of its election
	Patience  bool // and not so long ago that it should have begun

	LeasesOver   bool // no read lease can be valid any more, by the clock
	PromisedNext bool // a node has promised the next epoch, and follows this Primary no more
	Unfit        bool // it is unfit, and a fitter node can take over
}

// Step is what the first step of an election comes to.
type Step int

const (
	Wait  Step = iota // until read leases must have run out
	Defer             // there is a Primary, or one about to be
	Tell              // it doesn't seem to know that it was chosen: tell it, then defer
	Go                // begin a new term
)

func (s Step) String() string {
	return [...]string{"wait", "defer", "tell", "go"}[s]
}

// Judge is the first step of an election: may a new term begin? It matters for
// read leases, so for linearizable reads, not for writes.
func Judge(p Prior) Step {
	if p.Epoch == 0 {
		return Go // nobody was ever Primary
	}
	if p.Primary.IsZero() || !answered(p) {
		return byLeases(p)
	}
	a := p.Answer
	switch served := record.Epoch(a.ServedEpoch); {
	case steppedDown(p):
		return Go
	case p.PromisedNext, p.Unfit:
		return byLeases(p)
	case served == p.Epoch && broken(a):
		return byLeases(p)
	case served == p.Epoch:
		return Defer
	case served > p.Epoch, record.Epoch(a.PromisedEpoch) > p.Epoch:
		return byLeases(p) // it can't begin this epoch any more
	case !p.Announced:
		return Tell
	case p.Patience:
		return Defer
	default:
		return byLeases(p) // told, able, and yet it doesn't begin
	}
}

// byLeases goes on only when no lease can be valid any more.
func byLeases(p Prior) Step {
	if p.LeasesOver {
		return Go
	}
	return Wait
}

// answered says whether the answer is of the incarnation that was Primary, and
// complete.
func answered(p Prior) bool {
	a := p.Answer
	return a != nil && refOf(a) == p.Primary && a.PrimaryState != peerpb.PrimaryState_PRIMARY_STATE_UNSPECIFIED
}

// steppedDown: the Primary says itself that its term is over: it drained, gave up or
// restarted. Its lease went with its term, and it never begins the same epoch
// again, so this is true for ever, however long ago it was said.
func steppedDown(p Prior) bool {
	return answered(p) && record.Epoch(p.Answer.ServedEpoch) == p.Epoch && p.Answer.PrimaryState == peerpb.PrimaryState_PRIMARY_STATE_REPLICA
}

// broken: a Primary that says itself that it can't do its work. Loading isn't that:
// it is what a start looks like. One that drains is about to end by itself.
func broken(a *peerpb.NodeState) bool {
	return a.Health == peerpb.Health_HEALTH_DEGRADED && a.PrimaryState != peerpb.PrimaryState_PRIMARY_STATE_DRAINING
}

// isPrimary says whether a node's state is that of the Primary that c names, at work:
// starting, active or draining in this epoch, and not broken.
func isPrimary(a *peerpb.NodeState, c *registry.Cluster) bool {
	return a != nil && !c.Primary.IsZero() &&
		Judge(Prior{Epoch: c.Epoch, Primary: c.Primary, Answer: a, Announced: true}) == Defer
}

func refOf(a *peerpb.NodeState) registry.NodeRef {
	return registry.NodeRef{NodeID: a.NodeId, Incarnation: a.Incarnation}
}

// leaseTimeout is what cluster.json must say, of how long read leases may last, in a
// write by an elector that grants leases shorter than own: nothing less than what is
// recorded there, for other electors' leases may be valid, unless all are over.
// What is recorded is so at all times longer than any valid lease lasts, since each
// elector writes before it grants, and writes with a condition on what it read.
func leaseTimeout(recorded, own time.Duration, over bool) time.Duration {
	if over {
		return own
	}
	return max(recorded, own)
}

// leaseBook knows when no read lease can be valid any more. The owner guards it
// with a mutex; it reads no clock itself.
type leaseBook struct {
	own       time.Duration // primary_prior_timeout: longer than any lease of this elector's term
	earlier   time.Duration // cluster.json's LeaseTimeout: longer than any lease granted before it; 0: all are over
	vacant    time.Time     // since when no earlier elector has granted one
	lastGrant time.Time     // zero: none since all were over
	closed    bool          // an election is under way: none may be granted
}

// over says whether every lease has run out: those of earlier electors and this one's own. A lease runs from
// when its heartbeat was sent, so it is over its elector's timeout after it was
// granted.
func (b *leaseBook) over(now time.Time) bool { return b.left(now) == 0 }

// left is how long it takes until over.
func (b *leaseBook) left(now time.Time) time.Duration {
	left := max(b.earlier-now.Sub(b.vacant), 0)
	if !b.lastGrant.IsZero() {
		left = max(left, b.own-now.Sub(b.lastGrant))
	}
	return left
}

func (b *leaseBook) granted(now time.Time) { b.lastGrant = now }

// clear notes that an election's first step found all leases over, by the clock or
// by the Primary's own word.
func (b *leaseBook) clear() { b.earlier, b.lastGrant = 0, time.Time{} }

// mayGrant says whether the node that sent the heartbeat may have a read lease: it
// is the active Primary of the current epoch, by cluster.json as by its own word,
// and sound. lockHeld was found out after the heartbeat arrived.
func (b *leaseBook) mayGrant(lockHeld bool, c *registry.Cluster, hb *peerpb.NodeState) bool {
	return lockHeld && !b.closed &&
		c.Epoch > 0 && !c.Primary.IsZero() && refOf(hb) == c.Primary &&
		record.Epoch(hb.ServedEpoch) == c.Epoch && record.Epoch(hb.PromisedEpoch) <= c.Epoch &&
		hb.PrimaryState == peerpb.PrimaryState_PRIMARY_STATE_ACTIVE && hb.Health == peerpb.Health_HEALTH_HEALTHY
}

// Candidate is a node that has promised the new epoch and may be chosen, with its
// tail as of the transaction in which it promised.
type Candidate struct {
	Node      registry.NodeRef
	Tail      record.Pos
	StartTime int64 // unix nanoseconds by its own clock; breaks ties only
}

// Choose picks the candidate with the longest history: the highest epoch of its
// last record, then the highest revision (never the revision alone: a higher one of
// an older epoch may be of a history that was given up). Among equals it goes by the hint,
// then by the latest start, then by the higher id, so that the choice doesn't depend on the
// order of answers.
func Choose(cs []Candidate, w TransferHint) (best Candidate, ok bool) {
	for i, c := range cs {
		if i == 0 || better(c, best, w) {
			best = c
		}
	}
	return best, len(cs) > 0
}

func better(a, b Candidate, w TransferHint) bool {
	switch {
	case a.Tail != b.Tail:
		return b.Tail.Less(a.Tail)
	case w.rank(a) != w.rank(b):
		return w.rank(a) > w.rank(b)
	case a.StartTime != b.StartTime:
		return a.StartTime > b.StartTime
	case a.Node.NodeID != b.Node.NodeID:
		return a.Node.NodeID > b.Node.NodeID
	default:
		return a.Node.Incarnation > b.Node.Incarnation
	}
}

// TransferHint is what a Primary that stepped down on request asks of the next elections. It
// breaks ties between candidates with equal histories and does nothing else, so it
// matters for nobody's safety, and a node that is alone is chosen whatever its hint was.
type TransferHint struct {
	Epoch       record.Epoch // the one given up; 0: there is no hint
	SteppedDown string       // node id of who should not be Primary
	Successor   string       // node id of who should; empty: anybody else
}

// hintEpochs is how many epochs after the one given up may be begun with the hint: an
// election that fails is held again, but a node that is chosen and never begins must not be
// chosen for ever. A hint is over in any case once a later Primary has begun: its histories
// end in a later epoch, and when it dies nobody is worth waiting for.
const hintEpochs = 3

// HintFor returns the hint among what nodes say of themselves that holds in the election
// of epoch next: the newest one, unless one of them has begun a later term.
func HintFor(states []*peerpb.NodeState, next record.Epoch) TransferHint {
	var w TransferHint
	var wasPrimary record.Epoch // the last epoch in which somebody is known to have begun, by word or by record
	for _, s := range states {
		wasPrimary = max(wasPrimary, record.Epoch(s.GetServedEpoch()), record.Epoch(s.GetTail().GetEpoch()))
		r := s.GetResigned()
		e := record.Epoch(r.GetEpoch())
		if e > w.Epoch && next > e && next <= e+hintEpochs {
			w = TransferHint{Epoch: e, SteppedDown: s.NodeId, Successor: r.Successor}
		}
	}
	if wasPrimary > w.Epoch {
		return TransferHint{}
	}
	return w
}

// rank is where the hint puts a candidate among those whose histories equal its own: the
// higher, the better.
func (w TransferHint) rank(c Candidate) int {
	switch {
	case w.Epoch == 0 || c.Tail.Epoch != w.Epoch:
		return 0 // no hint, or it was about an earlier term
	case c.Node.NodeID == w.SteppedDown:
		return -1
	case c.Node.NodeID == w.Successor:
		return 1
	}
	return 0
}

// met says whether there is nobody among those who haven't answered yet for whom the hint
// is worth waiting, as for a late answer.
func (w TransferHint) met(answers []*peerpb.NodeState) bool {
	if w.Epoch == 0 {
		return true
	}
	for _, a := range answers {
		if w.granted(a.NodeId) {
			return true
		}
	}
	return false
}

// granted says whether the hint was met by the choice of node id.
func (w TransferHint) granted(id string) bool {
	return id == w.Successor || w.Successor == "" && id != w.SteppedDown
}
