package command

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
)

// Result is what a command prints: its table for people, or its JSON encoding for scripts.
type Result interface {
	// Table writes lines whose tab-separated cells will be aligned.
	Table(w io.Writer)
}

// WithTable makes a Result of a value that has no Table method, or needs another one.
func WithTable(document any, table func(io.Writer)) Result { return withTable{document, table} }

type withTable struct {
	document any
	table    func(io.Writer)
}

func (r withTable) Table(w io.Writer)            { r.table(w) }
func (r withTable) MarshalJSON() ([]byte, error) { return json.Marshal(r.document) }

// DryRun is the "result" field of a command that ran with --dry-run.
const DryRun = "dry run: nothing was written"

// IsTable reports whether the output is for people. JSON and YAML output must be a single document
// with no other text.
func (c *Call) IsTable() bool { return c.String("output") == formatTable }

// Print writes r in the format of --output. The runner prints a command's result, so this is for
// what precedes it, such as a plan that is to be confirmed.
func (c *Call) Print(r Result) error { return c.Fprint(c.Stdout, r) }

// Fprint is like Print, but writes to w.
func (c *Call) Fprint(w io.Writer, r Result) error {
	switch c.String("output") {
	case FormatJSON:
		return WriteJSON(w, r)
	case FormatYAML:
		return WriteYAML(w, r)
	}
	return table.Write(w, r.Table)
}

// WarnLast has warnings follow a table on stderr. JSON and YAML output has a field for them.
func (c *Call) WarnLast(warnings []string) {
	if c.IsTable() {
		c.warnings = append(c.warnings, warnings...)
	}
}

func (c *Call) printWarnings() {
	for _, warning := range c.warnings {
		fmt.Fprintln(c.Stderr, "warning:", warning)
	}
}
