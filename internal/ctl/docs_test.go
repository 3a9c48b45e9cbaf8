package ctl

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/internal/ctl/command"
)

// docsMark separates the hand-written part of docs/netsyctl.md from the part generated from the help texts.
const docsMark = "<!-- Written from the commands' help: go test ./internal/ctl -run TestDocsAreCurrent -update -->\n"

// index generates the part of docs/netsyctl.md after docsMark. Each command has an anchor.
func index(commands []*command.Spec) string {
	var b strings.Builder
	var list func(parents []string, c *command.Spec)
	list = func(parents []string, c *command.Spec) {
		path := append(parents, c.Name)
		fmt.Fprintf(&b, "| <a id=\"netsyctl-%s\"></a>`%s` | %s |\n", strings.Join(path, "-"), strings.Join(path, " "), c.Usage)
		for _, sub := range c.Subcommands {
			list(path, sub)
		}
	}
	heading := ""
	for _, c := range commands {
		if c.Category == command.OlderSpellings {
			continue
		}
		if c.Category != heading {
			heading = c.Category
			fmt.Fprintf(&b, "\n| %s | |\n|---|---|\n", heading)
		}
		list(nil, c)
	}
	return b.String()
}

func TestDocsAreCurrent(t *testing.T) {
	const path = "../../docs/netsyctl.md"
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	head, _, ok := strings.Cut(string(got), docsMark)
	if !ok {
		t.Fatalf("%s has no place for the commands", path)
	}
	want := head + docsMark + index(commandTree())
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(got) != want {
		t.Errorf("%s is not what the commands' help says: run go test ./internal/ctl -run TestDocsAreCurrent -update", path)
	}
}
