package config

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Schema returns a JSON Schema (draft 2020-12) for the cluster file, for editors and external validators. It accepts
// every file that Parse accepts, once comments and trailing commas are removed. Parse also enforces rules that a schema
// can't express.
func Schema() ([]byte, error) {
	root := object("A Netsy cluster's file: the same for every process of the cluster.")
	for i := range fields {
		f := &fields[i]
		value := root.add(f)
		value["description"] = fmt.Sprintf("%s (%s; %s)", f.doc, f.kind, f.limits)
		if f.required {
			root.require(strings.Split(f.path, "."))
		} else {
			value["default"] = json.RawMessage(f.def)
		}
	}
	root["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	root["title"] = "Netsy cluster file"
	b, err := json.MarshalIndent(root, "", "  ")
	return append(b, '\n'), err
}

// node is the schema of an object.
type node map[string]any

func object(doc string) node {
	return node{"type": "object", "description": doc, "properties": map[string]any{}, "additionalProperties": false}
}

func (n node) properties() map[string]any { return n["properties"].(map[string]any) }

// add inserts a field into the root schema n, and returns the schema of its value.
func (n node) add(f *field) map[string]any {
	path := strings.Split(f.path, ".")
	for i, name := range path[:len(path)-1] {
		n = n.section(name, sections[strings.Join(path[:i+1], ".")])
	}
	value := maps.Clone(f.schema)
	n.properties()[path[len(path)-1]] = value
	return value
}

// section returns the named child object of n, creating it if necessary.
func (n node) section(name, doc string) node {
	s, ok := n.properties()[name].(node)
	if !ok {
		s = object(doc)
		n.properties()[name] = s
	}
	return s
}

// require marks every element of path as required, because a section with a required field is itself required.
func (n node) require(path []string) {
	if list, _ := n["required"].([]string); !slices.Contains(list, path[0]) {
		n["required"] = append(list, path[0])
	}
	if len(path) > 1 {
		n.section(path[0], sections[path[0]]).require(path[1:])
	}
}
