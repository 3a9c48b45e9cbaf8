package ctl

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/ctl/command"
)

// docsMark separates the hand-written part of docs/netsyctl.md from the part generated from the help texts.
const docsMark = "<!-- Written from the commands' help: go test ./internal/ctl -run TestDocsAreCurrent -update -->\n\n"

// reference generates the part of docs/netsyctl.md after docsMark.
func reference(app *cli.App) string {
	var b strings.Builder
	var walk func(path string, list []*cli.Command, fn func(string, *cli.Command))
	walk = func(path string, list []*cli.Command, fn func(string, *cli.Command)) {
		for _, c := range list {
			if c.Category == command.OlderSpellings {
				continue
			}
			c.Flags = slices.DeleteFunc(c.Flags, func(f cli.Flag) bool { return f.(cli.CategorizableFlag).GetCategory() == command.OlderSpellings })
			fn(path+" "+c.Name, c)
			walk(path+" "+c.Name, c.Subcommands, fn)
		}
	}
	uses := map[string]int{}
	var common []string
	walk("netsyctl", app.Commands, func(name string, c *cli.Command) {
		for _, f := range c.Flags {
			row := flagItem(f)
			if uses[row]++; uses[row] == commonFrom {
				common = append(common, row)
			}
		}
	})
	b.WriteString("## Common flags\n\nMost commands have the first three; each names the others that it has.\n\n")
	slices.SortStableFunc(common, func(x, y string) int { return cmp.Compare(uses[y]/mostly, uses[x]/mostly) })
	b.WriteString(strings.Join(common, ""))
	walk("netsyctl", app.Commands, func(name string, c *cli.Command) {
		var own, shared []string
		for _, f := range c.Flags {
			switch row := flagItem(f); {
			case uses[row] < commonFrom:
				own = append(own, row)
			case uses[row] < mostly:
				shared = append(shared, "`--"+f.Names()[0]+"`")
			}
		}
		if len(c.Subcommands) == 0 {
			usage := strings.ToUpper(c.Usage[:1]) + c.Usage[1:] + "."
			if strings.HasPrefix(c.Description, "  ") { // an example
				usage += "\n\n"
			} else {
				usage += " "
			}
			fmt.Fprintf(&b, "\n### %s\n%s", name, markdown(usage+c.Description, name))
		} else if about := markdown(c.Description, ""); about != "" {
			fmt.Fprintf(&b, "\n### %s\n%s", name, about)
		}
		if len(own) > 0 {
			b.WriteString("\n" + strings.Join(own, ""))
		}
		if len(shared) > 0 {
			fmt.Fprintf(&b, "\n[Also](#common-flags) %s\n", strings.Join(shared, ", "))
		}
	})
	// Each command's help repeats what the page explains once.
	return strings.NewReplacer(
		" --bucket s3://prod/netsy ", " ",
		" --bucket s3://name/prefix ", " ",
		`: "10m ago", "3d ago", 2026-03-01T12:00:00Z, "now", a revision, or a pin's name`,
		" ([forms](guides/retention.md#specifying-a-moment))",
		"Reads the bucket, so it works even after a compaction or when all nodes are down.",
		"Reads the bucket.",
		" Reads the bucket, so it works even when all nodes are down.", "",
		" Works even when all nodes are down.", "",
	).Replace(b.String())
}

// markdown converts a help text to Markdown, with indented text as code blocks. It omits examples that show only the
// command's name. For a command group, name is empty and all examples are omitted, because its subcommands repeat them.
func markdown(help, name string) string {
	plain := regexp.MustCompile(`^  ` + name + `( --(bucket|config|context) \S+)?$`)
	var b strings.Builder
	for _, part := range strings.Split(help, "\n\n") {
		switch {
		case !strings.HasPrefix(part, "  "):
			part = pageInText.ReplaceAllString(strings.ReplaceAll(part, "\n", " "), "[$0]($1)")
			b.WriteString("\n" + flagInText.ReplaceAllString(part, "`$0`") + "\n")
		case strings.HasPrefix(part, "  {"):
			b.WriteString("\n```json\n" + unindent(part) + "\n```\n")
		case name != "" && !plain.MatchString(part):
			b.WriteString("\n```sh\n" + unindent(part) + "\n```\n")
		}
	}
	return b.String()
}

func unindent(s string) string { return strings.ReplaceAll(s[2:], "\n  ", "\n") }

var (
	flagInText = regexp.MustCompile(`--[a-z]+(-[a-z]+)*`)
	pageInText = regexp.MustCompile(`docs/([a-z-]+\.md)`)
)

// commonFrom is the number of commands that must share an identical flag for it to be listed under "Common flags".
const commonFrom = 2

// mostly is the number of commands at which a flag becomes too common to mention under each of them.
const mostly = 20

func flagItem(f cli.Flag) string {
	doc := f.(cli.DocGenerationFlag)
	var names []string
	for _, n := range f.Names() {
		names = append(names, "`"+strings.Repeat("-", min(len(n), 2))+n+"`")
	}
	for _, v := range doc.GetEnvVars() {
		names = append(names, "`$"+v+"`")
	}
	def := strings.Trim(doc.GetDefaultText(), `"`)
	r, ok := f.(cli.RequiredFlag)
	switch {
	case ok && r.IsRequired():
		def = " (**required**)"
	case !doc.TakesValue() || def == "":
		def = ""
	default:
		def = " (`" + def + "`)"
	}
	return fmt.Sprintf("- %s%s: %s\n", strings.Join(names, ", "), def, doc.GetUsage())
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
	want := head + docsMark + reference(App().App)
	for _, m := range regexp.MustCompile("(?m)^### (netsyctl .*)$").FindAllStringSubmatch(want, -1) {
		if link := "(#" + strings.ReplaceAll(m[1], " ", "-") + ")"; !strings.Contains(head, link) {
			t.Errorf("%s: the list of commands has no link %s", path, link)
		}
	}
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(got) != want {
		t.Errorf("%s is not what the commands' help says: run go test ./internal/ctl -run TestDocsAreCurrent -update", path)
	}
}
