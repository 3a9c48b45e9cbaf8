// Package suggest finds what was probably meant by a name that doesn't exist.
package suggest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"github.com/xrash/smetrics"
)

// Hint returns ` - did you mean "x"?` for the candidate that got was probably meant
// to be, or nothing.
func Hint(got string, candidates []string) string {
	got = strings.ToLower(strings.ReplaceAll(got, "-", "_"))
	best, distance := "", len(got)/3+2 // a third of it may be wrong
	for _, c := range candidates {
		name := c[strings.LastIndexByte(c, '.')+1:]
		plain := strings.ReplaceAll(name, "-", "_")
		d := smetrics.WagnerFischer(got, plain, 1, 1, 1)
		if len(got) > 2 && strings.HasPrefix(plain, got+"_") {
			d = 1 // the beginning of a name is nearly the name
		}
		if d < distance {
			best, distance = c, d
		}
	}
	if best == "" {
		return ""
	}
	return fmt.Sprintf(" - did you mean %q?", best)
}

// Flag returns the hint for err, if that is the flag package's complaint of an unknown flag.
func Flag(err error, flags []cli.Flag) string {
	name, unknown := strings.CutPrefix(err.Error(), "flag provided but not defined: -")
	if !unknown {
		return ""
	}
	var names []string
	for _, f := range flags {
		for _, n := range f.Names() {
			if value, glued := strings.CutPrefix(name, n); glued && len(n) == 1 && slices.Contains([]string{"json", "yaml", "table"}, value) {
				return fmt.Sprintf(" - did you mean \"-%s %s\"?", n, value)
			}
			if len(n) > 1 {
				names = append(names, "--"+n)
			}
		}
	}
	return Hint("--"+strings.TrimPrefix(name, "-"), names)
}
