package historycmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/replay"
)

// Du declares netsyctl du.
func Du() *command.Spec {
	return &command.Spec{
		Name:  "du",
		Usage: "show the size of live data and history, and what takes most of it",
		Description: `Prints the totals and the largest prefixes. --details adds Kubernetes' kinds and namespaces, and single
keys. JSON and YAML always have everything.

Sizes are the uncompressed bytes of keys and values. History means versions that have been replaced or
deleted. By default it is counted as far back as the newest snapshot reaches, which roughly matches the
nodes' disks; use --since for a different start. That also lists the most written keys, with the
Kubernetes field managers that wrote them. Works even when all nodes are down.

  netsyctl du --bucket s3://prod/netsy
  netsyctl du --bucket s3://prod/netsy --details
  netsyctl du --bucket s3://prod/netsy --since "12h ago" --prefix /registry/ --depth 1`,
		Shared:   command.Cluster | command.Nodes | command.Output,
		ReadOnly: true,
		Flags: append(past.SelectionFlags(),
			&cli.BoolFlag{Name: "details", Usage: "also list kinds, namespaces, the largest keys and those with the most history"},
			&cli.StringFlag{Name: "since", Usage: "count history from this point in time: " + replay.MomentForms},
			&cli.IntFlag{Name: "depth", Value: 2, Usage: "number of key segments after --prefix to group by",
				Action: command.Between("depth", 1, maxDepth)},
			command.LimitFlag(20, fmt.Sprintf("maximum entries per list; 0 lists all groups and 100 keys. Unless it is given, the summary has %d", summaryRows))),
		Run: runDu,
	}
}

type duOutput struct {
	At           replay.Point `json:"at"`
	HistorySince replay.Point `json:"history_since"`
	query.Report
	Warnings []string `json:"warnings,omitempty"`

	details bool // the table has every list
	shorten bool // its lists end after summaryRows
}

// summaryRows is the length of the summary's lists, unless --limit is given.
const summaryRows = 5

// maxDepth is a generous upper bound for --depth.
const maxDepth = 100

func runDu(c *command.Call) (command.Result, error) {
	sel, err := past.Selection(c)
	if err != nil {
		return nil, err
	}
	o := query.UsageOptions{Selection: sel, Depth: c.Int("depth"), Top: c.Int("limit")}
	p, err := past.Open(c)
	if err != nil {
		return nil, err
	}
	if o.Since, err = p.Moment("since"); err != nil {
		return nil, err
	}
	report, read, err := query.Measure(c.Context, p.Source, o)
	if err != nil {
		return nil, err
	}
	out := duOutput{At: read.At, HistorySince: cmp.Or(read.Since, read.First), Report: report, Warnings: past.Warnings(read)}
	out.details = c.Bool("details")
	out.shorten = !out.details && !c.IsSet("limit")
	c.WarnLast(out.Warnings)
	return &out, nil
}

func (o *duOutput) Table(w io.Writer) {
	table.Row(w, "live data:", fmt.Sprintf("%s in %s, at %s", text.Size(o.Total.LiveBytes), text.Plural(int(o.Total.Keys), "key"), table.Point(o.At)))
	table.Row(w, "history:", fmt.Sprintf("%s in %s, since %s",
		text.Size(o.Total.HistoryBytes), text.Plural(int(o.Total.OldVersions), "old version"), table.Point(o.HistorySince)))
	if own := o.Internal; own.Keys > 0 {
		table.Row(w, "Netsy's own:", fmt.Sprintf("%s live and %s of history, for leases, users and terms",
			text.Size(own.LiveBytes), text.Size(own.HistoryBytes)))
	}
	usageRow := func(u query.Usage, name string) {
		table.Row(w, table.Int(u.Keys), text.Size(u.LiveBytes), table.Int(u.OldVersions), text.Size(u.HistoryBytes), name)
	}
	heading := func(rows int, title string) {
		if rows > 0 {
			table.Heading(w, "KEYS", "LIVE", "OLD VERSIONS", "HISTORY", title)
		}
	}
	groups := func(title string, all []query.Group) {
		heading(len(all), title)
		for _, g := range all {
			usageRow(g.Usage, cmp.Or(g.Name, "(none)"))
		}
	}
	keys := func(title string, all []query.KeyUsage) {
		heading(len(all), title)
		for _, k := range all {
			usageRow(k.Usage, k.Key)
		}
	}
	prefixes, mostWritten := o.Prefixes, o.MostWritten
	if o.shorten {
		prefixes, mostWritten = prefixes[:min(len(prefixes), summaryRows)], mostWritten[:min(len(mostWritten), summaryRows)]
	}
	groups("LARGEST PREFIXES", prefixes)
	if o.details {
		groups("KIND", o.Kinds)
		groups("NAMESPACE", o.Namespaces)
		keys("LARGEST KEYS", o.Largest)
		keys("KEYS WITH THE MOST HISTORY", o.MostHistory)
	}
	writeMostWritten(w, mostWritten)
	if !o.details && len(prefixes) > 0 {
		fmt.Fprintln(w, "\nFor kinds, namespaces and single keys, add --details.")
	}
}

func writeMostWritten(w io.Writer, keys []query.KeyWrites) {
	if len(keys) > 0 {
		table.Heading(w, "WRITES", "WRITTEN", "WRITTEN BY", "MOST WRITTEN KEYS")
	}
	for _, k := range keys {
		var writers []string
		for _, by := range k.Writers {
			writers = append(writers, fmt.Sprintf("%s %d", cmp.Or(by.Writer, "unknown"), by.Writes))
		}
		table.Row(w, table.Int(k.Writes), text.Size(k.Bytes), table.OrDash(strings.Join(writers, ", ")), k.Key)
	}
}
