// Package table formats the output of netsyctl for people.
package table

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// Write aligns the cells of the rows, and writes them to w. The rows go through a text.LineWriter.
func Write(w io.Writer, rows func(io.Writer)) error {
	aligned := tabwriter.NewWriter(text.Raw(w), 0, 0, 2, ' ', 0)
	rows(text.LineWriter(aligned))
	return aligned.Flush()
}

// Row writes one line of a table. A tab or a line break inside a cell is escaped, so that it can't shift the columns.
func Row(w io.Writer, cells ...string) {
	escaped := make([]string, len(cells))
	for i, cell := range cells {
		escaped[i] = text.Printable(cell)
	}
	fmt.Fprintln(w, strings.Join(escaped, "\t"))
}

// Heading begins a new table after a blank line.
func Heading(w io.Writer, cells ...string) {
	fmt.Fprintln(w)
	Row(w, cells...)
}

// Cluster writes the row that identifies a cluster. It adds an id that differs from the name, because
// certificates have the id.
func Cluster(w io.Writer, name, id, store string) {
	if name != id {
		store += " (id " + id + ")"
	}
	Row(w, "cluster", name+" in "+store)
}

// Optional writes a row with the label, unless the value is empty.
func Optional(w io.Writer, label, value string) {
	if value != "" {
		Row(w, label, value)
	}
}

// Rows writes a row with the label for each value.
func Rows(w io.Writer, label string, values []string) {
	for _, value := range values {
		Row(w, label, value)
	}
}

// More tells how many rows --limit has left out, if any.
func More(w io.Writer, n int) {
	if n > 0 {
		fmt.Fprintf(w, "and %d more (see --limit)\n", n)
	}
}

// OrDash returns a dash in place of an empty cell.
func OrDash(s string) string { return cmp.Or(s, "-") }

// Int formats a number in decimal, even if its type has a String method.
func Int[T ~int | ~int64](n T) string { return strconv.FormatInt(int64(n), 10) }

// Time formats t in UTC, in a form that --at accepts.
func Time(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// Seconds formats a duration to the millisecond.
func Seconds(s float64) string {
	return time.Duration(s * float64(time.Second)).Round(time.Millisecond).String()
}

// RecordTime formats a record's timestamp for a table. It returns "-" for imported records, which have no timestamp.
func RecordTime(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return Time(t)
}

// When formats the time of a revision.
func When(p replay.Point) string {
	if p.CatchUp {
		return "before a catch-up at " + Time(p.Time)
	}
	return RecordTime(p.Time)
}

// Point formats a revision, with its time if that is known.
func Point(p replay.Point) string {
	if p.Time.IsZero() {
		return fmt.Sprintf("revision %d", p.Revision)
	}
	return fmt.Sprintf("revision %d (%s)", p.Revision, When(p))
}

// Limited truncates items to the given limit, and also returns the number of items omitted. A limit of 0 means no
// limit.
func Limited[T any](items []T, limit int) ([]T, int) {
	if limit == 0 || len(items) <= limit {
		return items, 0
	}
	return items[:limit], len(items) - limit
}

// Findings writes each finding as a paragraph.
func Findings(w io.Writer, found []findings.Finding) {
	for _, f := range found {
		// String has escaped the finding's parts, so these line breaks are its own.
		for line := range strings.Lines(fmt.Sprintf("\n%s: %s\n", strings.ToUpper(string(f.Level)), f)) {
			fmt.Fprint(w, line)
		}
	}
}
