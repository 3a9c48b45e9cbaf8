package findings

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// Verdict is a stable one-word summary of a cluster's state.
type Verdict string

const (
	Healthy  Verdict = "healthy"  // every node has just reported that it serves, and nothing needs attention
	Degraded Verdict = "degraded" // some node serves writes, but something is wrong
	Down     Verdict = "down"     // clients can't write
	Stopped  Verdict = "stopped"  // the cluster has uploaded every write, and was shut down
	Unknown  Verdict = "unknown"  // there is no fresh evidence either way
)

// Evidence older than these limits is too stale for a verdict. Each allows for one slow refresh of the status page.
const (
	MaxAnswerAge = 5 * time.Second
	maxBucketAge = 30 * time.Second
)

// Report is a complete diagnosis.
type Report struct {
	Verdict  Verdict   `json:"verdict"`
	Summary  string    `json:"summary"`  // one line
	Findings []Finding `json:"findings"` // most severe first
}

// Report diagnoses the cluster, and gives the verdict.
func (s *Observation) Report() Report {
	found := s.Diagnose()
	verdict, line := s.judge(found)
	return Report{verdict, line, found}
}

// judge returns the verdict and its summary line. It requires positive evidence for both Healthy and Down, because the
// absence of findings proves nothing.
func (s *Observation) judge(found []Finding) (Verdict, string) {
	switch {
	case NotBegun(s.Trouble), registry.Retired(s.Trouble):
		return Down, "No cluster runs in this bucket."
	case s.anyNode(func(n *clusterview.Node) bool { return n.Asleep }):
		return Unknown, "The cluster is asleep."
	case s.stopped() && slices.ContainsFunc(found, func(f Finding) bool { return f.Level == Trouble }):
		return Down, "The cluster was shut down, and may not be able to start."
	case s.stopped():
		return Stopped, "The cluster has uploaded every write, and was shut down."
	case !s.answersAreFresh() || !s.anyNode(answered):
		return s.judgeWithoutAnswers()
	case !s.anyNode(ready) && s.anyNode(func(n *clusterview.Node) bool { return n.Primary && (unasked(n) || cutFromBucket(n)) }):
		return Unknown, summary(s)
	case !s.anyNode(ready):
		return Down, summary(s)
	case s.View.Quota != nil && s.View.Quota.Reached, s.anyNode(refusesPuts):
		return Down, "Puts are refused; reads and deletes work."
	case !s.anyNode(func(n *clusterview.Node) bool { return ready(n) && !s.locksClientsOut(n) }):
		return Down, "Clients can't connect with TLS: a certificate has expired."
	case slices.ContainsFunc(found, func(f Finding) bool { return f.Level != Note }),
		s.anyNode(func(n *clusterview.Node) bool { return !unasked(n) && !(answered(n) && n.State.Healthy()) }):
		return Degraded, summary(s)
	case s.anyNode(unasked):
		return Unknown, summary(s) + " The others have not been asked yet."
	case !s.bucketIsFresh():
		return Unknown, summary(s) + " The bucket is still being read."
	}
	return Healthy, summary(s)
}

// judgeWithoutAnswers returns the verdict when no node has responded, which may be a fault of the observer's own
// network.
func (s *Observation) judgeWithoutAnswers() (Verdict, string) {
	mayRun := func(n *clusterview.Node) bool { return n.Cause != peer.NothingListens }
	switch {
	case errors.Is(s.Unwritable, objectstore.ErrNoSpace) && s.View.Durability.Mode != registry.ModeQuorum:
		return Down, "The bucket is full, so writes fail."
	case s.Unwritable != nil:
		return Unknown, "The bucket rejects writes, so the nodes can't be asked."
	case s.bucketIsFresh() && s.View.Primary == nil, s.answersAreFresh() && !s.Registered.IsZero() && !s.anyNode(mayRun):
		return Down, summary(s)
	case s.silentNode() != "":
		return Degraded, s.silentNode() + "."
	case s.answersAreFresh() && s.anyNode(func(n *clusterview.Node) bool { return n.Error != "" }):
		return Unknown, "No node answers this process."
	}
	return Unknown, summary(s)
}

func (s *Observation) answersAreFresh() bool { return s.Now.Sub(s.Asked) <= MaxAnswerAge }
func (s *Observation) bucketIsFresh() bool   { return s.Now.Sub(s.Leadership) <= maxBucketAge }

func answered(n *clusterview.Node) bool { return n.State != nil }
func unasked(n *clusterview.Node) bool  { return n.State == nil && n.Error == "" }

// ready reports whether n serves writes. A node whose version doesn't report readiness counts only if it is the active
// Primary.
func ready(n *clusterview.Node) bool {
	return answered(n) && (Code(n.State.ReadyCode) == CodeOK || (n.State.ReadyCode == "" && n.State.PrimaryState == "active"))
}

// refusesPuts reports whether n is a Primary whose disk is nearly full. In every version, the
// warning code disk has no other meaning.
func refusesPuts(n *clusterview.Node) bool {
	return answered(n) && Code(n.State.WarningCode) == CodeDisk
}

// summary returns a sentence that names the Primary and counts the healthy nodes.
func summary(s *Observation) string {
	v := s.View
	healthy, registered := 0, 0
	for _, n := range v.Nodes {
		if n.Registered {
			registered++
		}
		if n.State != nil && n.State.Healthy() {
			healthy++
		}
	}
	var leads string
	switch n := NamedPrimary(v); {
	case !s.TermKnown() && registered == 0:
		return "Neither the Primary nor any node is known here."
	case !s.TermKnown():
		leads = "The Primary is not known here"
	case v.Primary == nil, n != nil && LostDisk(v, n):
		leads = "There is no Primary"
	case n != nil && n.State == nil && n.Error != "":
		leads = n.NodeID + " is named Primary and doesn't answer"
	case n != nil && n.State != nil && n.State.PrimaryState == "replica":
		leads = n.NodeID + " is named Primary and isn't"
	case n != nil && s.jumps(n):
		leads = n.NodeID + " is skipping the revisions of the accepted loss, and then serves"
	case n != nil && !n.Registered && (s.TooFewVoters() || (registered == 0 && !s.Registered.IsZero())):
		leads = "There is no Primary"
	case !s.answersAreFresh():
		leads = v.Primary.NodeID + " is named Primary"
	default:
		leads = v.Primary.NodeID + " is Primary"
	}
	if !s.answersAreFresh() {
		return leads + "; the nodes have not been asked."
	}
	verb := text.IsAre(healthy)
	if registered == 1 {
		verb = "is" // the singular also applies to "0 of 1 node is healthy"
	}
	return fmt.Sprintf("%s; %d of %s %s healthy.", leads, healthy, text.Plural(registered, "node"), verb)
}
