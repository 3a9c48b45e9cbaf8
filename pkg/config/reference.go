package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/text"
)

// Reference returns docs/configuration.md.
func Reference() string {
	var b strings.Builder
	b.WriteString(referenceHead)
	writeFields(&b, "")
	for _, name := range namesIn("") {
		if about := sections[name]; about != "" {
			fmt.Fprintf(&b, "\n### `%s`\n\n%s\n\n", name, about)
			writeFields(&b, name+".")
		}
	}
	b.WriteString(settingsHead)
	writeSettings(&b)
	b.WriteString(settingsTail)
	return b.String()
}

const referenceHead = `# Configuration

<!-- Written from the tables in pkg/config by its test: go test ./pkg/config -update -->

With [--bucket](guides/one-command.md) no other setting is required. A node's own settings are [flags or environment variables](#environment-variables-and-flags).
Those of the whole cluster are [recorded in its bucket](guides/settings.md). They come from ` + "`netsyctl config set`" + `, or from [a file](#the-cluster-file) that is the same on every machine, and needs only the fields that you change:

` + "```sh" + `
echo '{"compaction_retention": "1h", "quota_mb": 8192}' > cluster.jsonc
export NETSY_BUCKET=s3://my-bucket/prod NETSY_CONFIG=cluster.jsonc
netsy-node --validate                  # checks the settings
netsy-node --check                     # also tries the bucket, the ports and the other processes
netsyctl config explain replication    # shows a part of this page
` + "```" + `

The tables show the defaults with --bucket. Those [without it](guides/own-ca.md) are in parentheses.

## The cluster file

JSON with comments and trailing commas. Durations are strings such as "500ms", "1h30m" or "30d". ` + "`netsyctl config sample`" + ` prints [a file with every default](cluster.example.jsonc).

`

const settingsHead = `
## Environment variables and flags

Each variable is also a flag, which wins: ` + "`NETSY_NODE_ID` is `--node-id`" + `. An empty flag is refused, unless its help says what that means. So is an empty variable that names a bucket, a key, a file or a directory, or that restricts clients. Other empty variables count as unset. An unknown ` + "`NETSY_`" + ` variable is refused if its name is very close to a setting that is not set, because it is then probably a typo. Any other unknown variable only causes a warning.
Spaces, quotes and a carriage return around a value are ignored. Levels, formats and other choices may be written in any case, true and false also as yes and no, or on and off. Numbers are decimal, even with leading zeros.

Each program's ` + "`--help`" + ` describes its variables, as does ` + "`netsyctl config explain NAME`" + `.

`

const settingsTail = `
` + "`--with-elector` (`NETSY_WITH_ELECTOR`) and `--with-compactor` (`NETSY_WITH_COMPACTOR`)" + ` run those roles inside a node. Both are on with --bucket.
` + "`--initial-cluster-state` (`NETSY_INITIAL_CLUSTER_STATE`)" + ` says what a node or an elector does in [an empty bucket](guides/one-command.md#an-empty-prefix). ` + "`netsy-compactor`" + ` also
has ` + "`--interval` (`NETSY_COMPACTOR_INTERVAL`), `--dir` (`NETSY_COMPACTOR_DIR`), `--backup-only` (`NETSY_BACKUP_ONLY`), `--backup-report` (`NETSY_BACKUP_REPORT`), [`--follow-etcd`](guides/follow-etcd.md) (`NETSY_FOLLOW_ETCD`), `--follow-interval` (`NETSY_FOLLOW_INTERVAL`), `--once` and `--dry-run`" + `: see [the compactor](compactor.md#the-compactor).
`

// defaultsWithBucket describes the defaults that --bucket changes.
var defaultsWithBucket = map[string]string{
	"cluster_id":               "the bucket's, or `\"" + DefaultClusterID + "\"`",
	"etcd_api":                 "`\"etcd\"`",
	"storage.provider":         "the URL's",
	"storage.bucket_name":      "the URL's",
	"storage.path_style":       "`true` with a non-Amazon endpoint",
	"NETSY_CONFIG":             "none",
	"NETSY_NODE_ID":            "[automatic](guides/one-command.md#defaults)",
	"NETSY_DATA_DIR":           "[automatic](guides/one-command.md#defaults)",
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
