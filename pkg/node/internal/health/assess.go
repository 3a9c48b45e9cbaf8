package health

import (
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// Assessment holds every answer to whether a node is all right.
type Assessment struct {
	// Ready is the answer of /readyz.
	Ready findings.Readiness
	// Avoid says why a load balancer should prefer other nodes, if it should.
	Avoid findings.Condition
	// Serves is false if the node's own condition keeps it from answering requests.
	Serves bool

	// Own is the condition of the process and its resources. Electable also takes the bucket's
	// history into account; electors of every version choose only a node for which it is healthy.
	Own, Electable Eligibility

	// Fault says why a new machine would do better than this one, if it would.
	Fault findings.Condition
	// WantsRelease means that the machine should be replaced if its disk may be deleted.
	WantsRelease bool
	// Replace is the answer of /keepz. It is zero if the machine should be kept.
	Replace findings.Condition

	// Redirect means that requests should fail, so that clients retry them on another node.
	Redirect bool
	// CutOff means that this Primary has lost the voters, the bucket and the electors. It can't tell
	// whether it has a successor, so clients that require a leader should go to other nodes.
	CutOff bool

	// NoLeader means that requests that require a leader should fail, and such watches end.
	NoLeader bool

	// Advice explains why no elector is in contact, once that is certain.
	Advice string
}

// Eligibility is a node's health as its heartbeats report it.
type Eligibility struct {
	Health pb.Health
	Reason string // empty if the node is healthy
}

// Healthy reports whether the node may begin a term.
func (e Eligibility) Healthy() bool { return e.Health == pb.Health_HEALTH_HEALTHY }

// WritesWait returns why clients' writes wait for object storage, or "".
func (a *Assessment) WritesWait() string {
	if a.Ready.Code == findings.CodeStorage {
		return a.Ready.Reason
	}
	return ""
}

const (
	// LeaderlessGrace is how long requests that require a leader wait for one. It matches etcd's
	// three election timeouts of 1 s.
	LeaderlessGrace = 3 * time.Second
	// longestFailover is how long they wait instead while a failover is under way. That is longer
	// than a failover takes with the slowest bucket that electors can work with.
	longestFailover = time.Minute
	// followWithin is how long after its peers a node may begin to follow a new Primary. It exceeds
	// the age of the peers' answers.
	followWithin = 2 * time.Second
	// replaceAfter is how long a fault must last before the machine is replaced. That leaves time for
	// an elector to find a new node, and for the larger side of a partition to elect a Primary.
	replaceAfter = 30 * time.Second
	// loadStalledAfter is how long the first load may stand still. It has no other time limit.
	loadStalledAfter = 2 * time.Minute
	// diskHungAfter is how long a write may take before the disk counts as failed, even if the peers'
	// disks are just as slow.
	diskHungAfter = 10 * time.Second
)

// The codes of /keepz that /readyz doesn't have.
const (
	codeCutOff      findings.Code = "cut_off"
	codeNeverJoined findings.Code = "never_joined"
)

// Assess derives a node's health from the facts. It has no other input, and no effect.
func Assess(f *Facts) Assessment {
	a := Assessment{
		Ready:  readiness(f).UnlessRefused(f.Certificate),
		Own:    eligibility(f),
		CutOff: f.Stalled && !f.Heard && !f.Alone,
		Advice: electorAdvice(f),
	}
	a.Serves = a.Own.Healthy() || f.degradedBy(fitness.Bucket)
	a.Electable = a.Own
	if f.MismatchStops {
		a.Electable = Eligibility{pb.Health_HEALTH_DEGRADED, f.Mismatch}
	}
	if f.Unfit != nil && !f.leads() { // all requests depend on an unfit Primary anyway
		a.Avoid = conditionOf(f.Unfit)
	}

	fault := machineFault(f, a.Ready)
	a.Fault = fault.Condition
	a.WantsRelease = fault.Code != "" && f.FaultFor >= fault.after && (!fault.relative || primaryStays(f))
	if a.WantsRelease && f.Releasable {
		a.Replace = a.Fault
	}
	a.Redirect = cannotServe(f) && peersAreBetter(f, fault)
	a.NoLeader = f.LeaderlessFor >= LeaderlessGrace && !failingOver(f)
	return a
}

// failingOver reports whether the whole cluster is waiting for its next Primary, so that no other
// node would serve a client better.
func failingOver(f *Facts) bool {
	switch {
	case f.LeaderlessFor >= longestFailover, f.leads(), f.Stopping, f.Mismatch+f.Objection+f.Shortage != "":
		return false
	case f.PeersServed >= followWithin, f.LeftOut():
		return false // the cluster works without this node
	}
	// Without an elector, this node's side must be the one that can elect, or as large as the other.
	side, rest := 1+f.PeersWaiting, f.Peers-f.PeersWaiting
	return f.Heard || (f.Peers > 0 && side >= rest && f.Unavailable == "")
}

func eligibility(f *Facts) Eligibility {
	switch {
	case f.Stopping:
		return Eligibility{pb.Health_HEALTH_DEGRADED, "the node is stopping"}
	case f.Starting:
		return Eligibility{pb.Health_HEALTH_LOADING, "starting"}
	case f.degradedBy(fitness.Disk) && f.DiskAdvice != "":
		return Eligibility{pb.Health_HEALTH_DEGRADED, f.Degraded.Reason + "; " + f.DiskAdvice}
	case f.Degraded.Resource != "":
		return Eligibility{pb.Health_HEALTH_DEGRADED, f.Degraded.Reason}
	}
	return Eligibility{Health: pb.Health_HEALTH_HEALTHY}
}

var unfitCodes = map[fitness.Resource]findings.Code{
	fitness.Disk:    findings.CodeDisk,
	fitness.Bucket:  findings.CodeStorage,
	fitness.Network: codeCutOff,
}

func conditionOf(u *pb.Unfit) findings.Condition {
	return findings.Condition{Code: unfitCodes[fitness.Resource(u.Resource)], Reason: u.Reason}
}

// fault is a reason to replace the machine. The zero value means none.
type fault struct {
	findings.Condition
	after    time.Duration // how long it must last
	relative bool          // it was found by comparison with other machines
}

func machineFault(f *Facts, ready findings.Readiness) (found fault) {
	switch unfit := f.Heard && f.Unfit != nil; {
	case f.Stopping: // the exit status reports on a stopping node, unless the process can't exit
		if f.DiskWait >= diskHungAfter {
			found.Code = findings.CodeDisk
			found.Reason = "the node can't finish shutting down, because its disk hangs"
		}
	case ready.Code == findings.CodeDisk && (unfit || f.Alone):
		found.Code, found.Reason, found.relative = ready.Code, ready.Reason, !f.Alone
	case unfit:
		found = fault{conditionOf(f.Unfit), replaceAfter, true}
	case f.LeftOut(): // the elector can't deliver its verdict
		found.Code, found.after = codeCutOff, replaceAfter
		found.Reason = "the cluster works without this node, which the leading elector can't reach"
	case !f.Joined && !f.loadAdvances():
		found.Code, found.after = codeNeverJoined, replaceAfter
		if f.Lock.Quiet { // the elector lists the nodes less often
			found.after += leaderlock.QuietFor
		}
		found.Reason = "this node has never joined the cluster: " + ready.Reason
	}
	return found
}

// primaryStays reports whether another machine is a live Primary. Only then does a verdict replace
// a machine, so verdicts never replace all machines.
func primaryStays(f *Facts) bool {
	return f.Primary != "" && !f.Named && (!f.PrimaryUnfit || f.PrimaryAnswers)
}

// cannotServe reports whether requests would time out. An unfit node that can serve doesn't
// redirect, because it may be a client's only endpoint.
func cannotServe(f *Facts) bool {
	return max(f.LeaderlessFor, f.DiskWait) >= LeaderlessGrace || f.degradedBy(fitness.Disk)
}

// peersAreBetter reports whether another node would serve clients better. In an election, or under
// a fault that all nodes share, none would.
func peersAreBetter(f *Facts, own fault) bool {
	return (own.Code != "" && own.Code != codeNeverJoined && !f.Alone) || (f.Loading && f.PrimaryAnswers)
}

// How long a node without a Primary waits for an elector before it gives advice.
const (
	// Without a lock in the bucket, there is certainly no elector.
	noElectorAfter = 5 * time.Second
	// An abandoned lock must expire before another elector takes it.
	abandonedAfter = leaderlock.DefaultTimeout + 2*time.Second
	// A running elector checks for new nodes every 20 s.
	deafElectorAfter = noElectorAfter + abandonedAfter + 20*time.Second
)

func (l Lock) isAbandoned() bool {
	if l.Quiet {
		return l.Unchanged >= leaderlock.QuietFor+abandonedAfter
	}
	return l.Unchanged >= abandonedAfter
}

func electorAdvice(f *Facts) string {
	switch waited := min(f.LeaderlessFor, f.SinceContact); {
	case !f.lacksElector() || !f.Lock.Known || waited < noElectorAfter:
	case f.Lock.Holder == "":
		return "no elector heard for 5 s, writes are not served: start netsy-elector or use --with-elector"
	case waited >= noElectorAfter+abandonedAfter && f.Lock.isAbandoned():
		return "no elector heard, writes are not served: " + f.Lock.Holder + " was the last one, " +
			"and is gone; start it, or another netsy-elector, or use --with-elector"
	case waited >= deafElectorAfter && f.Lock.Renewed:
		return "the elector " + f.Lock.Holder + " is running but doesn't reach this node, writes are " +
			"not served here: can it connect to NETSY_ADVERTISE_PEER? Open " +
			strings.Join(f.Addresses, ", ") + " in the firewall, or name another address"
	}
	return ""
}
