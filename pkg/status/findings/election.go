package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

const startElector = "Start one (`netsy-elector`, or `netsy-node --with-elector`). " +
	"If one is running, check its log, and that it can reach the nodes."

// electorFinding returns a finding if no elector is active.
func electorFinding(s *Observation) (f Finding, ok bool) {
	const effect = ": no Primary can be elected when one is needed."
	cause, unreached := s.electorAbsence()
	if cause == "" {
		return f, false
	}
	f = attention(cause+effect, startElector)
	if len(unreached) > 0 {
		f = f.blames(OnNetwork, unreached...)
	}
	return f, true
}

// silentNode returns a sentence about a node that could not be asked, and whose elector has stopped writing the lock.
// For an observer without the cluster's key, that is the only sign of the node's death. It returns "" if there is none.
func (s *Observation) silentNode() string {
	e := s.View.Elector
	silent, lapsed := s.LockLapsed()
	if s.View.Asked || e == nil || !e.BuiltIn() || !lapsed || s.Trouble != nil {
		return ""
	}
	return fmt.Sprintf("%s has shown no sign of life for %s", ElectorName(e), text.Age(silent))
}

// LacksElector reports whether there is evidence that no elector is active.
func (s *Observation) LacksElector() bool {
	cause, _ := s.electorAbsence()
	return cause != ""
}

// electorAbsence returns a clause which says that no elector is active, or "" if one may be. If
// only the nodes show that, it also returns their ids: an elector may then run, but be cut off.
func (s *Observation) electorAbsence() (cause string, unreached []string) {
	e := s.View.Elector
	silent, lapsed := s.LockLapsed()
	switch {
	case s.Leadership.IsZero(), blockedOnStorage(s.View) != nil: // no elector can renew its lock without object storage
		return "", nil
	case e == nil:
		return "No elector leads", nil
	case lapsed && s.Trouble == nil:
		return fmt.Sprintf("No elector leads (the last one, %s, has not renewed its leadership for %s)", ElectorName(e), text.Age(silent)), nil
	}
	// The status page needs two reads of the lock to see that it has lapsed. The nodes notice sooner.
	unreached = s.nodesWhere(func(n *clusterview.Node) bool { return answered(n) && n.State.MissesElector() })
	registered := s.nodesWhere(func(*clusterview.Node) bool { return true })
	if len(unreached) == len(s.nodesWhere(answered)) && 2*len(unreached) > len(registered) {
		return "No elector reaches the nodes", unreached
	}
	return "", nil
}

// primaryFinding returns a finding if there is no active Primary, including the reason why the election is blocked.
func primaryFinding(s *Observation) (f Finding, ok bool) {
	const wait = "writes and linearizable reads wait"
	n := NamedPrimary(s.View)
	switch {
	case !s.TermKnown(), len(s.View.Nodes) == 0: // nodeFindings reports a cluster without nodes
		return f, false
	case s.View.Primary == nil:
		return electionFinding(s, "There is no Primary: "+wait+" for one."), true
	case n == nil:
		return trouble(fmt.Sprintf("The Primary, %s, is not among the nodes that are known here.", s.View.Primary.NodeID),
			"Check whether it is registered: `"+s.Target.Netsyctl("cluster", "nodes")+"`."), true
	case LostDisk(s.View, n):
		return electionFinding(s, fmt.Sprintf("There is no Primary: %s was, and has come back with an empty data directory.", n.NodeID)).blames(OnDisk, n.NodeID), true
	// The Primary may have registered since the registrations were last listed.
	case !n.Registered && (s.Remembered || s.Registered.Before(s.Leadership)) && !s.TooFewVoters():
		return note(fmt.Sprintf("The Primary, %s, is not among the registrations that were last read here.", n.NodeID),
			"They are read once a minute. If this persists, see `"+s.Target.Netsyctl("status")+"`."), true
	case !n.Registered && s.View.Asked:
		return electionFinding(s, fmt.Sprintf("There is no Primary: %s was, and is not registered any more.", n.NodeID)), true
	case n.State == nil && n.Error == "", s.cutOff(n): // the Primary's state is unknown
		return f, false
	case n.State == nil:
		return electionFinding(s, fmt.Sprintf("The Primary, %s, %s", n.NodeID, noAnswerClause(n))).blames(OnNetwork, n.NodeID), true
	case n.State.PrimaryState == "active":
		return f, false
	case s.jumps(n):
		return note(fmt.Sprintf("%s is becoming Primary: after the accepted loss it skips to revision %d, so that none is used twice, and has reached %d.",
			n.NodeID, s.View.Loss.Until, n.State.Revision), "Wait: it then serves requests."), true
	case n.State.PrimaryState == "starting":
		return note(n.NodeID+" is becoming Primary: it is catching up with the object log.", "If this persists, check its log."), true
	case n.State.PrimaryState == "draining":
		return note(n.NodeID+" is handing over: it uploads its remaining records, and then another node becomes Primary.", ""), true
	}
	return electionFinding(s, n.NodeID+" is named Primary and isn't: "+wait+".").blames(resourceOf(n), n.NodeID), true
}

