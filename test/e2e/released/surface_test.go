//go:build linux

package released

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

var update = flag.Bool("update", false, "add what is there today to testdata/surface.txt: it is released")

// removed matches the released names that are gone on purpose. The changelog's "Before you upgrade" has a step for each.
var removed = regexp.MustCompile(strings.Join([]string{
	`^netsyctl (nodes|members|quota|verify|log|snapshot|datafile|keys)( |$)`,
	`^netsyctl .* --(to-revision|to-time|to-pin|to|into-bucket|into-dir|into-file|key-prefix)$`,
	`^netsyctl (backup|bucket .*|diff|du|export keys|get|history|pin list|restore) --dir$`,
	`^netsyctl (config save|data-dir downgrade)( |$)`,
}, "|"))

// TestSurface checks that every name that users of a release rely on still exists, except the removed ones.
func TestSurface(t *testing.T) {
	t.Parallel()
	const file = "testdata/surface.txt"
	b, err := os.ReadFile(file)
	must(t, err)
	released, today := strings.Split(strings.TrimSpace(string(b)), "\n"), surface(t)
	for _, name := range released {
		switch isRemoved := removed.MatchString(name); {
		case !today[name] && !isRemoved:
			t.Errorf("released, and gone: %s", name)
		case today[name] && isRemoved:
			t.Errorf("listed as removed, and still there: %s", name)
		}
	}
	if *update {
		for name := range today {
			released = append(released, name)
		}
		slices.Sort(released)
		must(t, os.WriteFile(file, []byte(strings.Join(slices.Compact(released), "\n")+"\n"), 0o644))
	}
}

type names map[string]bool

func surface(t *testing.T) names {
	n := names{}
	for _, program := range []string{"netsy-node", "netsy-elector", "netsy-compactor"} {
		p := proc.Start(t, proc.Config{Name: program, Binary: program, Args: []string{"--help"}, LogFile: t.TempDir() + "/help"})
		if code := p.Exit(time.Minute); code != 0 {
			t.Errorf("%s --help: exit status %d", program, code)
		}
		n.addHelp(program, p.Out.String())
	}
	n.addCommands(t, "netsyctl", ctl.App().Commands)
	n.addClusterFile(t)
	// Tests in pkg/server and pkg/base/logevent ensure that these pages are complete.
	n.addLists(t, "metric", "../../../docs/reference/metrics.md")
	n.addLists(t, "event", "../../../docs/reference/events.md")
	n.addAnswers(t, open(t, seventh, true, cluster.CertificatesLast(time.Hour))) // so that the status has a finding
	return n
}

var (
	flagsInHelp = regexp.MustCompile(`(?m)^ +(--[a-z0-9-]+)(?:, (-[a-z])| [A-Z]+, (--[a-z-]+))?`)
	varsInHelp  = regexp.MustCompile(`\$NETSY_[A-Z_]+`)
)

func (n names) addHelp(command, help string) {
	n[command] = true
	for _, m := range flagsInHelp.FindAllStringSubmatch(help, -1) {
		n[command+" "+m[1]] = true
		if alias := m[2] + m[3]; alias != "" {
			n[command+" "+alias] = true
		}
	}
	for _, v := range varsInHelp.FindAllString(help, -1) {
		n[command+" "+v] = true
	}
}

func (n names) addCommands(t *testing.T, path string, commands []*cli.Command) {
	n.addHelp(path, string(run(t, path+" --help")))
	for _, c := range commands {
		n.addCommands(t, path+" "+c.Name, c.Subcommands)
	}
}

// run runs a netsyctl command and returns its output.
func run(t *testing.T, command string) []byte {
	t.Helper()
	var out bytes.Buffer
	app := ctl.App()
	app.Writer, app.ErrWriter = &out, &bytes.Buffer{}
	if err := app.RunContext(t.Context(), strings.Fields(command)); err != nil {
		t.Errorf("%s: %v", command, err)
	}
	return out.Bytes()
}

