package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/internal/base/text"
)

// Level says how bad it is.
type Level string

const (
	Trouble   Level = "trouble"   // requests fail or wait, the present can't be restored, or something can't be known
	Attention Level = "attention" // requests work, with less safety than they should have
	Note      Level = "note"      // passes by itself, or may be so on purpose
)

var rank = map[Level]int{Trouble: 0, Attention: 1, Note: 2}

// Finding is something that isn't as it should be, and what to do next. In its sentences, what stands between
// backticks is to be typed, or a name.
type Finding struct {
	Level   Level  `json:"level"`
	What    string `json:"what"`              // the cause
	Risk    string `json:"at_risk,omitempty"` // which data is lost, or would be by the command
	Next    string `json:"next,omitempty"`
	Command string `json:"command,omitempty"` // the cure, for a shell; empty: no command cures it

	Nodes    []string `json:"nodes,omitempty"` // the machines at fault; empty: none in particular
	Resource Resource `json:"resource,omitempty"`
}

// Resource is the part of a machine or a cluster that a finding blames. The names are stable: docs/health.md lists them.
type Resource string

const (
	OnDisk        Resource = "disk"
	OnBucket      Resource = "bucket"
	OnNetwork     Resource = "network" // includes a process that is down, which looks the same from outside
	OnCertificate Resource = "certificate"
	OnClients     Resource = "clients"
	OnClock       Resource = "clock"
	OnKeyring     Resource = "keyring"
	OnQuota       Resource = "quota"
	OnElection    Resource = "election"
)

// blames sets the resource and the machines at fault.
func (f Finding) blames(r Resource, nodes ...string) Finding {
	f.Resource, f.Nodes = r, nodes
	return f
}

func trouble(what, next string) Finding   { return Finding{Level: Trouble, What: what, Next: next} }
func attention(what, next string) Finding { return Finding{Level: Attention, What: what, Next: next} }
func note(what, next string) Finding      { return Finding{Level: Note, What: what, Next: next} }

// curedBy adds a command, and what is at risk.
func (f Finding) curedBy(command, risk string) Finding {
	f.Command, f.Risk = command, risk
	return f
}

// String returns the finding for a terminal. The command ends a line of its own, so that it is easy to copy.
func (f Finding) String() string {
	s := text.Printable(f.What)
	if f.Next != "" {
		s += " Next: " + text.Printable(f.Next)
	}
	if f.Risk != "" {
		s += "\n  At risk: " + text.Printable(f.Risk)
	}
	if f.Command != "" {
		s += "\n  Run: " + f.Command
	}
	return s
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
	out := causes(s)
	for i := range out { // what a node has said may advise a command too
		out[i].What, out[i].Next = text.CompleteCommands(out[i].What, s.Target), text.CompleteCommands(out[i].Next, s.Target)
	}
	slices.SortStableFunc(out, func(a, b Finding) int { return rank[a.Level] - rank[b.Level] })
	return out
}

// checks are ordered so that, within a level, causes come before their effects.
var checks = []struct {
	find     func(*Observation) []Finding
	resource Resource // of the findings that name none
	// Trouble at a root makes much else look wrong, and findings about the effects would mislead the reader.
	root bool
}{
	{homeFindings, OnBucket, true},
	{strayFindings, OnBucket, true},
	{historyFindings, OnBucket, true},
	{diskFindings, OnBucket, true},
	{certificateFindings, OnCertificate, false},
	{accessFindings, OnBucket, false},
	{damageFindings, OnBucket, false},
	{bucketFindings, OnBucket, false},
	{unwritableFindings, OnBucket, false},
	{faultFindings, "", false},
	{writeFindings, OnBucket, false},
	{addressFindings, OnNetwork, false},
	{quotaFindings, OnQuota, false},
	{termFindings, OnElection, false},
	{nodeFindings, "", false},
	{logFindings, OnBucket, false},
	{listenerCertificateFindings, OnCertificate, false},
	{clientFindings, OnClients, false},
	{lossFindings, OnDisk, false},
	{backupFindings, OnBucket, false},
	{encryptionFindings, OnKeyring, false},
	{listenerFindings, OnClients, false},
	{problemFindings, OnBucket, false},
}

func causes(s *Observation) []Finding {
	out := []Finding{}
	for _, c := range checks {
		found := c.find(s)
		for _, f := range found {
			out = append(out, f.blames(cmp.Or(f.Resource, c.resource), f.Nodes...))
		}
		if c.root && len(found) > 0 && found[0].Level == Trouble {
			break
		}
	}
	return out
}

// quotaFindings is what the Primary says of the quota, for all nodes.
func quotaFindings(s *Observation) []Finding {
	const next = "Delete what isn't needed; there is room once history is compacted. Or raise `quota_mb` in the cluster file, and restart the nodes one after the other."
	switch q := s.View.Quota; {
	case q == nil:
		return nil
	case q.Reached:
		return []Finding{trouble(fmt.Sprintf("Puts are refused: %s.", q), next)}
	case q.Near:
		return []Finding{attention(fmt.Sprintf("%s; beyond it puts are refused.", q), next)}
	}
	return nil
}

// sentence ends text, which may have been cut short.
func sentence(text string) string {
	if strings.HasSuffix(text, "…") {
		return text
	}
	return strings.TrimSuffix(text, ".") + "."
}
