package ctl

import (
	"cmp"
	"fmt"
	"io"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/history/query"
	"github.com/netsy-io/netsy/internal/history/replay"
)

func duCommand() *cli.Command {
	return &cli.Command{
		Name:  "du",
		Usage: "show what takes the space: live data and history, by prefix, kind, namespace and key",
		Description: `Sizes are the bytes of keys and values, before compression. History is the versions that were replaced
or deleted. By default it counts as far back as the newest snapshot has it, which is about what the
nodes' disks hold; --since counts from another moment. Works when all nodes are down.

  netsyctl du --bucket s3://prod/netsy
  netsyctl du --bucket s3://prod/netsy --since "12h ago" --prefix /registry/ --depth 1`,
		Flags: pastFlags(append(selectionFlags(),
			&cli.StringFlag{Name: "since", Usage: "count history from this moment on: " + replay.MomentForms},
			&cli.IntFlag{Name: "depth", Value: 2, Usage: "how many segments of a key, after --prefix, make its prefix"},
			&cli.IntFlag{Name: "limit", Value: 20, Usage: "entries of each list; 0 lists all groups, and 100 keys"})...),
		Action: runDu,
	}
}

type duOutput struct {
	At           replay.Point `json:"at"`
	HistorySince replay.Point `json:"history_since"`
	query.Report
	Warnings []string `json:"warnings,omitempty"`
}

// maxDepth is more segments than anybody groups keys by.
const maxDepth = 100

func runDu(c *cli.Context) error {
	sel, err := selectionOf(c)
	if err := cmp.Or(noArgs(c), err, notNegative(c, "limit")); err != nil {
		return err
	}
	o := query.UsageOptions{Selection: sel, Depth: c.Int("depth"), Top: c.Int("limit")}
	if o.Depth < 1 || o.Depth > maxDepth {
		return wrongUse("--depth must be from 1 to %d (got %d)", maxDepth, o.Depth)
	}
	p, err := openPast(c)
	if err != nil {
		return err
	}
	if o.Since, err = p.moment("since"); err != nil {
		return err
	}
	report, read, err := query.Measure(c.Context, p.src, o)
	if err != nil {
		return err
	}
	out := duOutput{At: read.At, HistorySince: cmp.Or(read.Since, read.First), Report: report, Warnings: readWarnings(read)}
	defer warnPeople(c, out.Warnings)
	return show(c, out, out.table)
}

func (o *duOutput) table(w io.Writer) {
	row(w, "live data:", fmt.Sprintf("%s in %s, at %s", text.Size(o.Total.LiveBytes), text.Plural(int(o.Total.Keys), "key"), pointText(o.At)))
	row(w, "history:", fmt.Sprintf("%s in %s, since %s",
		text.Size(o.Total.HistoryBytes), text.Plural(int(o.Total.OldVersions), "old version"), pointText(o.HistorySince)))
	if own := o.Internal; own.Keys > 0 {
		row(w, "Netsy's own:", fmt.Sprintf("%s live and %s of history, for leases, users and terms",
			text.Size(own.LiveBytes), text.Size(own.HistoryBytes)))
	}
	usageRow := func(u query.Usage, name string) {
		row(w, strconv.FormatInt(u.Keys, 10), text.Size(u.LiveBytes), strconv.FormatInt(u.OldVersions, 10), text.Size(u.HistoryBytes), name)
	}
	heading := func(rows int, title string) {
		if rows > 0 {
			row(w, "\nKEYS", "LIVE", "OLD VERSIONS", "HISTORY", title)
		}
	}
	groups := func(title string, all []query.Group) {
		heading(len(all), title)
		for _, g := range all {
			usageRow(g.Usage, cmp.Or(text.Printable(g.Name), "(none)"))
		}
	}
	keys := func(title string, all []query.KeyUsage) {
		heading(len(all), title)
		for _, k := range all {
			usageRow(k.Usage, text.Printable(k.Key))
		}
	}
	groups("PREFIX", o.Prefixes)
	groups("KIND", o.Kinds)
	groups("NAMESPACE", o.Namespaces)
	keys("LARGEST KEYS", o.Largest)
	keys("KEYS WITH THE MOST HISTORY", o.MostHistory)
}
