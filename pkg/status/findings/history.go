package findings

import (
	"fmt"
	"math"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// RebuildPlan returns the plan for rebuilding a bucket that conflicts with the nodes' history. The plan is nil if no
// rebuild is needed, or if the bucket has records of another history. An error explains why the plan can't be executed
// yet.
func (s *Observation) RebuildPlan() (*RebuildPlan, error) {
	v := s.View
	if v.Mismatch == nil {
		return nil, nil
	}
	end := record.Pos{Revision: math.MaxInt64} // an unreadable log must not be mistaken for an empty one
	if v.ObjectLog != nil {
		end = record.Pos{Epoch: v.ObjectLog.Epoch, Revision: v.ObjectLog.Revision}
	}
	return PlanRebuild(v.Cluster, end, v.Answers)
}

// historyFindings reports running nodes whose bucket was emptied, rolled back or replaced.
func historyFindings(s *Observation) []Finding {
	mismatch := s.View.Mismatch
	plan, obstacle := s.RebuildPlan()
	switch {
	case mismatch == nil, mismatch.Kind == registry.MismatchShort && s.serves():
		return nil
	case mismatch.Kind == registry.MismatchOther && plan == nil:
		return otherHistoryFindings(s)
	}
	f := trouble(sentence(capital(mismatch.Kind.Cause())+": "+mismatch.Detail),
		"Keep the nodes running, with their data directories. If the bucket's name is right and its newest version can't be put back, rebuild it from the nodes.")
	switch {
	case plan == nil || s.Unheard() != nil:
		f.fix = advice.Netsyctl("cluster", "recover", "--from-nodes") // this waits for all members and never loses a write
	case obstacle != nil:
		f.Next = sentence("Keep the data directories. The bucket can't be rebuilt yet: " + s.Target.Relayed(obstacle.Error()))
	case len(plan.Missing) > 0:
		missing := strings.Join(plan.Missing, ", ")
		f.Next = fmt.Sprintf("Keep the nodes running. Start %s with the old data, and check again after 30 s. "+
			"Only if that data is permanently lost, rebuild the bucket without it.", missing)
		f = f.withFix(advice.Netsyctl("cluster", "recover", "--accept-data-loss"), fmt.Sprintf("Writes after revision %d that are only on %s.", peer.TailOf(plan.Source.Answer).Revision, missing))
	case plan.Short != nil:
		f = shortLogFinding(plan.Short, peer.TailOf(plan.Source.Answer).Revision)
	case mismatch.Kind == registry.MismatchShort:
		f.Next = "Keep all nodes running: the next Primary uploads what is missing."
	default:
		f = f.withFix(advice.Netsyctl("cluster", "recover", "--from-nodes"), "Nothing: all members answer.")
	}
	return []Finding{f}
}

// Messages for the two ways in which a bucket can hold a different history than a disk. The origin tells them apart:
// only a restore, a rescue or an import starts a history with a nonzero origin.
const (
	wasRestored = "The bucket holds another history than %s: it was filled by a restore, a rescue or an import."
	beganAnew   = "The bucket holds another history than %s: it is the wrong bucket, or it was emptied and a new cluster has begun in it."

	rescueNext = "If the bucket's name is wrong, correct it. Otherwise copy the old data into an unused prefix, and start the nodes there with their old data directories moved aside."
	rescueRisk = "Writes that this disk had not received, and those of the new cluster, which stay in this bucket."
)

// otherHistoryFindings reports running nodes whose bucket has records of a different history.
func otherHistoryFindings(s *Observation) []Finding {
	var names []string
	var best clusterview.Asked
	for _, n := range s.View.Answers {
		if a := n.Answer; registry.Mismatch(a.GetHistory().GetMismatch()) == registry.MismatchOther {
			names = append(names, a.NodeId)
			if best.Answer == nil || peer.TailOf(best.Answer).Less(peer.TailOf(a)) {
				best = n
			}
		}
	}
	if best.Answer == nil {
		return nil
	}
	who, log := strings.Join(names, ", "), s.View.ObjectLog
	f := trouble(fmt.Sprintf(wasRestored, who), "To continue with the bucket's history, stop each such node, move its data directory away, and start it again.")
	if s.View.Origin == 0 {
		f = trouble(fmt.Sprintf(beganAnew, who), rescueNext).withFix(s.intoSibling(advice.Netsyctl("rescue", "--from-node", best.Registered.PeerAddress())), rescueRisk)
	}
	// A stale disk is not Trouble while the cluster is serving, unless the cluster started empty and has fewer
	// revisions than the disk.
	if s.serves() && (s.View.Origin > 0 || (log != nil && log.Revision >= peer.TailOf(best.Answer).Revision)) {
		f.Level = Attention
	}
	return []Finding{f}
}

// diskFindings compares a stopped node's data directory with the bucket. A node that refuses a bucket writes nothing to
// it, so there is no other way to detect the mismatch.
func diskFindings(s *Observation) []Finding {
	d, c := s.Disk, s.View.Cluster
	if d == nil || (c == nil && !NotBegun(s.Trouble)) {
		return nil
	}
	mismatch := registry.ClusterGone(d.Seen)
	if c != nil {
		mismatch = registry.CompareVersions(d.Seen, c.ClusterVersion())
	} else if s.Filled {
		mismatch.Kind = registry.MismatchOther
	}
	rescue := s.intoSibling(advice.Netsyctl("rescue", "--from-data-dir", d.Dir))
	switch {
	case mismatch == nil:
		return []Finding{note(d.Dir+" belongs to this cluster.", "")}
	case mismatch.Kind != registry.MismatchOther:
		return []Finding{trouble(sentence(capital(mismatch.Kind.Cause())+": "+mismatch.Detail),
			"Start all nodes with their data directories, and check again: together they lose nothing. "+
				"If only this disk is left, copy it into an unused prefix, and start nodes there with their old data directories moved aside.").
			withFix(rescue, "Writes that this disk had not received.")}
	case !s.Filled && c.Origin == 0:
		return []Finding{trouble(fmt.Sprintf(beganAnew, d.Dir), rescueNext).withFix(rescue, rescueRisk)}
	}
	return []Finding{trouble(fmt.Sprintf(wasRestored, d.Dir), "If the bucket is the right one, move the directory away, and start the node again.").
		withFix(advice.Command{"mv", d.Dir, d.Dir + s.Now.UTC().Format(".2006-01-02-150405")}, "Nothing is deleted: writes that the bucket lacks stay in the moved directory.")}
}

// intoSibling adds a sibling of the cluster's prefix as the destination of a rescue.
func (s *Observation) intoSibling(rescue advice.Command) advice.Command {
	if s.URL == "" {
		return advice.Netsyctl("status")
	}
	return append(rescue, "--into", sibling(s.URL, "-rescued"))
}

// sibling returns the URL of a prefix beside that of url. The root of a bucket has no sibling, so the result then has a
// placeholder for the operator to fill in.
func sibling(url, suffix string) string {
	path, query, hasQuery := strings.Cut(url, "?")
	path = strings.TrimSuffix(path, "/")
	switch scheme, rest, remote := strings.Cut(path, "://"); {
	case !remote:
		return url + suffix
	case strings.Contains(rest, "/"):
		path += suffix
	default:
		path = scheme + "://NEW_BUCKET"
	}
	if hasQuery {
		path += "?" + query
	}
	return path
}

// capital capitalizes text, which must begin with an ASCII letter.
func capital(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
