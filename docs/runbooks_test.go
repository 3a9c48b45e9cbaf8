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

// Runbooks also must not write to the reader's data, or overwrite a file as a demonstration. These are
// pages and folders.
var (
	runbooks = []string{"recover", "internals", "reference/alerts.md", "secure/own-ca.md", "operate/machines.md", "operate/monitoring.md", "operate/settings.md"}
	meddling = regexp.MustCompile(`\b(p?kill|killall|rm)\b|etcdctl\b.* (put|txn) |> */etc/|\bcp +\S*client\S*\.key +\S*node`)
)

// A guide contains only commands that a person would type. Functions and polling loops belong in its test's hidden
// steps.
var scripted = regexp.MustCompile(`^\w+\(\) *[{(]|\b(until|while) .*; *do\b|\bsleep \d|\|\| *(true|echo)\b|--retry\b`)

// pause is the one wait that a person must keep too, on the way back to etcd.
const pause = "sleep 5    # the previous node must deregister"

func TestPagesAreSafeToPaste(t *testing.T) {
	checked := 0
	walk(t, os.DirFS("."), func(file, text string) {
		if path.Ext(file) != ".md" {
			return
		}
		runbook, inCommands := slices.Contains(runbooks, file) || slices.Contains(runbooks, path.Dir(file)), false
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
			if scripted.MatchString(line) && line != pause {
				t.Errorf("%s:%d is a part of a script, not a command to type: %s", file, i+1, line)
			}
			if file == "start/quick-start.md" && section == "Try it locally" {
				continue
			}
			installs := file == "secure/own-ca.md" && section == "Install"
			if destructive.MatchString(line) || runbook && !installs && meddling.MatchString(line) {
				t.Errorf("%s:%d is not safe to paste: %s", file, i+1, line)
			}
		}
	})
	if checked < 200 {
		t.Errorf("only %d lines of commands: is everything looked at?", checked)
	}
}
