package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/text"
)

// Reference returns docs/reference/configuration.md.
func Reference() string {
	var b strings.Builder
	b.WriteString(code(referenceHead))
	writeFields(&b, "")
	for _, name := range namesIn("") {
		if about := sections[name]; about != "" {
			fmt.Fprintf(&b, "\n### `%s`\n\n%s\n\n", name, about)
			writeFields(&b, name+".")
		}
	}
	b.WriteString(code(settingsHead))
	writeSettings(&b)
	b.WriteString(code(settingsTail))
	return b.String()
}

// code turns each ´ into a backquote, which a raw string can't hold.
func code(text string) string { return strings.ReplaceAll(text, "´", "`") }

const referenceHead = `# Configuration

<!-- Written from the tables in pkg/config by its test: go test ./pkg/config -update -->

A node needs only ´--bucket´. This page lists the other settings, and [Change settings](../operate/settings.md) has the
steps. ´netsy-node --validate´ checks a node's settings, and ´netsy-node --check´ also tries its bucket and ports.

The tables show the defaults with ´--bucket´. Those with [a cluster file instead](../secure/own-ca.md) are in parentheses.

## The cluster's settings

Set these with ´netsyctl config set´, or in the cluster file that ´NETSY_CONFIG´ names. That file is JSON with comments,
as in [this sample](../cluster.example.jsonc). Durations are strings such as "500ms", "1h30m" or "30d".

`

const settingsHead = `
## Environment variables and flags

These belong to one process. Each variable is also a flag, which wins: ´NETSY_NODE_ID´ is ´--node-id´.
´netsyctl config explain NAME´ describes each. To go without a setting, leave it out, because an empty value is usually
refused.

`

const settingsTail = `
These are further flags of the programs. ´--help´ describes them.

| program | flag | variable |
|---|---|---|
| node | ´--with-elector´ | ´NETSY_WITH_ELECTOR´ |
| node | ´--with-compactor´ | ´NETSY_WITH_COMPACTOR´ |
| node, elector | ´--initial-cluster-state´ | ´NETSY_INITIAL_CLUSTER_STATE´ |
| compactor | ´--interval´ | ´NETSY_COMPACTOR_INTERVAL´ |
| compactor | ´--dir´ | ´NETSY_COMPACTOR_DIR´ |
| compactor | ´--backup-only´ | ´NETSY_BACKUP_ONLY´ |
| compactor | ´--backup-report´ | ´NETSY_BACKUP_REPORT´ |
| compactor | ´--follow-etcd´ | ´NETSY_FOLLOW_ETCD´ |
| compactor | ´--follow-interval´ | ´NETSY_FOLLOW_INTERVAL´ |
| compactor | ´--once´, ´--dry-run´ |  |
`

// defaultsWithBucket describes the defaults that --bucket changes.
var defaultsWithBucket = map[string]string{
	"cluster_id":               "the bucket's, or `\"" + DefaultClusterID + "\"`",
	"etcd_api":                 "`\"etcd\"`",
	"storage.provider":         "the URL's",
	"storage.bucket_name":      "the URL's",
	"storage.path_style":       "`true` with a non-Amazon endpoint",
	"NETSY_CONFIG":             "none",
	"NETSY_NODE_ID":            "the data directory's, or the host name",
	"NETSY_DATA_DIR":           "`/var/lib/netsy` if it is writable, else `~/.local/state/netsy`",
	"NETSY_ADVERTISE_CLIENT":   "this machine's address",
	"NETSY_ADVERTISE_PEER":     "this machine's address",
	"NETSY_ADVERTISE_ELECTION": "this machine's address",
	"NETSY_TLS_CA":             "none",
	"NETSY_TLS_CERT":           "none",
	"NETSY_TLS_KEY":            "none",
	"NETSY_LISTEN_CLIENT_URLS": "`http://127.0.0.1:2379`",
}

// withBucket puts a setting's default with --bucket before def, its default without.
func withBucket(name, def string) string {
	if other, ok := defaultsWithBucket[name]; ok {
		return other + " (" + def + ")"
	}
	return def
}

// writeFields writes a table of the fields whose paths begin with prefix. An empty prefix selects the top-level fields.
func writeFields(b *strings.Builder, prefix string) {
	b.WriteString("| setting | default | values | |\n|---|---|---|---|\n")
	for _, f := range fields {
		if !strings.HasPrefix(f.path, prefix) || (prefix == "" && sectionOf(f.path) != "") {
			continue
		}
		def := "required"
		if !f.required {
			def = "`" + f.def + "`"
		}
		fmt.Fprintf(b, "| `%s` | %s | %s | %s |\n", f.path, withBucket(f.path, def), f.limits, f.doc)
	}
}

func writeSettings(b *strings.Builder) {
	b.WriteString("| variable | default | used by |\n|---|---|---|\n")
	for i := range settings {
		s := &settings[i]
		def := s.defText
		switch {
		case s.required != 0 && s.required != s.programs:
			def = "required for " + namesOf(s.required)
		case s.required != 0:
			def = "required"
		case s.def != "":
			def = "`" + s.def + "`"
		}
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", s.env, withBucket(s.env, def), s.users())
	}
}

func (s *setting) users() string {
	if s.programs == allPrograms {
		return "all"
	}
	return namesOf(s.programs)
}

func namesOf(set Program) string {
	var names []string
	for _, p := range []Program{NodeProgram, ElectorProgram, CompactorProgram} {
		if set&p != 0 {
			names = append(names, strings.TrimPrefix(p.String(), "netsy-"))
		}
	}
	return strings.Join(names, ", ")
}

func (f *field) defaultText() string {
	if f.required {
		return "required"
	}
	return "default " + f.def
}

func sectionOf(path string) string {
	if section, _, ok := strings.CutLast(path, "."); ok {
		return section
	}
	return ""
}

// Explain returns the plain-text reference for a setting or section, identified by its path in the cluster file, its
// variable or its flag. An empty name selects everything. If the name is unknown, ok is false and page may suggest a
// similar one.
func Explain(name string) (page string, ok bool) {
	var b strings.Builder
	for i := range settings {
		if s := &settings[i]; name == "" || name == s.env || strings.TrimPrefix(name, "--") == s.flag {
			s.explain(&b)
		}
	}
	for i := range fields {
		if f := &fields[i]; name == "" || f.path == name || strings.HasPrefix(f.path, name+".") {
			fmt.Fprintf(&b, "%s\n    %s; %s; %s\n    %s\n\n", f.path, f.kind, f.limits, f.defaultText(), f.doc)
		}
	}
	if b.Len() > 0 {
		return b.String(), true
	}
	return strings.TrimPrefix(text.Hint(name[strings.LastIndexByte(name, '.')+1:], allNames()), " - "), false
}

func (s *setting) explain(b *strings.Builder) {
	def := "default " + s.def + s.defText
	if s.required != 0 {
		def = "required"
	}
	if s.required != 0 && s.required != s.programs {
		def += " (" + namesOf(s.programs&^s.required) + ": " + s.defText + ")"
	}
	fmt.Fprintf(b, "%s, --%s\n    %s; used by: %s\n    %s\n\n", s.env, s.flag, def, s.users(), s.doc)
}

func allNames() []string {
	var names []string
	for _, f := range fields {
		names = append(names, f.path)
	}
	names = append(names, slices.Sorted(maps.Keys(sections))...)
	for _, s := range settings {
		names = append(names, s.env, s.flag)
	}
	return names
}
