package daemon

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// helpGroups are the sections of --help. A flag belongs to the first pattern that matches its name.
var helpGroups = []struct{ title, patterns string }{
	{"COMMON FLAGS", "bucket data-dir listen-client-urls node-id check"},
	{"SPLIT ROLES", "with-*"},
	{"CLUSTER AND STORAGE", "config credentials-dir encryption-key allow-unencrypted backup-bucket accept-*"},
	{"MONITORING", "bind-health status-page listen-metrics-urls log-* warning-* enable-pprof"},
	{"CLIENT LISTENERS", "*-urls enable-grpc-gateway cors host-whitelist"},
	{"TLS ON CLIENT LISTENERS", "*-file auto-tls client-cert-* cipher-suites tls-*-version"},
	{"THE CLUSTER'S OWN PORTS", "*-peer *-election *-client"},
	{"YOUR OWN CA", "tls-*"},
	{"FOLLOWING AN ETCD", "follow-* cacert cert key user"},
	{"RESOURCES", "*-mb sleep-after"},
	{"OTHER FLAGS", "*"},
}

// helpWidth is the length at which the description of a flag is wrapped.
const helpWidth = 100

// help returns the text of --help. The description follows the common flags, so that those fit on the first screen.
func (p Program) help(flags []cli.Flag) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s - %s\n\n", p.Settings, p.Usage)
	fmt.Fprintln(&b, cmp.Or(p.Synopsis, fmt.Sprintf("USAGE:\n   %s --bucket URL [flags]", p.Settings)))
	rest := slices.Concat(flags, []cli.Flag{cli.HelpFlag, cli.VersionFlag})
	for i, group := range helpGroups {
		var section strings.Builder
		for pattern := range strings.FieldsSeq(group.patterns) {
			var unmatched []cli.Flag
			for _, f := range rest {
				if ok, _ := path.Match(pattern, f.Names()[0]); ok {
					section.WriteString(flagHelp(f.(cli.DocGenerationFlag)))
				} else {
					unmatched = append(unmatched, f)
				}
			}
			rest = unmatched
		}
		if section.Len() > 0 {
			fmt.Fprintf(&b, "\n%s:\n%s", group.title, &section)
		}
		if i == 0 {
			fmt.Fprintf(&b, "\n%s\n", p.Description)
		}
	}
	return b.String()
}

func flagHelp(f cli.DocGenerationFlag) string {
	value := ""
	if f.TakesValue() {
		value = " value"
	}
	text := "   --" + strings.Join(f.Names(), value+", -") + value
	isAction := !f.TakesValue() && len(f.GetEnvVars()) == 0 // such as --check
	if def := f.GetDefaultText(); def != "" && !isAction {
		text += " (default: " + def + ")"
	}
	for _, name := range f.GetEnvVars() {
		text += " [$" + name + "]"
	}
	const indent = "      "
	line := indent
	for word := range strings.FieldsSeq(f.GetUsage()) {
		if len(line)+len(word) >= helpWidth {
			text, line = text+"\n"+line, indent
		}
		line += " " + word
	}
	return text + "\n" + line + "\n"
}
