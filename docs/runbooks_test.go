package docs

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Readers paste commands into production, often in a hurry. So only the quick start, whose cluster is disposable, may
// contain commands that kill, delete or skip a confirmation. Tests put such commands in their hidden steps; see
// test/guides/guide.
var destructive = regexp.MustCompile(`\b(p?kill|killall) +-|systemctl +kill|\brm +-|\b(shred|mkfs|wipefs|truncate|dd)\b +\S|` +
	`\b(s3|storage) +(rm|rb|mv)\b|\bmv +/srv/|--delete\b|accept-data-loss.*--yes|--yes.*accept-data-loss|etcdctl\b.* del `)

// Runbooks also must not write to the reader's data, or overwrite a file as a demonstration.
var (
	runbooks = []string{"troubleshooting.md", "restore.md", "lost-disks.md", "lost-bucket.md", "something-is-lost.md", "tls.md", "health.md", "disk-space.md", "compactor.md", "replace-machine.md", "failure-scenarios.md"}
	meddling = regexp.MustCompile(`\b(p?kill|killall|rm)\b|etcdctl\b.* (put|txn) |> */etc/|\bcp +\S*client\S*\.key +\S*node`)
)

// A guide contains only commands that a person would type. Functions and polling loops belong in its test's hidden
// steps.
var scripted = regexp.MustCompile(`^\w+\(\) *[{(]|\b(until|while) .*; *do\b|\bsleep \d|\|\| *(true|echo)\b|--retry\b`)

func TestPagesAreSafeToPaste(t *testing.T) {
	checked := 0
	walk(t, os.DirFS("."), func(file, text string) {
		if path.Ext(file) != ".md" {
			return
		}
		runbook, inCommands := slices.Contains(runbooks, path.Base(file)), false
		section := ""
		for i, line := range strings.Split(text, "\n") {
			if title, ok := strings.CutPrefix(line, "## "); ok {
				section = title
			}
			if line = strings.TrimSpace(line); fenceOf(line) != "" {
				inCommands = !inCommands && (strings.HasPrefix(line, "```sh") || strings.HasPrefix(line, "```console"))
				continue
			}
			if !inCommands {
				continue
			}
			checked++
			if path.Dir(file) == "guides" && scripted.MatchString(line) {
				t.Errorf("%s:%d is a part of a script, not a command to type: %s", file, i+1, line)
			}
			if file == "guides/one-command.md" && section == "Try it locally" {
				continue
			}
			if destructive.MatchString(line) || runbook && meddling.MatchString(line) {
				t.Errorf("%s:%d is not safe to paste: %s", file, i+1, line)
			}
		}
	})
	if checked < 200 {
		t.Errorf("only %d lines of commands: is everything looked at?", checked)
	}
}