func (n names) addClusterFile(t *testing.T) {
	b, err := config.Schema()
	must(t, err)
	type schema struct {
		Properties map[string]schema
		Enum       []any
	}
	var root schema
	must(t, json.Unmarshal(b, &root))
	var walk func(path string, s schema)
	walk = func(path string, s schema) {
		for name, p := range s.Properties {
			n["cluster file "+path+name] = true
			for _, v := range p.Enum {
				n[fmt.Sprintf("cluster file %s%s = %v", path, name, v)] = true
			}
			walk(path+name+".", p)
		}
	}
	walk("", root)
}

var listItem = regexp.MustCompile("(?m)^- `([a-z_]+)(?:\\{([a-z_,]+)\\})?`( \\(histogram\\))?:")

// routineEvents matches a list of events that docs/reference/events.md only names.
var routineEvents = regexp.MustCompile("(?m)^- Info: `(.*)`\\.$")

// addLists adds the names in a page's lists: events, and metrics with type and labels.
func (n names) addLists(t *testing.T, kind, page string) {
	b, err := os.ReadFile(page)
	must(t, err)
	for _, m := range routineEvents.FindAllStringSubmatch(string(b), -1) {
		for name := range strings.SplitSeq(m[1], "`, `") {
			n[kind+" "+name] = true
		}
	}
	for _, m := range listItem.FindAllStringSubmatch(string(b), -1) {
		name := kind + " " + m[1]
		switch {
		case kind != "metric":
			n[name] = true
		case m[3] != "":
			n[name+" histogram"] = true
		case strings.HasSuffix(m[1], "_total"):
			n[name+" counter"] = true
		default:
			n[name+" gauge"] = true
		}
		for label := range strings.SplitSeq(m[2], ",") {
			if label != "" {
				n[name+"{"+label+"}"] = true
			}
		}
	}
}

// addAnswers adds a node's HTTP routes, and the fields of machine-readable output.
func (n names) addAnswers(t *testing.T, c *stored) {
	c.Await("the status page has what it gathers in the background", func(context.Context) error {
		const document = "GET /status.json"
		page := c.node.Page("/status.json")
		n.addFields(t, document, []byte(page))
		if !n[document+": status_page.usage.rest.keys float64"] || !n[document+": reach.oldest.revision float64"] {
			return fmt.Errorf("it has only %s", page)
		}
		return nil
	})
	for _, route := range []string{"/", "/healthz", "/readyz", "/keepz", "/metrics", "/status", "/status.json"} {
		status, body, err := proc.Page(t.Context(), c.node.HealthAddr, route)
		if err != nil || status != 200 {
			continue
		}
		n["route "+route] = true
		if json.Valid(body) {
			n.addFields(t, "GET "+route, body)
		}
	}
	admin := c.AdminCerts
	asking := fmt.Sprintf(" --tls-ca %s --tls-cert %s --tls-key %s", admin.CA, admin.Cert, admin.Key)
	for _, command := range [][2]string{
		{"cluster members"}, {"cluster nodes", asking}, {"cluster show"}, {"status", asking},
		{"bucket log"}, {"bucket verify"}, {"bucket snapshot list"},
	} {
		name := "netsyctl " + command[0] + " -o json"
		n.addFields(t, name, run(t, name+" --config "+c.ConfigFile()+command[1]))
	}
}

// addFields adds the fields of a JSON document that have a value.
func (n names) addFields(t *testing.T, document string, body []byte) {
	var root any
	must(t, json.Unmarshal(body, &root))
	var walk func(path string, v any)
	walk = func(path string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for name, x := range v {
				walk(path+"."+name, x)
			}
		case []any:
			for _, x := range v {
				walk(path+"[]", x)
			}
		case nil:
		default:
			n[fmt.Sprintf("%s: %s %T", document, strings.TrimPrefix(path, "."), v)] = true
		}
	}
	walk("", root)
}
