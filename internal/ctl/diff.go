package ctl

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/format"
	"github.com/netsy-io/netsy/internal/history/lookback"
	"github.com/netsy-io/netsy/internal/history/manifest"
	"github.com/netsy-io/netsy/internal/history/moment"
	"github.com/netsy-io/netsy/internal/history/replay"
)

func diffCommand() *cli.Command {
	return &cli.Command{
		Name:      "diff",
		Usage:     "list the keys that were created, changed or deleted since a moment",
		ArgsUsage: "[KEY | TYPE/NAME]",
		Description: `Compares two moments, and shows the changed fields of Kubernetes' objects. A key that has its old value
again is not listed. Reads the bucket, so it also works when all nodes are down.

  netsyctl diff --bucket s3://prod/netsy --since "10m ago"
  netsyctl diff --bucket s3://prod/netsy --since before-upgrade --namespace shop`,
		Flags: pastFlags(append(selectionFlags(), showSecretsFlag(),
			&cli.StringFlag{Name: "since", Required: true, Usage: "the first moment: " + moment.Forms},
			&cli.StringFlag{Name: "until", Usage: "the second moment (default: now)"},
			&cli.IntFlag{Name: "limit", Value: 1000, Usage: "rows of the table, and changes that show their fields; 0: all"})...),
		Action: runDiff,
	}
}

type changesOutput struct {
	Since    replay.Point          `json:"since"`
	Until    replay.Point          `json:"until"`
	Created  int                   `json:"created"`
	Changed  int                   `json:"changed"`
	Deleted  int                   `json:"deleted"`
	Warnings []string              `json:"warnings,omitempty"`
	Changes  []lookback.Difference `json:"changes"`
	Fleeting []lookback.Difference `json:"came_and_went,omitempty"`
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
	changes, read, err := lookback.Diff(c.Context, p.src, sel, since, until)
	if err != nil {
		return err
	}
	counts := map[lookback.Change]int{}
	var fleeting []lookback.Difference
	for _, d := range changes {
		if counts[d.Change]++; d.Change == lookback.Fleeting {
			fleeting = append(fleeting, d)
		}
	}
	changes = slices.DeleteFunc(changes, func(d lookback.Difference) bool { return d.Change == lookback.Fleeting })
	if err := p.addFields(read, changes); err != nil {
		return err
	}
	out := changesOutput{
		Since: read.Since, Until: read.At, Warnings: readWarnings(read), Changes: changes, Fleeting: fleeting,
		Created: counts[lookback.Created], Changed: counts[lookback.Changed], Deleted: counts[lookback.Deleted],
	}
	defer warnPeople(c, out.Warnings)
	return show(c, out, func(w io.Writer) { out.table(w, c.Int("limit")) })
}

func (p *past) addFields(read replay.Result, changes []lookback.Difference) error {
	changes, _ = limited(changes, p.c.Int("limit"))
	err := lookback.AddFields(p.c.Context, p.src, read, changes)
	for i, d := range changes {
		if d.Secret && !p.c.Bool("show-secrets") {
			changes[i].Fields = manifest.Hide(d.Fields)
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
		revision, size := "-", format.Size(d.Size)
		if d.Revision > 0 {
			revision = strconv.FormatInt(int64(d.Revision), 10)
		}
		if d.Change == lookback.Deleted {
			size = format.Size(d.SizeBefore)
		} else if d.Change == lookback.Fleeting {
			size = "-"
		}
		row(w, string(d.Change), revision, timeText(d.Time), size, orDash(format.Text(d.Writer)),
			orDash(format.Text(d.Kind)), orDash(format.Text(d.Namespace)), format.Text(d.Key))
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
