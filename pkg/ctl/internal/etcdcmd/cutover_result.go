package etcdcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/standby"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/migrate/etcdimport"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
)

// cutoverResult is the plan of a cutover, and its result.
type cutoverResult struct {
	Result  string             `json:"result"`
	Store   string             `json:"store"`
	Members []cutoverMember    `json:"members,omitempty"`
	Standby standby.Roster     `json:"standby,omitempty"`
	Copy    *etcdimport.Result `json:"copy,omitempty"`

	Compared *comparedSide `json:"compared,omitempty"` // instead of Copy, for a followed bucket

	Warnings []string `json:"warnings,omitempty"`
	Next     []string `json:"next,omitempty"`
}

type cutoverMember struct {
	Name    string `json:"name"`
	URL     string `json:"url,omitempty"`
	Version string `json:"version,omitempty"`
	Error   string `json:"error,omitempty"` // why it was not reached
}

var cutoverWarnings = []string{
	"the fence is a CORRUPT alarm, which nobody may disarm by hand. etcd's alerts will fire, and its /health will fail: " +
		"suspend liveness probes and load balancers' checks that use it",
	"the cluster id changes: restart clients that check it, such as Cilium",
}

func cutoverSteps(nodes int) []string {
	const (
		fence = "this command fences etcd, which then refuses writes; it copies the data, and compares the copy"
		stop  = "when it says so, you stop every member of etcd"
		end   = "it hands over, and writes continue"
	)
	if nodes == 0 {
		return []string{fence, stop + ", and start Netsy", end}
	}
	return []string{fmt.Sprintf("etcd keeps working until %s %s ready", text.Plural(nodes, "node"), text.IsAre(nodes)), fence, stop, end}
}

func (cmd *cutoverCommand) describeHandOver(result string) *cutoverResult {
	r := &cutoverResult{Result: result, Store: cmd.cutover.Store.String()}
	if cmd.cutover.Nodes == 0 && !cmd.plan.Begun {
		r.Next = []string{
			"start Netsy where the clients expect etcd, if you haven't yet, with --initial-cluster-state=existing for nodes and electors",
			"if no node can start, or etcd has only restarted, --abort still frees etcd",
		}
	}
	if cmd.cutover.Nodes > 0 && cmd.plan.Begun {
		r.Warnings = []string{"a cluster had begun already, so no node was checked: see " + cmd.Advice.Netsyctl("status")}
	}
	r.Next = append(r.Next, "keep etcd from starting again; its disks stay fenced, and docs/from-etcd/cut-over.md has the way back")
	return r
}

func (cmd *cutoverCommand) describePlan(checked importer) *cutoverResult {
	r := &cutoverResult{Result: "cutover into", Store: cmd.cutover.Store.String(), Warnings: cutoverWarnings}
	r.Next = cutoverSteps(cmd.cutover.Nodes)
	checked.describe(r)
	if cmd.plan.Fenced {
		r.Warnings = append([]string{"an earlier run has fenced etcd: finish the cutover, or end it with --abort"}, r.Warnings...)
	}
	if cmd.cutover.Nodes == 0 {
		r.Warnings = append(r.Warnings, "without --wait-for-nodes, nothing checks that Netsy can start in this bucket")
	}
	is35 := func(m remote.Member) bool { return strings.HasPrefix(m.Version, "3.5.") }
	hasUsers := (r.Copy != nil && r.Copy.Auth) || cmd.EtcdUser() != ""
	if hasUsers && slices.ContainsFunc(cmd.plan.Members, is35) {
		r.Warnings = append(r.Warnings, "during any alarm, etcd 3.5 doesn't check who changes users and roles: keep untrusted clients away")
	}
	if slices.ContainsFunc(cmd.plan.Members, is35) {
		r.Warnings = append(r.Warnings, "if etcd runs with --enable-v2, the keys of that API are neither fenced nor copied")
	}
	for _, m := range cmd.plan.Members {
		shown := cutoverMember{Name: m.Name, Version: m.Version}
		if m.Endpoint != nil {
			shown.URL = m.Endpoint.URL
		} else {
			shown.Error = m.Err.Error()
		}
		if m.Forwarded() {
			r.Warnings = append(r.Warnings, fmt.Sprintf("%q is reached only through a local port. A lost tunnel would look "+
				"like its stop, so you must confirm that, unless you pass --yes", m.Name))
		}
		r.Members = append(r.Members, shown)
	}
	return r
}

func (r *cutoverResult) Table(w io.Writer) {
	table.Row(w, r.Result+":", r.Store)
	for _, m := range r.Members {
		line := fmt.Sprintf("%s, etcd %s at %s", m.Name, m.Version, m.URL)
		if m.Error != "" {
			line = fmt.Sprintf("%s is not reached, so you must confirm its stop: %s", m.Name, m.Error)
		}
		table.Row(w, "member:", line)
	}
	for _, s := range r.Standby {
		table.Row(w, "standby:", s.String())
	}
	if c := r.Compared; c != nil {
		table.Row(w, "data:", fmt.Sprintf("%s, equal at revision %d, so only later writes are copied", text.Plural(c.Keys, "key"), c.Revision))
	}
	if c := r.Copy; c != nil {
		table.Row(w, "data:", fmt.Sprintf("%s, %s and %s at revision %d; %s in the bucket",
			text.Plural(c.Keys, "key"), text.Plural(c.Leases, "lease"), text.Plural(c.Users, "user"), c.Revision, text.Size(c.Size)))
		table.Optional(w, "encrypted:", c.Encrypted)
		if c.Result == etcdimport.Imported { // the advice works only after the hand-over
			table.Row(w, "settings:", c.Settings)
		}
		table.Rows(w, "warning:", c.Warnings)
	}
	table.Rows(w, "warning:", r.Warnings)
	table.Rows(w, "next:", r.Next)
}