// jumps reports whether n is a starting Primary that skips the revisions of an accepted loss.
func (s *Observation) jumps(n *clusterview.Node) bool {
	starting := answered(n) && n.State.PrimaryState == "starting"
	return starting && s.View.Loss != nil && n.State.Committed < s.View.Loss.Until
}

// NamedPrimary returns the node that cluster.json names as Primary, or nil.
func NamedPrimary(v *clusterview.View) *clusterview.Node {
	if i := slices.IndexFunc(v.Nodes, func(n clusterview.Node) bool { return n.Primary }); i >= 0 {
		return &v.Nodes[i]
	}
	return nil
}

// LostDisk reports whether a different incarnation has registered under n's id. An incarnation that doesn't respond is
// ignored, because the registrations may be a minute old and n may be the newer of the two.
func LostDisk(v *clusterview.View, n *clusterview.Node) bool {
	return !n.Registered && slices.ContainsFunc(v.Nodes, func(other clusterview.Node) bool {
		return other.Registered && other.NodeID == n.NodeID && other.Incarnation != "" && other.Error == ""
	})
}

// electionFinding explains why no Primary is being elected. The parameter what is the finding's first sentence, which
// states that a Primary is needed.
func electionFinding(s *Observation, what string) Finding {
	d := s.View.Durability
	fit, missing := voters(s)
	noElector, _ := s.electorAbsence()
	switch {
	case s.anyExpired(func(clusterview.Certificate) bool { return true }):
		return trouble(what, "Renew the expired certificates first: an election needs new connections.")
	case len(accessFindings(s)) > 0:
		return trouble(what, "An election needs nodes that can read the bucket: fix that first.")
	case s.TooFewVoters() && s.onlyTimedOut():
		return trouble(what, "It may still serve, because no node reports that it is gone. Check that this machine reaches the nodes' peer ports. "+
			"If their machines are lost, check which writes are at risk.").withFix(advice.Netsyctl("cluster", "recover"), "")
	case s.TooFewVoters() && d.Local != nil:
		return withLossCommand(s, loneDiskFinding(s, what))
	case s.TooFewVoters():
		return withLossCommand(s, trouble(
			fmt.Sprintf("%s An election needs %d of the %d voters, and %d %s fit. Missing: %s.", what, d.Promises, len(d.Voters), fit, text.IsAre(fit), strings.Join(missing, ", ")),
			"Bring these nodes back with their disks, and nothing is lost."))
	case s.Trouble != nil, blockedOnStorage(s.View) != nil:
		return trouble(what, "An election needs object storage: fix that first.")
	case noElector != "":
		return trouble(what+" "+noElector+", so no election begins.", startElector)
	case s.View.Asked && !slices.ContainsFunc(s.View.Nodes, func(n clusterview.Node) bool { return n.Registered && mayBeElected(&n) }):
		return trouble(what, "An election needs a healthy node, and none answers: check that `netsy-node` is running, and read its log.")
	case s.View.Cluster != nil && s.View.Cluster.LeaseTimeout > SlowFailover && !s.View.Cluster.LeaseFree():
		return trouble(what, fmt.Sprintf("An election waits up to %s for the last Primary's read lease, because `elector.primary_prior_timeout` is "+
			"or was that long. If it takes longer, the elector's log has the reason (`elector_held_up`).", text.Age(s.View.Cluster.LeaseTimeout)))
	}
	return trouble(what, "If a Primary is gone, an election takes a few seconds. If this persists, the elector's log has the reason (`elector_held_up`).")
}

// onlyTimedOut reports whether the observer's own timeout is the only sign that the Primary is gone. A slow link or a
// firewall causes the same timeout while the cluster works.
func (s *Observation) onlyTimedOut() bool {
	n := NamedPrimary(s.View)
	return n != nil && n.Cause == peer.Timeout && !s.anyNode(func(n *clusterview.Node) bool { return answered(n) && !ready(n) })
}

// withLossCommand adds the command that accepts the loss of the missing voters, unless cluster recover would refuse it.
func withLossCommand(s *Observation, f Finding) Finding {
	v := s.View
	if v.Cluster == nil || !v.Asked {
		f.Next += " If a disk is permanently lost, check which writes are at risk."
		return f.withFix(advice.Netsyctl("cluster", "recover"), "")
	}
	d := Decide(v.Cluster.Durability, clusterview.Answers(v.Answers))
	if d.Verdict != Needed || s.Unheard() != nil {
		return f
	}
	risk := "Acknowledged writes that are only on the missing disks."
	if log := v.ObjectLog; log != nil {
		_, held := quorum.Survivors(v.Cluster.Durability, d.Healthy, record.Pos{Epoch: log.Epoch, Revision: log.Revision})
		risk += fmt.Sprintf(" Everything up to revision %d is kept.", held)
	}
	f.Next += " Give up only disks that are permanently lost, and whose machines are off."
	return f.withFix(advice.Netsyctl("cluster", "recover", "--accept-data-loss"), risk)
}

