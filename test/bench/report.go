package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// table prints a Markdown table row by row, so that an interrupted run leaves all that it has measured.
type table struct{ out io.Writer }

func newTable(out io.Writer, title string, columns ...string) table {
	fmt.Fprintf(out, "\n%s:\n\n| %s |\n|%s\n", title, strings.Join(columns, " | "), strings.Repeat("---|", len(columns)))
	return table{out}
}

func (t table) row(cells ...any) {
	line := "|"
	for _, c := range cells {
		line += " " + strings.ReplaceAll(fmt.Sprint(c), "|", `\|`) + " |"
	}
	fmt.Fprintln(t.out, line)
}

// ratios divides the figures of each round, and returns the median with the lowest and the highest.
func ratios[T number](a, b []T) string {
	if len(a) == 0 || len(a) != len(b) {
		return "-"
	}
	var rs []float64
	for i := range a {
		rs = append(rs, float64(a[i])/float64(b[i]))
	}
	return fmt.Sprintf("%.2f (%.2f to %.2f)", median(rs), slices.Min(rs), slices.Max(rs))
}

// spreadOf returns the median of the rounds, with the lowest and the highest.
func spreadOf(rounds []time.Duration, text func(time.Duration) string) string {
	if len(rounds) == 0 {
		return "-"
	}
	return fmt.Sprintf("%s (%s to %s)", text(median(rounds)), text(slices.Min(rounds)), text(slices.Max(rounds)))
}

// grouped returns a whole number with commas between the thousands.
func grouped[T number](v T) string {
	s := fmt.Sprintf("%.0f", float64(v))
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// brief returns a number with one decimal place if it is below 10, and else with none.
func brief(v float64) string {
	if v < 10 {
		return fmt.Sprintf("%.1f", v)
	}
	return grouped(v)
}

func millis(d time.Duration) string { return brief(d.Seconds() * 1e3) }
func micros(d time.Duration) string { return brief(d.Seconds() * 1e6) }

func seconds(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%.2f s", d.Seconds())
	}
	return brief(d.Seconds()) + " s"
}

func percent(fraction float64) string { return fmt.Sprintf("%.0f %%", 100*fraction) }

func mib(n int64) string { return grouped(float64(n)/(1<<20)) + " MiB" }

func gb(n int64) string {
	if n < 1e9 {
		return brief(float64(n)/1e6) + " MB"
	}
	return fmt.Sprintf("%.1f GB", float64(n)/1e9)
}

func nodesText(n int) string {
	if n == 1 {
		return "One node"
	}
	return fmt.Sprintf("%d nodes", n)
}
