package etcdflags

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the tables of docs/replace-etcd.md")

const (
	page      = "../../../docs/replace-etcd.md"
	beginMark = "<!-- begin settings: go test ./internal/daemon/etcdflags -update writes this -->\n"
	endMark   = "<!-- end settings -->\n"
)

func pageTables() string {
	var b strings.Builder
	for i := range table {
		r := &table[i]
		if i == 0 || r.treatment != table[i-1].treatment {
			column := [...]string{mapped: "in Netsy", ignored: "why", refused: "what to do"}[r.treatment]
			fmt.Fprintf(&b, "\n### %s\n\n| etcd's setting | %s |\n|---|---|\n", headings[r.treatment], column)
		}
		var names []string
		for _, s := range r.settings() {
			names = append(names, "`--"+s.name+"`")
		}
		note := r.note
		if r.harmless != "" {
			note += " The value `" + r.harmless + "` is accepted."
		}
		fmt.Fprintf(&b, "| %s | %s |\n", strings.Join(names, ", "), note)
	}
	return b.String() + "\n"
}

func TestPage(t *testing.T) {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(text), beginMark)
	tables, after, found := strings.Cut(rest, endMark)
	switch {
	case !found:
		t.Fatalf("%s lacks its marks", page)
	case *update:
		if err := os.WriteFile(page, []byte(before+beginMark+pageTables()+endMark+after), 0o644); err != nil {
			t.Fatal(err)
		}
	case tables != pageTables():
		t.Errorf("%s is out of date: run this test with -update", page)
	}
}

// Programs such as envtest look for a flag at the beginning of a line of --help.
func TestHelpNamesEveryFlag(t *testing.T) {
	var b strings.Builder
	WriteHelp(&b)
	for _, s := range settings() {
		if !strings.Contains(b.String(), "\n  --"+s.name+"\n") {
			t.Errorf("--%s is missing", s.name)
		}
	}
}