// loneDiskFinding handles a missing node that acknowledged writes from its own disk only. No Primary can be elected
// without that disk.
func loneDiskFinding(s *Observation, what string) Finding {
	d := s.View.Durability
	node, after := d.Voters[0].NodeID, ""
	if s.View.ObjectLog != nil {
		after = fmt.Sprintf(" after revision %d", s.View.ObjectLog.Revision)
	}
	giveUp := ""
	if wait := time.Duration(d.Local.AcceptLossAfter * float64(time.Second)); wait > 0 {
		giveUp = " The elector accepts the loss automatically once the disk has been gone for " + text.Age(wait) + "."
	}
	if slices.ContainsFunc(s.View.Nodes, func(n clusterview.Node) bool { return n.Voter && LostDisk(s.View, &n) }) {
		return trouble(
			fmt.Sprintf("%s has lost its disk and runs with an empty data directory. No Primary is elected, because writes%s may be on the old disk alone.", node, after),
			fmt.Sprintf("If the old disk still exists, restart %s with it, and nothing is lost.%s", node, giveUp))
	}
	return trouble(fmt.Sprintf("%s An election waits for %s with its disk: writes%s may be nowhere else.", what, node, after),
		fmt.Sprintf("Start %s with that disk, and nothing is lost.%s", node, giveUp))
}

// TooFewVoters reports whether an election would have to wait for voters.
func (s *Observation) TooFewVoters() bool {
	fit, _ := voters(s)
	d := s.View.Durability
	return (d.Mode == registry.ModeQuorum || d.Mode == registry.ModeLocal) && fit < d.Promises
}

// voters returns the number of voters that may take part in an election, and the names of the voters that may not.
func voters(s *Observation) (fit int, missing []string) {
	for _, n := range s.View.Nodes {
		switch {
		case !n.Voter:
		case LostDisk(s.View, &n):
			missing = append(missing, n.NodeID+" (its disk is lost)")
		case !n.Registered && !s.Registered.IsZero(), !mayBeElected(&n):
			missing = append(missing, n.NodeID+" ("+n.Condition()+")")
		default:
			fit++
		}
	}
	return fit, missing
}

// mayBeElected reports whether n is healthy, which is all that an election requires, or hasn't been queried.
func mayBeElected(n *clusterview.Node) bool {
	if n.State == nil {
		return n.Error == ""
	}
	return n.State.Health == "healthy"
}

// ElectorName returns an elector's display name. For an embedded elector that is the node's id, without the incarnation
// that its leader id includes.
func ElectorName(e *clusterview.Leader) string {
	return cmp.Or(leaderlock.NodeOf(e.LeaderID), strings.TrimPrefix(e.LeaderID, "elector-"))
}

// termFindings reports problems with the elector and the Primary.
func termFindings(s *Observation) []Finding {
	if s.TermKnown() && slices.ContainsFunc(s.View.Nodes, func(n clusterview.Node) bool { return n.Asleep }) {
		return []Finding{note("The cluster sleeps because no client was connected: the next client starts it.", "")}
	}
	if s.stopped() {
		return []Finding{note("No node is running.", "To resume, start `netsy-node`. An empty data directory will do.")}
	}
	if silent := s.silentNode(); silent != "" {
		return []Finding{attention(silent+": it has died or can't write to the bucket, and no other elector has taken over.",
			"Check that `netsy-node` is running there, and read its log.")}
	}
	var out []Finding
	primary, noPrimary := primaryFinding(s)
	saidAlready := noPrimary && primary.Next == startElector
	if f, ok := electorFinding(s); ok && !saidAlready {
		out = append(out, f)
	}
	if noPrimary {
		out = append(out, primary)
	}
	return out
}

// lossFindings reports the writes that may be missing after a recently accepted loss.
func lossFindings(s *Observation) []Finding {
	l := s.View.Loss
	if l == nil || s.Now.Sub(l.At) > lossShown {
		return nil
	}
	disks := "the disk of " + l.NodeID + " was"
	switch {
	case l.NodeID == "":
		disks = "lost chunks were"
	case len(l.Others) > 0:
		disks = "the disks of " + strings.Join(l.Others, ", ") + " and " + l.NodeID + " were"
	}
	return []Finding{attention(fmt.Sprintf("%s ago %s given up: %s.", text.Age(s.Now.Sub(l.At)), disks, l),
		"Check which writes are missing, and repeat them. This is shown for a week.")}
}
