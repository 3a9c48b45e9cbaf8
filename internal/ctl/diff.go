package ctl

import (
	"cmp"
	"fmt"
	"io"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/history/lookback"
	"github.com/netsy-io/netsy/internal/history/moment"
	"github.com/netsy-io/netsy/internal/history/replay"
)

func diffCommand() *cli.Command {
	return &cli.Command{
		Name:  "diff",
		Usage: "list the keys that were created, changed or deleted since a moment",
		Description: `Compares two moments. A key that has its old value again, or that came and went in between, is not
listed. Reads the bucket, so it also works when all nodes are down. It shows no values: see netsyctl get.

  netsyctl diff --config cluster.jsonc --since "10m ago"
  netsyctl diff --config cluster.jsonc --since before-upgrade --namespace shop`,
		Flags: pastFlags(append(selectionFlags(),
			&cli.StringFlag{Name: "since", Required: true, Usage: "the first moment: " + moment.Forms},
			&cli.StringFlag{Name: "until", Usage: "the second moment (default: now)"},
			&cli.IntFlag{Name: "limit", Value: 1000, Usage: "rows of the table; 0 lists all, as JSON and YAML always do"})...),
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
}

func runDiff(c *cli.Context) error {
	sel, err := selectionOf(c)
	if err := cmp.Or(noArgs(c), err, notNegative(c, "limit")); err != nil {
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
	for i := range changes {
		counts[changes[i].Change]++
	}
	out := changesOutput{
		Since: read.Since, Until: read.At, Warnings: readWarnings(read), Changes: changes,
		Created: counts[lookback.Created], Changed: counts[lookback.Changed], Deleted: counts[lookback.Deleted],
	}
	defer warnPeople(c, out.Warnings)
	return show(c, out, func(w io.Writer) { out.table(w, c.Int("limit")) })
}

func (o *changesOutput) table(w io.Writer, limit int) {
	changes, more := limited(o.Changes, limit)
	if len(changes) > 0 {
		row(w, "CHANGE", "REVISION", "TIME", "SIZE", "WRITTEN BY", "KIND", "NAMESPACE", "KEY")
	}
	for _, d := range changes {
		revision, size := "-", sizeText(d.Size)
		if d.Revision > 0 {
			revision = strconv.FormatInt(int64(d.Revision), 10)
		}
		if d.Change == lookback.Deleted {
			size = sizeText(d.SizeBefore)
		}
		row(w, string(d.Change), revision, timeText(d.Time), size, orDash(userText(d.Writer)),
			orDash(userText(d.Kind)), orDash(userText(d.Namespace)), userText(d.Key))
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
