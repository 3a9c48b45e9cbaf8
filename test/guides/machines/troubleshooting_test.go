package machines

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/tools"
)

const root = "../../../"

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// allPages returns the paths of the manual's pages.
func allPages(t *testing.T) []string {
	t.Helper()
	names, err := fs.Glob(os.DirFS(pages), "*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// TestEveryAlertHasASection checks that every runbook link resolves, and that no section describes a removed alert.
func TestEveryAlertHasASection(t *testing.T) {
	page := read(t, pages+"reference/alerts.md")
	alerts := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^ *- alert: (\w+)$`).FindAllStringSubmatch(read(t, root+"deploy/monitoring/alerts.yaml"), -1) {
		alerts[m[1]] = true
		if !strings.Contains(page, "\n### "+m[1]+"\n") {
			t.Errorf("%s has no section", m[1])
		}
	}
	if len(alerts) == 0 {
		t.Fatal("no alerts found")
	}
	for _, m := range regexp.MustCompile(`(?m)^### (.+)$`).FindAllStringSubmatch(page, -1) {
		if !alerts[m[1]] {
			t.Errorf("a section for %s, which is no alert", m[1])
		}
	}
}

// quoted matches a message quoted in the first column of a table.
var quoted = regexp.MustCompile("(?m)^\\| `([^`]+)`[^|]*\\|")

// TestQuotedErrorsExist checks that the messages quoted in the guides exist in the source.
func TestQuotedErrorsExist(t *testing.T) {
	var source bytes.Buffer
	for _, dir := range []string{"pkg", "cmd"} {
		err := filepath.WalkDir(root+dir, func(path string, e fs.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
				source.WriteString(read(t, path))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	// etcd's texts are constants of its API's module; x509's are Go's own.
	for _, path := range []string{"go.etcd.io/etcd/api/v3/v3rpc/rpctypes", "crypto/x509", "context"} {
		cmd := exec.CommandContext(t.Context(), "go", "list", "-f", "{{.Dir}}", path)
		cmd.Dir = root
		dir, err := cmd.Output()
		if err != nil {
			t.Fatalf("go list %s: %v", path, err)
		}
		files, err := filepath.Glob(strings.TrimSpace(string(dir)) + "/*.go")
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			source.WriteString(read(t, f))
		}
	}
	text := source.String()
	runbooks := read(t, pages+"recover/triage.md") + read(t, pages+"reference/alerts.md") + read(t, pages+"secure/own-ca.md")
	found := 0
	for _, m := range quoted.FindAllStringSubmatch(runbooks, -1) {
		found++
		if !strings.Contains(text, m[1]) {
			t.Errorf("nothing says %q", m[1])
		}
	}
	if found < 25 {
		t.Errorf("only %d texts found", found)
	}
	docs := read(t, root+"docs/reference/configuration.md")
	for _, m := range regexp.MustCompile("`([a-z]+_[a-z_]+)`").FindAllStringSubmatch(runbooks, -1) {
		if word := m[1]; !strings.Contains(docs, "."+word+"`") && !strings.HasPrefix(word, "netsy_") && !strings.Contains(text, `"`+word+`"`) {
			t.Errorf("no event, code or setting is called %q", word)
		}
	}
}

// TestMetricsExist checks that the metrics named in the guides exist.
func TestMetricsExist(t *testing.T) {
	metrics := read(t, root+"docs/reference/metrics.md")
	for _, page := range allPages(t) {
		if page == "reference/metrics.md" {
			continue // pkg/server checks the list itself
		}
		for _, name := range regexp.MustCompile(`\bnetsy_[a-z_]+`).FindAllString(read(t, pages+page), -1) {
			name = strings.TrimSuffix(strings.TrimSuffix(strings.TrimSuffix(name, "_sum"), "_count"), "_bucket")
			if !strings.Contains(metrics, "`"+name+"`") && !strings.Contains(metrics, "`"+name+"{") {
				t.Errorf("%s: no metric is called %s", page, name)
			}
		}
	}
}

// TestCommandsExist checks that every netsyctl command and flag in the guides exists, including those in prose.
func TestCommandsExist(t *testing.T) {
	bin := tools.Path(t, "netsyctl")
	helps := map[string]string{}
	help := func(words []string) string {
		key := strings.Join(words, " ")
		if _, ok := helps[key]; !ok {
			out, err := exec.CommandContext(t.Context(), bin, append(words, "--help")...).CombinedOutput()
			if err != nil {
				t.Errorf("netsyctl %s --help: %v", key, err)
			}
			helps[key] = string(out)
		}
		return helps[key]
	}
	command := regexp.MustCompile("netsyctl ([a-z]+(?: [a-z]+)*)((?: +[^`|;&\n]+)?)")
	found := 0
	for _, page := range allPages(t) {
		for _, code := range regexp.MustCompile("(?s)```sh[^\n]*\n.*?```|`[^`\n]+`").FindAllString(read(t, pages+page), -1) {
			for _, m := range command.FindAllStringSubmatch(code, -1) {
				var words []string
				for w := range strings.FieldsSeq(m[1]) {
					if !strings.Contains(help(words), "\n     "+w) && !strings.Contains(help(words), "\n   "+w) && !strings.Contains(help(words), " "+w+",") {
						if strings.Contains(help(words), "COMMANDS:") {
							t.Errorf("%s: %q: no such command", page, m[0])
						}
						break // an argument
					}
					words = append(words, w)
				}
				if len(words) == 0 {
					t.Errorf("%s: %q: no such command", page, m[0])
					continue
				}
				found++
				for _, flag := range regexp.MustCompile(`--[a-z-]+|-o\b`).FindAllString(m[2], -1) {
					if !strings.Contains(help(words), flag) {
						t.Errorf("%s: netsyctl %s has no flag %s", page, strings.Join(words, " "), flag)
					}
				}
			}
		}
	}
	if found < 20 {
		t.Errorf("only %d commands found", found)
	}
}
