package ctl_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/ctl"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
)

// docsMark separates the hand-written part of docs/reference/netsyctl.md from the part generated from the help texts.
const docsMark = "<!-- Written from the commands' help: go test ./pkg/ctl -run TestDocsAreCurrent -update -->\n"

// index generates the part of docs/reference/netsyctl.md after docsMark. Each command has an anchor.
func index(commands []*command.Spec) string {
	var b strings.Builder
	heading := ""
	for _, c := range commands {
		if c.Category != heading {
			heading = c.Category
			fmt.Fprintf(&b, "\n| %s | | subcommands |\n|---|---|---|\n", heading)
		}
		names := namesOf(nil, c)
		fmt.Fprintf(&b, "| %s | %s | %s |\n", names[0], c.Usage, strings.Join(names[1:], ", "))
	}
	return b.String()
}

// namesOf returns the names of c and of all commands below it. Subcommands omit the name of their row's command.
func namesOf(parents []string, c *command.Spec) []string {
	path := append(parents, c.Name)
	name := c.Name
	if len(parents) > 0 {
		name = strings.Join(path[1:], " ")
	}
	names := []string{"`" + name + "`"}
	for _, sub := range c.Subcommands {
		names = append(names, namesOf(path, sub)...)
	}
	return names
}

func TestDocsAreCurrent(t *testing.T) {
	const path = "../../docs/reference/netsyctl.md"
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	head, _, ok := strings.Cut(string(got), docsMark)
	if !ok {
		t.Fatalf("%s has no place for the commands", path)
	}
	want := head + docsMark + index(ctl.CommandTree())
	if *ctltest.Update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(got) != want {
		t.Errorf("%s is not what the commands' help says: run go test ./pkg/ctl -run TestDocsAreCurrent -update", path)
	}
}

// sharedFlags returns the flags that a command gets from a set of shared ones.
func sharedFlags(set command.Shared) []cli.Flag { return (&command.Spec{Shared: set}).CLI().Flags }

// sharedPage explains every shared flag.
func sharedPage() string {
	var b strings.Builder
	b.WriteString("SHARED OPTIONS:\n   Every command has --help, and names those of these flags that it takes.\n\n")
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, f := range sharedFlags(^command.Shared(0)) {
		fmt.Fprintln(w, "  ", f)
	}
	w.Flush()
	return b.String()
}

// withoutShared returns a command's --help, in which the shared flags are only named.
func withoutShared(help string, set command.Shared) string {
	page, options, _ := strings.Cut(help, "\nOPTIONS:\n")
	var own, shared string
	for line := range strings.Lines(strings.TrimRight(options, "\n") + "\n") {
		switch name := strings.Trim(strings.Fields(line)[0], "-,"); {
		case command.FindFlag(sharedFlags(set), name) != nil:
			shared += " --" + name
		case name != "help":
			own += line
		}
	}
	if own != "" {
		page += "\nOPTIONS:\n" + own
	}
	if shared != "" {
		page += "\nSHARED OPTIONS:" + shared + "\n"
	}
	return page
}

// helpPages returns the --help of the commands below path, and of their subcommands.
func helpPages(t *testing.T, path []string, commands []*command.Spec) (pages []string) {
	for _, c := range commands {
		words := append(slices.Clone(path), c.Name)
		help := ctltest.MustRun(t, append(slices.Clone(words), "--help")...)
		pages = append(pages, withoutShared(help, c.Shared))
		pages = append(pages, helpPages(t, words, c.Subcommands)...)
	}
	return pages
}

func TestReferenceIsCurrent(t *testing.T) {
	separator := "\n" + strings.Repeat("-", 120) + "\n\n"
	pages := append([]string{sharedPage()}, helpPages(t, nil, ctl.CommandTree())...)
	ctltest.Golden(t, "../../../docs/reference/netsyctl.txt", strings.Join(pages, separator))
}
