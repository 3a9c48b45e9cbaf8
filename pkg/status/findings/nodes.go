package findings

import (
	"cmp"
	"fmt"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func nodeFindings(s *Observation) []Finding {
	if s.stopped() {
		return nil
	}
	if s.Asked.IsZero() && (len(s.View.Nodes) > 0 || s.Registered.IsZero()) {
		return nil
	}
	var out []Finding
	for i := range s.View.Nodes {
		n := &s.View.Nodes[i]
		if f, ok := nodeFinding(s, n); ok && !explained(s, n) {
			out = append(out, f.blames(resourceOf(n), n.NodeID))
		}
	}
	switch {
	case len(s.View.Nodes) > 0, s.Trouble != nil:
	case s.Registered.IsZero():
		out = append(out, note("No node is known here yet: the bucket is being read.", ""))
	default:
		out = append(out, trouble("No node is registered.", "Start `netsy-node`."))
	}
	return out
}

// resourceOf returns the resource to blame for a node's finding, or "" if the node's state doesn't identify one.
func resourceOf(n *clusterview.Node) Resource {
	switch st := n.State; {
	case !n.Registered:
		return OnDisk
	case st == nil:
		return OnNetwork
	default:
		return cmp.Or(resourceOfCode[Code(st.ReadyCode)], resourceOfCode[Code(st.WarningCode)])
	}
}

var resourceOfCode = map[Code]Resource{
	CodeDisk: OnDisk, CodeStorage: OnBucket, CodeHistory: OnBucket, CodeFollowing: OnNetwork, CodeNoElector: OnNetwork,
	CodeNoPrimary: OnElection, CodeExpired: OnCertificate, CodeCertificate: OnCertificate,
}

// explained reports whether another finding already covers the cause of n's problem. A second finding about the effect
// would mislead the reader.
func explained(s *Observation, n *clusterview.Node) bool {
	_, noPrimary := primaryFinding(s)
	noElector := s.LacksElector() || NotBegun(s.Trouble)
	switch st := n.State; {
	case !n.Registered:
		return noPrimary || s.Registered.IsZero()
	case st == nil:
		return n.Asleep || n.Primary || s.cutOff(n)
	case Code(st.ReadyCode) == CodeHistory && len(historyFindings(s)) > 0:
		return true
	case hasFault(n, resourceOf(n)) && !refusesPuts(n):
		return true
	case st.Leaving || st.Health != "healthy":
		return false
	}
	switch Code(n.State.ReadyCode) {
	case CodeStorage:
		return true
	case CodeFollowing, CodeNoPrimary, CodeTakingOver:
		return noPrimary
	case CodeNoElector:
		return noElector
	}
	return Code(n.State.WarningCode) == CodeNoElector && noElector
}

func nodeFinding(s *Observation, n *clusterview.Node) (f Finding, ok bool) {
	st := n.State
	switch {
	case !n.Registered && n.Voter:
		return attention(fmt.Sprintf("%s is a voter with a data directory that is not registered any more: its disk is lost, or it is gone.", n.NodeID),
			"The Primary removes this voter automatically."), true
	case !n.Registered, st == nil && n.Error == "": // unregistered, or not queried yet
		return f, false
	case st == nil:
		next := "Check that `netsy-node` is running there, and read its log."
		if n.Cause == peer.Timeout || n.Cause == peer.NoRoute {
			next += " " + nameTheAddress
		}
		return attention(n.NodeID+" "+noAnswerClause(n), next), true
	case st.Leaving:
		return note(n.NodeID+" is shutting down.", ""), true
	case st.Health == "loading":
		return note(sentence(n.NodeID+" is loading"+colon(st.Reason)), "Its log shows the progress."), true
	case st.Health != "healthy":
		return attention(sentence(n.NodeID+" is "+st.Health+colon(st.Reason)), "See its log for details. It recovers automatically once the cause is fixed."), true
	case st.ReadyCode != "" && !ready(n):
		return attention(sentence(n.NodeID+" isn't ready: "+st.ReadyReason), "If this persists, check its log."), true
	case refusesPuts(n):
		return trouble(sentence(n.NodeID+": "+st.Warning), "See docs/recover/triage.md#a-full-disk."), true
	case st.Copy == "different":
		return attention(n.NodeID+" has different data from the bucket, and no node that agrees with the bucket is known.",
			"Keep its disk, and check the bucket with `"+s.Target.Netsyctl("bucket", "verify")+"`."), true
	case st.Copy == "disputed":
		return note(n.NodeID+" has different data from a peer. The node that differs from the bucket will load its copy again.", ""), true
	case st.SetAside > 0:
		return attention(fmt.Sprintf("%s has set aside %s that the cluster's history lacks.", n.NodeID, text.Plural(st.SetAside, "committed record")),
			"Rewrite the records that you need: see docs/recover/lost-disks-or-bucket.md#records-that-were-set-aside."), true
	case Code(st.WarningCode) == CodeSlowUplink:
		return attention(sentence(n.NodeID+" serves requests, but "+st.Warning),
			"Write less, or give it more bandwidth: see docs/operate/cost.md#network."), true
	case Code(st.WarningCode) == CodeCertificate:
		return attention(sentence(n.NodeID+" serves requests, but "+st.Warning),
			"Correct the file, or its owner and mode. No restart is needed."), true
	case st.Warning != "" && Code(st.WarningCode) != CodeQuota:
		return attention(sentence(n.NodeID+" serves requests, but "+st.Warning), "See its log and the elector's for details."), true
	case st.Lag > maxLag && !n.Primary:
		return attention(fmt.Sprintf("%s lacks the last %d revisions.", n.NodeID, st.Lag), "If the lag grows, check its disk and its network."), true
	}
	return f, false
}

// noAnswerClause returns the closing clause of a sentence about a node that didn't respond.
func noAnswerClause(n *clusterview.Node) string {
	if n.Error == clusterview.NoAnswer {
		return "doesn't answer this process."
	}
	return sentence("doesn't answer this process: " + n.Error)
}

func colon(why string) string {
	if why == "" {
		return ""
	}
	return ": " + why
}
