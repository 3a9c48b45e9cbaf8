package docs

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var updateTimeouts = flag.Bool("update", false, "rewrite timeouts.md")

const timeoutsHead = `# Fixed timeouts

Work that can be large or far away [fails when it stops advancing](bucket-outages.md#slow-and-failing-requests). This page lists the
timeouts that are constants, by package. Each constant's comment gives its reason. The others are [settings](configuration.md).

<!-- Written by go test ./docs -run TestTimeouts -update -->

`

var (
	timeoutName = regexp.MustCompile(`[tT]imeout$`)
	durationOf  = strings.NewReplacer(" * time.Second", " s", " * time.Millisecond", " ms", " * time.Minute", " min",
		"time.Second", "1 s", "time.Minute", "1 min")
)

// TestTimeouts checks that each fixed timeout is a constant with a comment, and is in timeouts.md.
func TestTimeouts(t *testing.T) {
	lists := map[string][]string{} // by package
	for _, root := range []string{"../internal", "../pkg"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			dir := strings.TrimPrefix(filepath.Dir(path), "../")
			if err != nil || !strings.HasSuffix(path, ".go") || strings.Contains(strings.TrimPrefix(path, root), "test") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
			if err == nil {
				lists[dir] = append(lists[dir], timeoutsIn(t, path, file)...)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	page := timeoutsHead
	for _, dir := range slices.Sorted(maps.Keys(lists)) {
		if len(lists[dir]) > 0 {
			page += fmt.Sprintf("- **%s:** %s\n", dir, strings.Join(lists[dir], ", "))
		}
	}
	if *updateTimeouts {
		if err := os.WriteFile("timeouts.md", []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if stored, err := os.ReadFile("timeouts.md"); string(stored) != page {
		t.Errorf("timeouts.md differs from the code (%v): run go test ./docs -run TestTimeouts -update", err)
	}
}

// timeoutsIn returns the name and value of each constant that is named like a timeout, or used as
// one in its file.
func timeoutsIn(t *testing.T, path string, file *ast.File) (timeouts []string) {
	used := map[string]bool{}
	for n := range ast.Preorder(file) {
		if call, ok := n.(*ast.CallExpr); ok && len(call.Args) > 1 && strings.Contains(types.ExprString(call.Fun), ".WithTimeout") {
			d := types.ExprString(call.Args[1])
			if used[d] = true; durationOf.Replace(d) != d {
				t.Errorf("%s: the timeout %s is a literal, want a constant with its reason", path, d)
			}
		}
	}
	for n := range ast.Preorder(file) {
		decl, ok := n.(*ast.GenDecl)
		if !ok || decl.Tok != token.CONST {
			continue
		}
		for _, spec := range decl.Specs {
			s := spec.(*ast.ValueSpec)
			name := s.Names[0].Name
			if len(s.Values) == 0 || !used[name] && !timeoutName.MatchString(name) {
				continue
			}
			value := types.ExprString(s.Values[0])
			if strings.HasPrefix(value, `"`) {
				continue
			}
			reason := s.Doc.Text() + s.Comment.Text()
			if reason == "" && (len(decl.Specs) == 1 || strings.Contains(decl.Doc.Text(), name)) {
				reason = decl.Doc.Text()
			}
			if reason == "" {
				t.Errorf("%s: %s has no comment, want its reason", path, name)
			}
			timeouts = append(timeouts, fmt.Sprintf("`%s` %s", name, durationOf.Replace(value)))
		}
	}
	return timeouts
}
