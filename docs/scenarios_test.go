// Package docs checks the pages in this directory against the code.
package docs

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
)

// rows returns the rows of all tables on a page, without their headers.
func rows(t *testing.T, page string) (out [][]string) {
	t.Helper()
	b, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	head := true
	for line := range strings.Lines(string(b)) {
		line = strings.TrimSpace(line)
		switch {
		case !strings.HasPrefix(line, "|"):
			head = true
		case strings.HasPrefix(line, "|---"):
			head = false
		case !head:
			cells := strings.Split(strings.Trim(line, "|"), "|")
			for i := range cells {
				cells[i] = strings.TrimSpace(cells[i])
			}
			out = append(out, cells)
		}
	}
	return out
}

const (
	scenarios = "internals/failure-scenarios.md"

	quorumColumns = 6
)

// declaredTests returns the repository's tests, each as "../dir/TestName".
func declaredTests(t *testing.T) map[string]bool {
	t.Helper()
	have := map[string]bool{}
	decl := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	err := filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if path == filepath.Join("..", "bin") { // other targets may be installing into it
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		b, err := os.ReadFile(path)
		for _, m := range decl.FindAllSubmatch(b, -1) {
			have[filepath.ToSlash(filepath.Dir(path))+"/"+string(m[1])] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return have
}

var testName = regexp.MustCompile("`(Test\\w+)`")

// Every test that the description of the suites names exists.
func TestSuitesNameTests(t *testing.T) {
	have := map[string]bool{}
	for test := range declaredTests(t) {
		have[filepath.Base(test)] = true
	}
	page, err := os.ReadFile("../test/README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range testName.FindAllStringSubmatch(string(page), -1) {
		if !have[m[1]] {
			t.Errorf("test/README.md names %s, which doesn't exist", m[1])
		}
	}
}

// Every scenario and guarantee names tests, and each of them exists in the stated directory.
func TestRowsNameTests(t *testing.T) {
	have := declaredTests(t)
	for _, row := range append(rows(t, scenarios), rows(t, "internals/promises.md")...) {
		if len(row) == quorumColumns {
			continue
		}
		named := 0
		for part := range strings.SplitSeq(row[len(row)-1], ";") {
			dir, names, _ := strings.Cut(strings.TrimSpace(part), ": ")
			for _, m := range testName.FindAllStringSubmatch(names, -1) {
				if named++; !have["../"+dir+"/"+m[1]] {
					t.Errorf("%q: there is no %s in %s", row[0], m[1], dir)
				}
			}
		}
		if named == 0 {
			t.Errorf("%q: no test is named", row[0])
		}
	}
}

// The voter counts in the table must match the election rule.
func TestQuorumTable(t *testing.T) {
	number := func(s string) int {
		t.Helper()
		n, err := strconv.Atoi(s)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	seen := 0
	for _, row := range rows(t, scenarios) {
		if len(row) != quorumColumns {
			continue
		}
		seen++
		voters, setting := number(row[0]), -1
		if row[1] != "any" {
			setting = number(row[1])
		}
		d := registry.Durability{Mode: registry.ModeQuorum, Quorum: setting}
		if voters == 1 || setting == 0 {
			d.Mode = registry.ModeObjectStorage
		}
		for i := range voters {
			d.Voters = append(d.Voters, registry.NodeRef{NodeID: strconv.Itoa(i), Incarnation: "1"})
		}
		needs := quorum.NeededPromises(d)
		r, on, fail := 0, "the object log", "all"
		if d.Mode == registry.ModeQuorum {
			r = voters - needs
			on, fail = strconv.Itoa(r+1)+" voters", strconv.Itoa(r)
		}
		want := []string{row[0], row[1], strconv.Itoa(r), on, strconv.Itoa(needs), fail}
		for i := range want {
			if row[i] != want[i] {
				t.Errorf("%v, want %v", row, want)
				break
			}
		}
	}
	if seen < 10 {
		t.Errorf("only %d rows", seen)
	}
}
