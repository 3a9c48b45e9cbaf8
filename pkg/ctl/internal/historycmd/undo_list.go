package historycmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/history/undo"
)

// DeletionsOutput is the output of undo without a selection.
type DeletionsOutput struct {
	Deletions []deletionRow `json:"deletions"` // newest first
	Routine   int           `json:"routine"`
	Warnings  []string      `json:"warnings,omitempty"`
}

type deletionRow struct {
	undo.Deletion
	Command string `json:"command"`
}

func deletionRows(c *command.Call, deletions []undo.Deletion) []deletionRow {
	rows := []deletionRow{}
	for _, d := range deletions {
		rows = append(rows, deletionRow{d, undoLine(c, d.Selection, "--deletion", d.Span.String())})
	}
	return rows
}

func listDeletions(c *command.Call, p *past.Reader) (command.Result, error) {
	since, err := p.Moment("since")
	if err != nil {
		return nil, err
	}
	if c.IsSet("since") && since.IsZero() {
		return nil, command.WrongUse(`--since must be in the past, such as "3h ago"`)
	}
	l, err := undo.List(c.Context, p.Source, since)
	if err != nil {
		return nil, err
	}
	shown := l.Deletions
	if c.IsTable() {
		shown = newestAndLargest(shown, c.Int("limit"))
	}
	out := DeletionsOutput{deletionRows(c, shown), l.Routine, append(l.Warnings, past.TailWarnings(l.TailErr)...)}
	c.WarnLast(out.Warnings)
	return command.WithTable(out, func(w io.Writer) {
		deletionsTable(w, out.Deletions)
		if more := len(l.Deletions) - len(shown); more > 0 {
			fmt.Fprintf(w, "and %d more that are older and smaller (see --limit)\n", more)
		}
		fmt.Fprintf(w, "\n%s since %v (see --since). Not listed: %s, such as Events, Leases and replaced Pods.\n",
			text.Plural(len(l.Deletions), "deletion"), l.Since, text.Plural(l.Routine, "routine removal"))
		fmt.Fprintln(w, "Nothing was changed.")
	}), nil
}

// newestAndLargest trims a list of deletions to the given limit. It fills half of the result with the newest deletions,
// and the other half with the largest remaining ones, so that many small deletions can't hide a large one.
func newestAndLargest(all []undo.Deletion, limit int) []undo.Deletion {
	if limit == 0 || len(all) <= limit {
		return all
	}
	all = slices.Clone(all)
	slices.SortStableFunc(all[limit/2:], func(a, b undo.Deletion) int { return b.Keys - a.Keys })
	slices.SortStableFunc(all[:limit], func(a, b undo.Deletion) int { return cmp.Compare(b.Began.Revision, a.Began.Revision) })
	return all[:limit]
}

func deletionsTable(w io.Writer, rows []deletionRow) {
	if len(rows) > 0 {
		table.Row(w, "TIME", "DELETED", "KEYS", "SIZE", "TO BRING IT BACK")
	}
	for _, d := range rows {
		table.Row(w, table.When(d.Began), deletionText(d.Deletion), strconv.Itoa(d.Keys), text.Size(d.Size), d.Command)
	}
}

func deletionText(d undo.Deletion) string {
	s := objectText(d.First)
	if d.Release != "" {
		s = "Helm release " + text.Printable(d.Release)
	}
	if d.Direct > 1 {
		s += fmt.Sprintf(" and %d more", d.Direct-1)
	}
	switch {
	case d.Undone:
		s += " (undone)"
	case d.Terminating:
		s += " (still terminating)"
	case d.PartlyUndone:
		s += " (partly undone)"
	}
	return s
}
