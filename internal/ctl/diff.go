package ctl

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/history/query"
	"github.com/netsy-io/netsy/internal/history/replay"
)

func diffCommand() *cli.Command {
	return &cli.Command{
		Name:      "diff",
		Usage:     "list the keys created, changed or deleted since a point in time",
		ArgsUsage: "[KEY | TYPE/NAME]",
		Description: `Compares two points in time, and shows the changed fields of Kubernetes objects. Keys that are back at
their old value are not listed. Reads the bucket, so it works even when all nodes are down.

  netsyctl diff --bucket s3://prod/netsy --since "10m ago"
  netsyctl diff --bucket s3://prod/netsy --since before-upgrade --namespace shop`,
		Flags: pastFlags(append(selectionFlags(), showSecretsFlag(),
			&cli.StringFlag{Name: "since", Required: true, Usage: "the start of the comparison: " + replay.MomentForms},
			&cli.StringFlag{Name: "until", Usage: "the end of the comparison (default: now)"},
			&cli.IntFlag{Name: "limit", Value: 1000, Usage: "maximum number of table rows, and of changes shown with their fields; 0 shows all"})...),
		Action: runDiff,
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
}

func runDiff(c *cli.Context) error {
	sel, err := selectionWithObject(c)
	if err := cmp.Or(err, notNegative(c, "limit")); err != nil {
		return err
	}
	p, err := openPast(c)
	if err != nil {
		return err
	}
	since, sinceErr := p.moment("since")
	until, err := p.moment("until")
	if err := cmp.Or(sinceErr, err); err != nil {
		return err
	}
	if since.IsZero() {
		return wrongUse(`--since must be in the past, such as "10m ago"`)
	}
	changes, read, err := query.Diff(c.Context, p.src, sel, since, until)
	if err != nil {
		return err
	}
	counts := map[query.Change]int{}
	var fleeting []query.Difference
	for _, d := range changes {
		if counts[d.Change]++; d.Change == query.Fleeting {
			fleeting = append(fleeting, d)
		}
	}
	changes = slices.DeleteFunc(changes, func(d query.Difference) bool { return d.Change == query.Fleeting })
	if err := p.addFields(read, changes); err != nil {
		return err
	}
	out := changesOutput{
		Since: read.Since, Until: read.At, Warnings: readWarnings(read), Changes: changes, Fleeting: fleeting,
		Created: counts[query.Created], Changed: counts[query.Changed], Deleted: counts[query.Deleted],
	}
	defer printWarnings(c, out.Warnings)
	return show(c, out, func(w io.Writer) { out.table(w, c.Int("limit")) })
}

func (p *past) addFields(read replay.Result, changes []query.Difference) error {
	changes, _ = limited(changes, p.c.Int("limit"))
	err := query.AddFields(p.c.Context, p.src, read, changes)
	for i, d := range changes {
		if d.Secret && !p.c.Bool("show-secrets") {
			changes[i].Fields = query.HideFields(d.Fields)
		}
	}
	return err
}

func (o *changesOutput) table(w io.Writer, limit int) {
	changes, more := limited(append(o.Changes, o.Fleeting...), limit)
	if len(changes) > 0 {
		row(w, "CHANGE", "REVISION", "TIME", "SIZE", "WRITTEN BY", "KIND", "NAMESPACE", "KEY")
	}
	for _, d := range changes {
		revision, size := "-", text.Size(d.Size)
		if d.Revision > 0 {
			revision = strconv.FormatInt(int64(d.Revision), 10)
		}
		if d.Change == query.Deleted {
			size = text.Size(d.SizeBefore)
		} else if d.Change == query.Fleeting {
			size = "-"
		}
		row(w, string(d.Change), revision, timeText(d.Time), size, orDash(text.Printable(d.Writer)),
			orDash(text.Printable(d.Kind)), orDash(text.Printable(d.Namespace)), text.Printable(d.Key))
		for _, line := range fieldLines(d.Fields) {
			row(w, "", "", "", "", "", "", "", "  "+line)
		}
	}
	if more > 0 {
		fmt.Fprintf(w, "and %d more (see --limit)\n", more)
	}
	if len(changes) > 0 {
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, "%d created, %d changed, %d deleted between %s and %s.\n",
		o.Created, o.Changed, o.Deleted, pointText(o.Since), pointText(o.Until))
}
