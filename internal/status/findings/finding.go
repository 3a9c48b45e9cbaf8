package findings

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/internal/base/format"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Level says how bad it is.
type Level string

const (
	Trouble   Level = "trouble"   // requests fail or wait, or something can't be known
	Attention Level = "attention" // requests work, with less safety than they should have
	Note      Level = "note"      // passes by itself, or may be so on purpose
)

var rank = map[Level]int{Trouble: 0, Attention: 1, Note: 2}

// Finding is something that isn't as it should be, and what to do next. In Next, what stands between
// backticks is to be typed, or a name.
type Finding struct {
	Level Level  `json:"level"`
	What  string `json:"what"`
	Next  string `json:"next,omitempty"`
}

const (
	// Lapsed is when a lock that was not renewed is nobody's any more, just under the 10 s between two reads of the status page.
	Lapsed = 9 * time.Second
	// FlushedBy is when the oldest record should be in object storage: it leaves room for a cluster file that
	// sets replication.chunk_buffer.threshold_age_minutes to 1.
	FlushedBy = 3 * time.Minute
	// behind is a lag, in revisions, that is none of a moment.
	behind = 1000
	// longLog is how many revisions beyond the newest snapshot a new node would have to read one
	// by one: ten times the default of snapshot.threshold_records.
	longLog = 100_000
	// lossShown is for how long an accepted loss is shown here. netsyctl cluster show has it for good.
	lossShown = 7 * 24 * time.Hour
)

// Diagnose says what is wrong, the worst first. It is a function of s alone.
func (s *Observation) Diagnose() []Finding {
	if f, ok := historyFinding(s.View); ok {
		return []Finding{f}
	}
	out := slices.Concat(certificateFindings(s), accessFindings(s), bucketFindings(s), writeFindings(s), quotaFindings(s), termFindings(s), nodeFindings(s), logFindings(s), lossFindings(s))
	out = append(out, backupFindings(s)...)
	out = append(out, encryptionFindings(s)...)
	out = append(out, listenerFindings(s)...)
	for _, p := range s.View.Problems {
		out = append(out, Finding{Attention, "In the bucket: " + p, "Look with `netsyctl bucket verify`; bring the object back from an older version of it or a copy of the bucket."})
	}
	slices.SortStableFunc(out, func(a, b Finding) int { return rank[a.Level] - rank[b.Level] })
	return out
}

func bucketFindings(s *Observation) []Finding {
	err := s.Trouble
	next := "Look at this process's log (`status_page_blind`) and at `storage` in the cluster file."
	switch {
	case err == nil:
		return nil
	case NotBegun(err):
		return []Finding{{Trouble, "The cluster hasn't begun: there is no `cluster.json`.",
			"Start an elector: `netsy-elector`, or `netsy-node --with-elector`. If one runs, its `/readyz` says what holds it up."}}
	case damaged(err):
		return []Finding{{Trouble, "A document in the bucket can't be understood, or is another cluster's.", next}}
	case refused(err):
		return []Finding{{Trouble, "Object storage refuses this process" + known(s) + ".", "Check the credentials, permissions and name of the bucket. " + next}}
	}
	mode := s.View.Durability.Mode
	if _, noPrimary := primaryFinding(s); noPrimary {
		mode = "" // no writes go on, in any mode
	}
	return []Finding{{Trouble, "Object storage doesn't answer this process" + known(s) + ".", unavailableNext(mode)}}
}

// NotBegun: there is no cluster.json.
func NotBegun(err error) bool { return errors.Is(err, registry.ErrNotFound) }

// refused: it isn't that object storage is away.
func refused(err error) bool { return errors.Is(err, objectstore.ErrPermanent) }

// damaged: a document can't be understood, or is another cluster's.
func damaged(err error) bool { return registry.Permanent(err) && !refused(err) }

