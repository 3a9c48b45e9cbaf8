package monitorcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/redact"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// fleetStatus is the output of status --all.
type fleetStatus struct {
	Store    string           `json:"store"`
	Verdict  findings.Verdict `json:"verdict"`
	Summary  string           `json:"summary"`
	Clusters []fleetRow       `json:"clusters"` // worst first
	Others   []otherPrefix    `json:"not_clusters"`
}

type otherPrefix struct {
	Name  string `json:"name"`
	Holds string `json:"holds"`
}

// fleetRow is one cluster of a fleetStatus. Its JSON is that of the cluster's own status.
type fleetRow struct {
	name     string
	report   findings.Report
	document any
	err      error  // what decides the exit status of the cluster's own status
	command  string // shows that status

	nodes, versions string
	lastWrite       time.Time
	unasked         string // why its nodes were not asked
}

func (r fleetRow) MarshalJSON() ([]byte, error) { return json.Marshal(r.document) }

// rowOf converts the results of readStatus.
func rowOf(name, line string, result command.Result, err error) fleetRow {
	r := fleetRow{name: name, document: result, err: err, command: line}
	switch s := result.(type) {
	case *followedStatus:
		s.Name, r.report = name, s.Report
	case *vacantStatus:
		s.Name, r.report = name, s.Report
	case *statusOutput:
		s.Name, r.report = name, s.Report
		r.describeCluster(s)
	}
	return r
}

func (r *fleetRow) describeCluster(s *statusOutput) {
	if s.ObjectLog != nil && s.ObjectLog.Written != nil {
		r.lastWrite = *s.ObjectLog.Written
	}
	if s.Verdict == findings.Stopped {
		r.err = nil
		return
	}
	answer, registered := countNodes(s.View)
	r.nodes = fmt.Sprintf("%d/%d", answer, registered)
	if !s.Asked {
		r.nodes, r.unasked = fmt.Sprintf("?/%d", registered), whyUnasked(generalCause(s.unasked))
	}
	versions := map[string]bool{}
	for _, n := range s.Nodes {
		if n.Version != "" {
			versions[n.Version] = true
		}
	}
	r.versions = strings.Join(slices.Sorted(maps.Keys(versions)), ",")
}

// generalCause drops the details in which clusters differ that were not asked for the same reason.
func generalCause(err error) error {
	for _, cause := range []error{target.ErrNeedsKey, target.ErrMayNotJoin} {
		if errors.Is(err, cause) {
			return cause
		}
	}
	return err
}

// failedRow returns the row of a cluster whose status could not be read.
func failedRow(name, line string, err error) fleetRow {
	report := findings.Report{Verdict: findings.Unknown, Summary: redact.Text(objectstore.Message(err)), Findings: []findings.Finding{}}
	return fleetRow{name: name, report: report, err: err, command: line, document: struct {
		Name string `json:"name"`
		findings.Report
	}{name, report}}
}

var worstFirst = []findings.Verdict{findings.Down, findings.Degraded, findings.Unknown, findings.Healthy, findings.Stopped}

// summarize sorts the rows, and judges the whole. One cluster that is down doesn't make all of them so.
func (f *fleetStatus) summarize() {
	rank := func(r fleetRow) int {
		if r.err != nil && r.report.Verdict != findings.Down { // ahead of those that merely were not asked
			return 1
		}
		return 2 * slices.Index(worstFirst, r.report.Verdict)
	}
	slices.SortFunc(f.Clusters, func(a, b fleetRow) int { return cmp.Or(rank(a)-rank(b), strings.Compare(a.name, b.name)) })
	slices.SortFunc(f.Others, func(a, b otherPrefix) int { return strings.Compare(a.Name, b.Name) })
	count, all := map[findings.Verdict]int{}, len(f.Clusters)
	for _, r := range f.Clusters {
		count[r.report.Verdict]++
	}
	switch {
	case all > 0 && count[findings.Down] == all:
		f.Verdict = findings.Down
	case count[findings.Down]+count[findings.Degraded] > 0:
		f.Verdict = findings.Degraded
	case all == 0, count[findings.Unknown] > 0:
		f.Verdict = findings.Unknown
	default:
		f.Verdict = findings.Healthy
	}
	var parts []string
	for _, v := range worstFirst {
		if count[v] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", count[v], v))
		}
	}
	f.Summary = strings.TrimSuffix(text.Plural(all, "cluster")+": "+strings.Join(parts, ", "), ": ") + "."
}

// worst returns the error with the highest exit status among the clusters.
func (f *fleetStatus) worst() error {
	var troubled, failed int
	for _, r := range f.Clusters {
		if errors.Is(r.err, ErrTrouble) {
			troubled++
		} else if r.err != nil {
			failed++
		}
	}
	switch {
	case troubled > 0:
		return blockedError{fmt.Errorf("something is wrong with %s: see above", text.Plural(troubled, "cluster"))}
	case failed > 0:
		return fmt.Errorf("%s could not be read completely: see above", text.Plural(failed, "cluster"))
	}
	return nil
}

func (f *fleetStatus) Table(w io.Writer) {
	fmt.Fprintf(w, "%s: %s\n", f.Verdict, f.Summary)
	if len(f.Clusters) > 0 {
		table.Heading(w, "NAME", "VERDICT", "NODES", "VERSION", "LAST WRITE", "FIRST FINDING")
	}
	unasked := map[string][]string{}
	for _, r := range f.Clusters {
		written := "-"
		if !r.lastWrite.IsZero() {
			written = text.Ago(time.Now(), r.lastWrite)
		}
		table.Row(w, r.name, string(r.report.Verdict), table.OrDash(r.nodes), table.OrDash(r.versions), written,
			table.OrDash(r.firstFinding()))
		if r.unasked != "" {
			unasked[r.unasked] = append(unasked[r.unasked], r.name)
		}
	}
	var notes, others []string
	for _, why := range slices.Sorted(maps.Keys(unasked)) {
		notes = append(notes, fmt.Sprintf("Not asked: the nodes of %s: %s", someOf(unasked[why]), why))
	}
	for _, o := range f.Others {
		others = append(others, fmt.Sprintf("%s (%s)", o.Name, o.Holds))
	}
	if len(others) > 0 {
		notes = append(notes, "Not clusters: "+someOf(others))
	}
	if len(f.Clusters) > 0 && f.Verdict != findings.Healthy {
		notes = append(notes, "Next: "+f.Clusters[0].command)
	}
	if len(notes) > 0 {
		fmt.Fprintln(w)
	}
	for _, note := range notes {
		fmt.Fprintln(w, note)
	}
}

// firstFinding returns the gravest finding, or else the reason why the verdict is not a good one.
func (r *fleetRow) firstFinding() string {
	switch report := r.report; {
	case report.Verdict == findings.Stopped && len(report.Findings) == 1: // it only repeats the verdict
		return ""
	case len(report.Findings) > 0:
		return report.Findings[0].What
	case report.Verdict == findings.Healthy:
		return ""
	}
	return r.report.Summary
}

// someOf lists the first few names, and counts the rest.
func someOf(names []string) string {
	shown, more := table.Limited(names, 10)
	if more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), more)
	}
	return strings.Join(shown, ", ")
}
