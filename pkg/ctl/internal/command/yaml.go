package command

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/netsy-io/netsy/pkg/base/text"
)

// WriteYAML writes v's JSON encoding as YAML, preserving field order and numeric precision.
func WriteYAML(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	c := yamlConverter{in: json.NewDecoder(bytes.NewReader(b)), out: bufio.NewWriter(text.Raw(w))}
	c.in.UseNumber()
	if err := errors.Join(c.document(), c.out.Flush()); err != nil {
		return fmt.Errorf("writing YAML: %w", err)
	}
	return nil
}

// yamlConverter gives the library one item of a long list at a time, because it needs a hundred times an item's size.
// Such a list is the document itself, or one of its fields.
type yamlConverter struct {
	in  *json.Decoder
	out *bufio.Writer
}

func (c yamlConverter) document() error {
	first, err := c.in.Token()
	if err != nil {
		return err
	}
	if first != json.Delim('{') || !c.in.More() {
		return c.value(first, "", func(n *yaml.Node) *yaml.Node { return n })
	}
	for c.in.More() {
		name, err := c.next()
		if err != nil {
			return err
		}
		field := func(n *yaml.Node) *yaml.Node {
			return &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{name, n}}
		}
		if first, err = c.in.Token(); err != nil {
			return err
		}
		if err := c.value(first, "  ", field); err != nil {
			return err
		}
	}
	return nil
}

// value writes the value that begins with the given token. place puts it into its document, where the items of a list
// have the given indent.
func (c yamlConverter) value(first json.Token, indent string, place func(*yaml.Node) *yaml.Node) error {
	if first != json.Delim('[') || !c.in.More() {
		n, err := c.node(first)
		if err != nil {
			return err
		}
		return c.write("", place(n))
	}
	for i := 0; c.in.More(); i++ {
		item, err := c.next()
		if err != nil {
			return err
		}
		if list := (&yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{item}}); i == 0 {
			err = c.write("", place(list))
		} else {
			err = c.write(indent, list)
		}
		if err != nil {
			return err
		}
	}
	_, err := c.in.Token() // closing delimiter
	return err
}

func (c yamlConverter) write(indent string, n *yaml.Node) error {
	var text strings.Builder
	e := yaml.NewEncoder(&text)
	e.SetIndent(2)
	if err := errors.Join(e.Encode(n), e.Close()); err != nil {
		return err
	}
	for line := range strings.Lines(text.String()) {
		if _, err := c.out.WriteString(indent + line); err != nil {
			return err
		}
	}
	return nil
}

// next converts the next JSON value.
func (c yamlConverter) next() (*yaml.Node, error) {
	first, err := c.in.Token()
	if err != nil {
		return nil, err
	}
	return c.node(first)
}

// node converts the JSON value that begins with the given token.
func (c yamlConverter) node(first json.Token) (*yaml.Node, error) {
	switch t := first.(type) {
	case json.Delim:
		n := &yaml.Node{Kind: yaml.MappingNode}
		if t == '[' {
			n.Kind = yaml.SequenceNode
		}
		for c.in.More() {
			x, err := c.next() // in an object, keys and values alternate
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, x)
		}
		_, err := c.in.Token() // closing delimiter
		return n, err
	case string:
		return yamlString(t), nil
	case nil:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: "null"}, nil
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(first)}, nil // a number or a boolean
}

// notAStringInYAML11 matches the booleans, the numbers in base 60 and the merge key of YAML 1.1, which many readers still use.
var notAStringInYAML11 = regexp.MustCompile(`^([yYnN]|yes|Yes|YES|no|No|NO|on|On|ON|off|Off|OFF|<<|[-+]?[0-9][0-9_]*(:[0-5]?[0-9])+(\.[0-9_]*)?)$`)

// yamlString escapes strings with unprintable characters. The library adds the other quotes that YAML 1.2 needs.
func yamlString(s string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s}
	if strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) || notAStringInYAML11.MatchString(s) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}