func known(s *Observation) string {
	if s.Leadership.IsZero() {
		return "; nothing of the bucket was read yet"
	}
	return fmt.Sprintf("; what is shown of the bucket is %s old", format.Age(s.Now.Sub(s.Leadership)))
}

func unavailableNext(m registry.Mode) string {
	switch m {
	case registry.ModeQuorum:
		return "Reads and writes go on until 64 MB wait for it; no Primary can be elected meanwhile. Check the network and the provider's status."
	case registry.ModeLocal:
		return "Writes go on until `durability.window` has passed, and then wait for it. Check the network and the provider's status."
	case registry.ModeObjectStorage:
		return "Writes wait for it. Check the network and the provider's status; everything goes on by itself once it answers."
	}
	return "Check the network, `storage` in the cluster file, and the provider's status; everything goes on by itself once it answers."
}

// writeFindings is why writes wait for object storage, said once: the Primary's word goes first, as others
// have it from there.
func writeFindings(s *Observation) []Finding {
	from := held(s.View)
	if from == nil {
		return nil
	}
	return []Finding{{Trouble, sentence(from.NodeID + ": " + from.State.ReadyReason),
		"Mend what object storage complains of: space, quota, credentials, network. Keep the nodes and their disks. Everything goes on by itself then; reads that ask for `serializable` go on meanwhile."}}
}

// quotaFindings is what the Primary says of the quota, for all nodes.
func quotaFindings(s *Observation) []Finding {
	const next = "Delete what isn't needed; there is room once history is compacted. Or raise `quota_mb` in the cluster file, and restart the nodes one after the other."
	switch q := s.View.Quota; {
	case q == nil:
		return nil
	case q.Reached:
		return []Finding{{Trouble, fmt.Sprintf("Puts are refused: %s.", q), next}}
	case q.Near:
		return []Finding{{Attention, fmt.Sprintf("%s; beyond it puts are refused.", q), next}}
	}
	return nil
}

// held is a node on which writes wait for object storage, the Primary if it is one; nil: there is none.
func held(v *clusterview.View) (from *clusterview.Node) {
	for i := range v.Nodes {
		n := &v.Nodes[i]
		if n.State != nil && Code(n.State.ReadyCode) == CodeStorage && (from == nil || n.Primary) {
			from = n
		}
	}
	return from
}

// sentence ends text, which may have been cut short.
func sentence(text string) string {
	if strings.HasSuffix(text, "…") {
		return text
	}
	return strings.TrimSuffix(text, ".") + "."
}

// termFindings reports what is wrong with the elector and the Primary.
func termFindings(s *Observation) []Finding {
	if s.TermKnown() && slices.ContainsFunc(s.View.Nodes, func(n clusterview.Node) bool { return n.Asleep }) {
		return []Finding{{Note, "The cluster sleeps, as nobody was connected: the next client starts it.", ""}}
	}
	var out []Finding
	if f, ok := electorFinding(s); ok {
		out = append(out, f)
	}
	if f, ok := primaryFinding(s); ok {
		out = append(out, f)
	}
	return out
}

func nodeFindings(s *Observation) []Finding {
	if s.Asked.IsZero() && (len(s.View.Nodes) > 0 || s.Registered.IsZero()) {
		return nil
	}
	var out []Finding
	for i := range s.View.Nodes {
		n := &s.View.Nodes[i]
		if f, ok := nodeFinding(n); ok && !explained(s, n) {
			out = append(out, f)
		}
	}
	switch {
	case len(s.View.Nodes) > 0, s.Trouble != nil:
	case s.Registered.IsZero():
		out = append(out, Finding{Note, "No node is known here yet: the bucket is being read.", ""})
	default:
		out = append(out, Finding{Trouble, "No node is registered.", "Start `netsy-node`."})
	}
	return out
}

