//go:build linux

package monitoring

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// query is one of the dashboard's or of the rules.
type query struct {
	where  string // for messages
	expr   string // plain PromQL, with Grafana's variables expanded
	legend string // Grafana's, with {{labels}}
}

// variables expands Grafana's variables as if each were set to All.
var variables = strings.NewReplacer(
	"$cluster", ".*", "$namespace", ".*", "$job", ".*", "$instance", ".*",
	"$__rate_interval", "10s", "$__interval", "1s", "$__range", "1m",
)

// ruleQueries are those of a rule file.
func ruleQueries(t testing.TB, file string) (qs []query) {
	t.Helper()
	for _, r := range readRules(t, file) {
		qs = append(qs, query{where: "rule " + r.Record + r.Alert, expr: r.Expr})
	}
	return qs
}

// ruleFile is a file of Prometheus' rules. TestRuleFiles has promtool check Netsy's.
type ruleFile struct{ Groups []ruleGroup }

type ruleGroup struct {
	Name     string
	Interval string `yaml:",omitempty"`
	Rules    []rule
}

type rule struct {
	Record      string `yaml:",omitempty"`
	Alert       string `yaml:",omitempty"`
	Expr        string
	For         string            `yaml:",omitempty"`
	Labels      map[string]string `yaml:",omitempty"`
	Annotations map[string]string `yaml:",omitempty"`
}

func readRules(t testing.TB, file string) (rs []rule) {
	t.Helper()
	b, err := os.ReadFile(file)
	must(t, err)
	var f ruleFile
	d := yaml.NewDecoder(bytes.NewReader(b))
	d.KnownFields(true) // tests write changed rules back, and must lose no field
	must(t, d.Decode(&f))
	for _, g := range f.Groups {
		rs = append(rs, g.Rules...)
	}
	return rs
}

// prometheusOwn are metrics that Prometheus makes itself.
var prometheusOwn = catalog{"ALERTS": {
	"alertname": nil, "alertstate": {"firing": true, "pending": true}, "severity": nil, "cluster": nil, "namespace": nil, "job": nil, "instance": nil,
}}

// problems returns the metrics, labels and label values in a query that don't exist.
func (c catalog) problems(q query) (ps []string) {
	say := func(format string, args ...any) { ps = append(ps, q.where+": "+fmt.Sprintf(format, args...)) }
	selectors, lists := namesIn(q.expr)
	for _, s := range selectors {
		labels := c[s.name.text]
		if labels == nil {
			say("there is no metric %q", s.name.text)
			continue
		}
		for _, m := range s.matchers {
			values, there := labels[m.label.text]
			if !there {
				say("%s has no label %s", s.name.text, m.label.text)
			}
			for _, v := range m.values() {
				if values != nil && !values[v] {
					say("%s has no %s=%q, but %s", s.name.text, m.label.text, v, strings.Join(slices.Sorted(maps.Keys(values)), ", "))
				}
			}
		}
		for _, l := range lists {
			for _, label := range l.labels {
				if _, there := labels[label.text]; !there && l.appliesTo(s) {
					say("%s has no label %s to group or match by", s.name.text, label.text)
				}
			}
		}
	}
	return ps
}

var placeholder = regexp.MustCompile(`\{\{\s*([a-zA-Z0-9_]+)\s*\}\}`)

// legendLabels are the labels that a legend shows.
func legendLabels(legend string) (names []string) {
	for _, m := range placeholder.FindAllStringSubmatch(legend, -1) {
		names = append(names, m[1])
	}
	return names
}

// page returns the metrics of the generated docs/reference/metrics.md, which covers events that a short run lacks. Label values
// come from the help text or the label's code.
func page(t testing.TB) catalog {
	t.Helper()
	b, err := os.ReadFile(root + "/docs/reference/metrics.md")
	must(t, err)
	row := regexp.MustCompile("(?m)^- `([a-z_]+)(?:\\{(.*)\\})?`( \\(histogram\\))?: (.*)$")
	out := catalog{}
	for _, m := range row.FindAllStringSubmatch(string(b), -1) {
		names := []string{m[1]}
		if m[3] != "" {
			names = []string{m[1] + "_bucket", m[1] + "_sum", m[1] + "_count"}
		}
		for _, name := range names {
			out[name] = map[string]map[string]bool{}
			for _, l := range regexp.MustCompile(`[a-z_]+`).FindAllString(m[2], -1) {
				out[name][l] = map[string]bool{}
				for _, word := range regexp.MustCompile(`[a-z]+(?:[_-][a-z]+)*`).FindAllString(m[4], -1) {
					out[name][l][word] = true
				}
			}
		}
	}
	if len(out) < 100 {
		t.Fatalf("docs/reference/metrics.md: only %d metrics understood", len(out))
	}
	return out
}
