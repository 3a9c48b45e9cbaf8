package ctl

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode"

	"github.com/urfave/cli/v2"
	"go.yaml.in/yaml/v3"

	"github.com/netsy-io/netsy/internal/base/flags"
	"github.com/netsy-io/netsy/internal/base/text"
)

// Values of the --output flag.
const (
	formatTable = "table"
	formatJSON  = "json"
	formatYAML  = "yaml"
)

var outputFormats = []string{formatTable, formatJSON, formatYAML}

func outputFlag() cli.Flag {
	return flags.AnyCase(&cli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: formatTable, Usage: "table, json or yaml",
		Action: func(_ *cli.Context, v string) error {
			if !slices.Contains(outputFormats, v) {
				return wrongUse("--output must be one of %s (got %q)", strings.Join(outputFormats, ", "), v)
			}
			return nil
		}})
}

// isTableOutput reports whether the output format is a table. JSON and YAML output must be a single document with no
// other text.
func isTableOutput(c *cli.Context) bool { return c.String("output") == formatTable }

// show prints v as JSON or YAML, or calls table, depending on --output.
func show(c *cli.Context, v any, table func(w io.Writer)) error {
	switch c.String("output") {
	case formatJSON:
		return writeJSON(c.App.Writer, v)
	case formatYAML:
		return writeYAML(c.App.Writer, v)
	}
	w := tabwriter.NewWriter(c.App.Writer, 0, 0, 2, ' ', 0)
	table(w)
	return w.Flush()
}

// showChange prints the result of a command that changes the chosen cluster. It works like the function show, but table
// output begins with the bucket's name.
func showChange(c *cli.Context, v any, table func(w io.Writer)) error {
	return show(c, v, func(w io.Writer) {
		fmt.Fprintf(w, "In %s:\n", text.Printable(chosen(c).String()))
		table(w)
	})
}

func writeJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// writeYAML writes v's JSON encoding as YAML, preserving field order and numeric precision.
func writeYAML(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	doc, err := yamlOf(d)
	if err != nil {
		return fmt.Errorf("writing YAML: %w", err)
	}
	out := yaml.NewEncoder(w)
	out.SetIndent(2)
	if err := out.Encode(doc); err != nil {
		return fmt.Errorf("writing YAML: %w", err)
	}
	return out.Close()
}

// yamlOf converts the next JSON value to a YAML node.
func yamlOf(d *json.Decoder) (*yaml.Node, error) {
	t, err := d.Token()
	if err != nil {
		return nil, err
	}
	switch t := t.(type) {
	case json.Delim:
		n := &yaml.Node{Kind: yaml.MappingNode}
		if t == '[' {
			n.Kind = yaml.SequenceNode
		}
		for d.More() {
			x, err := yamlOf(d) // in an object, keys and values alternate
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, x)
		}
		_, err := d.Token() // closing delimiter
		return n, err
	case json.Number:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: t.String()}, nil
	case string:
		return yamlString(t)
	}
	n := &yaml.Node{}
	return n, n.Encode(t)
}

// yamlString escapes strings with unprintable characters. For other strings, the library decides whether quotes are
// needed.
func yamlString(s string) (*yaml.Node, error) {
	n := &yaml.Node{}
	if strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) {
		n.Kind, n.Tag, n.Style, n.Value = yaml.ScalarNode, "!!str", yaml.DoubleQuotedStyle, s
		return n, nil
	}
	return n, n.Encode(s)
}

// row writes one line of a table.
func row(w io.Writer, cells ...string) { fmt.Fprintln(w, strings.Join(cells, "\t")) }
