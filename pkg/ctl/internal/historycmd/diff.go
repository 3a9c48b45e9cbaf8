package historycmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/replay"
)

// Diff declares netsyctl diff.
func Diff() *command.Spec {
	return &command.Spec{
		Name:      "diff",
		Usage:     "list the keys created, changed or deleted since a point in time",
		ArgsUsage: "[KEY | TYPE/NAME]",
		Description: `Compares two points in time, and shows the changed fields of Kubernetes objects. Keys that are back at
their old value are not listed. Reads the bucket, so it works even when all nodes are down. The table
only counts Kubernetes Events, unless they are selected, as with --prefix /registry/events/.

  netsyctl diff --bucket s3://prod/netsy --since "10m ago"
  netsyctl diff --bucket s3://prod/netsy --since before-upgrade --namespace shop`,
		Shared:   command.Cluster | command.Nodes | command.Output,
		ReadOnly: true,
		Flags: append(past.SelectionFlags(),
			showSecretsFlag(),
			&cli.StringFlag{Name: "since", Required: true, Usage: "the start of the comparison: " + replay.MomentForms},
			&cli.StringFlag{Name: "until", Usage: "the end of the comparison (default: now)"},
			command.LimitFlag(1000,
				"maximum number of table rows, and of changes shown with their fields; 0 shows all")),
		Run: runDiff,
	}
}

type changesOutput struct {
	Since    replay.Point       `json:"since"`
	Until    replay.Point       `json:"until"`
	Created  int                `json:"created"`
	Changed  int                `json:"changed"`
	Deleted  int                `json:"deleted"`
	Warnings []string           `json:"warnings,omitempty"`
	Changes  []query.Difference `json:"changes"`
	Fleeting []query.Difference `json:"came_and_went,omitempty"`

	events int // Events that are omitted from the table
}

func runDiff(c *command.Call) (command.Result, error) {
	sel, err := SelectionWithObject(c, c.Args)
	if err != nil {
		return nil, err
	}
	p, err := past.Open(c)
	if err != nil {
		return nil, err
	}
	since, sinceErr := p.Moment("since")
	until, err := p.Moment("until")
	if err := cmp.Or(sinceErr, err); err != nil {
		return nil, err
	}
	if since.IsZero() {
		return nil, command.WrongUse(`--since must be in the past, such as "10m ago"`)
	}
	changes, read, err := query.Diff(c.Context, p.Source, sel, since, until)
	if err != nil {
		return nil, err
	}
	all := len(changes)
	if c.IsTable() && !selectsEvents(sel) {
		changes = slices.DeleteFunc(changes, func(d query.Difference) bool { return d.Kind == "events" })
	}
	events := all - len(changes)
	counts := map[query.Change]int{}
	var fleeting []query.Difference
	for _, d := range changes {
		counts[d.Change]++
		if d.Change == query.Fleeting {
			fleeting = append(fleeting, d)
		}
	}
	changes = slices.DeleteFunc(changes, func(d query.Difference) bool { return d.Change == query.Fleeting })
	if err := addFields(c, p, read, changes); err != nil {
		return nil, err
	}
	out := changesOutput{
		Since: read.Since, Until: read.At, Warnings: past.Warnings(read), Changes: changes, Fleeting: fleeting,
		Created: counts[query.Created], Changed: counts[query.Changed], Deleted: counts[query.Deleted], events: events,
	}
	c.WarnLast(out.Warnings)
	return command.WithTable(out, func(w io.Writer) { out.write(w, c.Int("limit")) }), nil
}

// selectsEvents reports whether the user has asked for Events, which would otherwise bury the real changes.
func selectsEvents(sel query.Selection) bool {
	return sel.Object != "" || strings.Contains(sel.Prefix, "/events")
}

func addFields(c *command.Call, p *past.Reader, read replay.Result, all []query.Difference) error {
	changes, _ := table.Limited(all, c.Int("limit"))
	err := query.AddFields(c.Context, p.Source, read, changes)
	if err == nil && !c.IsTable() {
		err = query.AddWriters(c.Context, p.Source, read, all[len(changes):])
	}
	for i, d := range changes {
		if d.Secret && !c.Bool("show-secrets") {
			changes[i].Fields = query.HideFields(d.Fields)
		}
	}
	return err
}

func (o *changesOutput) write(w io.Writer, limit int) {
	changes, more := table.Limited(append(o.Changes, o.Fleeting...), limit)
	if len(changes) > 0 {
		table.Row(w, "CHANGE", "REVISION", "TIME", "SIZE", "WRITTEN BY", "KIND", "NAMESPACE", "KEY")
	}
	for _, d := range changes {
		revision, size := "-", text.Size(d.Size)
		if d.Revision > 0 {
			revision = table.Int(d.Revision)
		}
		if d.Change == query.Deleted {
			size = text.Size(d.SizeBefore)
		} else if d.Change == query.Fleeting {
			size = "-"
		}
		table.Row(w, string(d.Change), revision, table.When(d.Point()), size, table.OrDash(d.Writer),
			table.OrDash(d.Kind), table.OrDash(d.Namespace), d.Key)
		for _, line := range fieldLines(d.Fields) {
			table.Row(w, "", "", "", "", table.OrDash(line.writer), "", "", "  "+line.change)
		}
	}
	table.More(w, more)
	if len(changes) > 0 {
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, "%d created, %d changed, %d deleted between %s and %s.\n",
		o.Created, o.Changed, o.Deleted, table.Point(o.Since), table.Point(o.Until))
	if o.events > 0 {
		fmt.Fprintf(w, "Not counted or listed: %s (see -o yaml).\n", text.Plural(o.events, "Event"))
	}
}
