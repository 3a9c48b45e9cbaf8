package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/kv/quota"
)

// Level is the severity of a finding.
type Level string

const (
	Trouble   Level = "trouble"   // requests fail or block, the latest state can't be restored, or the state is unknown
	Attention Level = "attention" // requests succeed, but with reduced safety
	Note      Level = "note"      // transient, or possibly intentional
)

var rank = map[Level]int{Trouble: 0, Attention: 1, Note: 2}

// Finding describes a problem and the next step to take. Backticks in its text mark commands and identifiers.
type Finding struct {
	Level   Level  `json:"level"`
	What    string `json:"what"`              // the cause
	Risk    string `json:"at_risk,omitempty"` // the data that is lost, or that the command would lose
	Next    string `json:"next,omitempty"`
	Command string `json:"command,omitempty"` // fix as a shell command for this cluster

	Nodes    []string `json:"nodes,omitempty"` // the machines at fault, if any
	Resource Resource `json:"resource,omitempty"`

	fix advice.Command // nil if no command fixes the problem
}

// Resource is the part of a machine or a cluster that a finding blames. The names are stable: docs/internals/status.md lists them.
type Resource string

const (
	OnDisk        Resource = "disk"
	OnBucket      Resource = "bucket"
	OnNetwork     Resource = "network" // also used for a stopped process, which can't be told apart from a network failure
	OnCertificate Resource = "certificate"
	OnClients     Resource = "clients"
	OnClock       Resource = "clock"
	OnCPU         Resource = "cpu"
	OnKeyring     Resource = "keyring"
	OnQuota       Resource = "quota"
	OnElection    Resource = "election"
	OnSettings    Resource = "settings"
	OnCompactor   Resource = "compactor"
)

// blames sets the resource and the machines at fault.
func (f Finding) blames(r Resource, nodes ...string) Finding {
	f.Resource, f.Nodes = r, nodes
	return f
}

func trouble(what, next string) Finding   { return Finding{Level: Trouble, What: what, Next: next} }
func attention(what, next string) Finding { return Finding{Level: Attention, What: what, Next: next} }
func note(what, next string) Finding      { return Finding{Level: Note, What: what, Next: next} }

// withFix sets the command that fixes the problem, and the data at risk.
func (f Finding) withFix(fix advice.Command, risk string) Finding {
	f.fix, f.Risk = fix, risk
	return f
}

// String formats the finding for a terminal. The command is on its own line, so that it is easy to copy.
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
	// lapsedAfter is the time after which an unrenewed lock counts as expired. It is just under the 10 s interval at
	// which the status page reads the lock.
	lapsedAfter = 9 * time.Second
	// FlushedBy is the age by which a record should be in object storage. It allows for a cluster file that sets
	// replication.chunk_buffer.threshold_age_minutes to 1.
	FlushedBy = 3 * time.Minute
	// SlowFailover is the elector.primary_prior_timeout above which an operator is told about the wait.
	SlowFailover = 5 * time.Second
	// maxLag is the largest replica lag, in revisions, that is considered transient.
	maxLag = 1000
	// longLog is the number of revisions after the newest snapshot that triggers a warning, because a new node has to
	// replay them all. It is ten times the default snapshot.threshold_records.
	longLog = 100_000
	// lossShown is how long an accepted loss is reported. netsyctl cluster show displays it indefinitely.
	lossShown = 7 * 24 * time.Hour
)

// Diagnose returns the findings, most severe first. It is a pure function of s.
func (s *Observation) Diagnose() []Finding {
	out := s.withTarget(causes(s))
	slices.SortStableFunc(out, func(a, b Finding) int { return rank[a.Level] - rank[b.Level] })
	return out
}

// withTarget names the cluster in the commands of the findings, and in those that they quote from
// other processes.
func (s *Observation) withTarget(found []Finding) []Finding {
	for i := range found {
		f := &found[i]
		f.Command = cmp.Or(f.Command, s.Target.Line(f.fix))
		f.What = s.Target.Relayed(f.What)
	}
	return found
}

// checks are ordered so that, within a level, causes come before their effects.
var checks = []struct {
	find     func(*Observation) []Finding
	resource Resource // the default for findings that set no resource
	// root marks a root cause. If it yields Trouble, the remaining checks are skipped, because findings about its
	// effects would mislead the reader.
	root bool
}{
	{inactiveBucketFindings, OnBucket, true},
	{strayFindings, OnBucket, true},
	{historyFindings, OnBucket, true},
	{shortLogFindings, OnBucket, true},
	{diskFindings, OnBucket, true},
	{certificateFindings, OnCertificate, false},
	{accessFindings, OnBucket, false},
	{hazardFindings, OnBucket, false},
	{defectFindings, OnBucket, false},
	{damageFindings, OnBucket, false},
	{stoppedFindings, OnBucket, false},
	{bucketFindings, OnBucket, false},
	{unwritableFindings, OnBucket, false},
	{faultFindings, "", false},
	{writeFindings, OnBucket, false},
	{addressFindings, OnNetwork, false},
	{quotaFindings, OnQuota, false},
	{roleQuotaFindings, OnQuota, false},
	{termFindings, OnElection, false},
	{nodeFindings, "", false},
	{logFindings, OnBucket, false},
	{listenerCertificateFindings, OnCertificate, false},
	{clientFindings, OnClients, false},
	{userlessFindings, OnClients, false},
	{lossFindings, OnDisk, false},
	{backupFindings, OnBucket, false},
	{encryptionFindings, OnKeyring, false},
	{settingsFindings, OnSettings, false},
	{leftoverFindings, OnSettings, false},
	{heartbeatFindings, OnSettings, false},
	{soleElectorFindings, OnElection, false},
	{compactorFindings, OnCompactor, false},
	{listenerFindings, OnClients, false},
	{problemFindings, OnBucket, false},
}

func causes(s *Observation) []Finding {
	out := []Finding{}
	for _, c := range checks {
		found := c.find(s)
		for _, f := range found {
			out = append(out, s.traceToMachine(f.blames(cmp.Or(f.Resource, c.resource), f.Nodes...)))
		}
		if c.root && len(found) > 0 && found[0].Level == Trouble {
			break
		}
	}
	return out
}

// quotaFindings reports the cluster's quota usage, as measured by the Primary.
func quotaFindings(s *Observation) []Finding {
	next := "Delete unneeded keys; their space is freed once history is compacted. " +
		"Or raise `quota_mb` with `" + s.Target.Netsyctl("config", "set") + "`."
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

// roleQuotaFindings reports the roles that have little room left. They are notes, because a quota
// that stops one role protects the others.
func roleQuotaFindings(s *Observation) (out []Finding) {
	if s.View.Users == nil {
		return nil
	}
	for _, q := range s.View.Users.Quotas {
		if !(quota.Use{InUse: q.InUse, Limit: q.Bytes}).Near() {
			continue
		}
		role := "A role"
		if q.Role != "" { // the status page hides names, and a backquote would begin a command
			role = "The role " + text.Printable(strings.ReplaceAll(q.Role, "`", "'"))
		}
		out = append(out, note(
			fmt.Sprintf("%s uses %s of its quota of %s; its puts that don't fit are refused.", role, text.Size(q.InUse), text.Size(q.Bytes)),
			"Delete some of its keys, or raise the quota with `"+s.Target.Netsyctl("cluster", "quota", "set")+"`."))
	}
	return out
}

// sentence terminates text with a period, unless it was truncated with an ellipsis.
func sentence(text string) string {
	if strings.HasSuffix(text, "…") {
		return text
	}
	return strings.TrimSuffix(text, ".") + "."
}