// explained reports whether the cause of what is wrong with n has a finding of its own. A second finding about its
// effect would send the reader the wrong way.
func explained(s *Observation, n *clusterview.Node) bool {
	_, noPrimary := primaryFinding(s)
	_, noElector := electorFinding(s)
	switch st := n.State; {
	case !n.Registered:
		return noPrimary || s.Registered.IsZero()
	case st == nil:
		return n.Asleep || n.Primary || s.cutOff(n)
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

func nodeFinding(n *clusterview.Node) (f Finding, ok bool) {
	st := n.State
	switch {
	case !n.Registered && n.Voter:
		return Finding{Attention, fmt.Sprintf("%s is a voter with a data directory that is not registered any more: its disk is lost, or it is gone.", n.NodeID),
			"The Primary removes this voter by itself."}, true
	case !n.Registered, st == nil && n.Error == "": // the second was not asked yet
		return f, false
	case st == nil:
		return Finding{Attention, n.NodeID + " " + silence(n), "See whether `netsy-node` runs there, and look at its log."}, true
	case st.Leaving:
		return Finding{Note, n.NodeID + " is stopping on purpose.", ""}, true
	case st.Health == "loading":
		return Finding{Note, sentence(n.NodeID + " is loading" + colon(st.Reason)), "Its log says how far it is."}, true
	case st.Health != "healthy":
		return Finding{Attention, sentence(n.NodeID + " is " + st.Health + colon(st.Reason)), "Its log has more. It goes on by itself once the cause is mended."}, true
	case !st.Healthy():
		return Finding{Attention, sentence(n.NodeID + " isn't ready: " + st.ReadyReason), "If this stays, its log says why."}, true
	case st.Warning != "" && Code(st.WarningCode) != CodeQuota:
		return Finding{Attention, sentence(n.NodeID + " serves requests, but " + st.Warning), "Its log has more, and the elector's."}, true
	case st.Lag > behind && !n.Primary:
		return Finding{Attention, fmt.Sprintf("%s lacks the last %s revisions.", n.NodeID, format.Grouped(st.Lag)), "If that grows, look at its disk and its network."}, true
	}
	return f, false
}

// silence ends a sentence about a node that was asked and didn't answer.
func silence(n *clusterview.Node) string {
	if n.Error == NoAnswer {
		return "doesn't answer this process."
	}
	return sentence("doesn't answer this process: " + n.Error)
}

func logFindings(s *Observation) []Finding {
	var out []Finding
	v := s.View
	if s.Oldest != nil && *s.Oldest > FlushedBy {
		where := "a quorum of voters' disks"
		if v.Durability.Mode == registry.ModeLocal {
			where = "the Primary's disk alone"
		}
		out = append(out, Finding{Attention, fmt.Sprintf("The oldest record that isn't in object storage has waited for %s.", format.Age(*s.Oldest)),
			"It is on " + where + " meanwhile. See whether the Primary reaches object storage: its log, and `netsy_objectstore_*` in its metrics."})
	}
	var snapshot int64
	if v.Snapshot != nil {
		snapshot = int64(v.Snapshot.Revision)
	}
	if v.ObjectLog != nil && !s.Snapshots.IsZero() && int64(v.ObjectLog.Revision)-snapshot > longLog {
		out = append(out, Finding{Attention, fmt.Sprintf("The object log goes %s revisions beyond the newest snapshot: a new node reads them one by one.", format.Grouped(int64(v.ObjectLog.Revision)-snapshot)),
			"Run `netsy-compactor`, or see in its log why it makes none."})
	}
	return out
}

// lossFindings is what an accepted loss may have taken.
func lossFindings(s *Observation) []Finding {
	l := s.View.Loss
	if l == nil || s.Now.Sub(l.At) > lossShown {
		return nil
	}
	return []Finding{{Attention, fmt.Sprintf("%s ago the disk of %s was given up: %s.", format.Age(s.Now.Sub(l.At)), l.NodeID, l),
		"See what clients miss, and write it again. This is shown for a week."}}
}

// NoAnswer stands for a reason that has no words here.
const NoAnswer = "it does not answer"
