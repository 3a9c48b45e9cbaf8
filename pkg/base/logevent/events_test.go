package logevent

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the lists of docs/reference/events.md")

const (
	page       = "../../../docs/reference/events.md"
	listsBegin = "<!-- lists: written by go test ./pkg/base/logevent -update -->\n"
	listsEnd   = "<!-- end -->\n"
)

// group is one block of constants.
type group struct {
	title  string
	events []event
}

type event struct{ name, value, doc string }

// declared parses the events and their doc comments from events.go.
func declared(t *testing.T) (groups []group) {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), "events.go", nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range f.Decls {
		g, ok := d.(*ast.GenDecl)
		if !ok || g.Tok != token.CONST || !g.Lparen.IsValid() {
			continue
		}
		block := group{title: strings.TrimSuffix(strings.TrimSpace(g.Doc.Text()), ".")}
		for _, s := range g.Specs {
			v := s.(*ast.ValueSpec)
			name := v.Names[0].Name
			value, err := strconv.Unquote(v.Values[0].(*ast.BasicLit).Value)
			if err != nil {
				t.Fatal(err)
			}
			doc, found := strings.CutPrefix(strings.Join(strings.Fields(v.Doc.Text()), " "), name+": ")
			if !found {
				t.Errorf("%s has no comment that begins with its name and a colon", name)
			}
			block.events = append(block.events, event{name, value, doc})
		}
		groups = append(groups, block)
	}
	return groups
}

// TestPage compares docs/reference/events.md with the constants. The page only names the routine events,
// because their messages say as much as their comments.
func TestPage(t *testing.T) {
	notable := notableEvents(t)
	var b strings.Builder
	for _, g := range declared(t) {
		fmt.Fprintf(&b, "\n### %s\n\n", g.title)
		var routine []string
		for _, e := range g.events {
			if notable[e.name] {
				fmt.Fprintf(&b, "- `%s`: %s\n", e.value, e.doc)
			} else {
				routine = append(routine, "`"+e.value+"`")
			}
		}
		if len(routine) > 0 {
			fmt.Fprintf(&b, "- Info: %s.\n", strings.Join(routine, ", "))
		}
	}
	want := b.String() + "\n"
	have, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, found := strings.Cut(string(have), listsBegin)
	got, tail, ended := strings.Cut(rest, listsEnd)
	if !found || !ended {
		t.Fatalf("%s: the marks around the lists are gone", page)
	}
	if *update {
		got = want
		if err := os.WriteFile(page, []byte(head+listsBegin+want+listsEnd+tail), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got != want {
		t.Errorf("%s is not what events.go says: run go test ./pkg/base/logevent -update", page)
	}
}

// Event names are unique and in snake case.
func TestConstants(t *testing.T) {
	seen := map[string]string{}
	for _, g := range declared(t) {
		for _, e := range g.events {
			if !regexp.MustCompile(`^[a-z]+(_[a-z]+)*$`).MatchString(e.value) {
				t.Errorf("%s is %q", e.name, e.value)
			}
			if other := seen[e.value]; other != "" {
				t.Errorf("%s and %s are both %q", e.name, other, e.value)
			}
			seen[e.value] = e.name
		}
	}
}

// inspect visits the syntax of the whole of Netsy's code, as ast.Inspect does.
func inspect(t *testing.T, visit func(*token.FileSet, ast.Node) bool) {
	t.Helper()
	for _, dir := range []string{"../../../pkg", "../../../cmd"} {
		err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || filepath.Base(filepath.Dir(path)) == "logevent" {
				return err
			}
			fset := token.NewFileSet()
			f, err := parser.ParseFile(fset, path, nil, 0)
			if err != nil {
				return err
			}
			ast.Inspect(f, func(n ast.Node) bool { return visit(fset, n) })
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// noteEvent adds the constant that s refers to, if it is an event.
func noteEvent(names map[string]bool, s *ast.SelectorExpr) {
	if x, ok := s.X.(*ast.Ident); ok && x.Name == "logevent" {
		names[s.Sel.Name] = true
	}
}

// notableEvents returns the constants that are used outside calls of Info, and so may be warnings.
func notableEvents(t *testing.T) map[string]bool {
	notable := map[string]bool{}
	inspect(t, func(_ *token.FileSet, n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			noteEvent(notable, n)
		case *ast.CallExpr:
			f, ok := n.Fun.(*ast.SelectorExpr)
			return !ok || f.Sel.Name != "Info"
		}
		return true
	})
	return notable
}

// TestUse checks that every line that is logged at info or above has an event, that every event is
// one of the constants, and that every constant is used.
func TestUse(t *testing.T) {
	used := map[string]bool{}
	inspect(t, func(fset *token.FileSet, n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			noteEvent(used, n)
		case *ast.CallExpr:
			checkCall(t, fset, n)
		case *ast.CompositeLit:
			checkFields(t, fset, n.Elts)
		}
		return true
	})
	for _, g := range declared(t) {
		for _, e := range g.events {
			if !used[e.name] {
				t.Errorf("%s (%s) is used nowhere", e.name, e.value)
			}
		}
	}
}

func checkCall(t *testing.T, fset *token.FileSet, c *ast.CallExpr) {
	at := checkFields(t, fset, c.Args)
	f, ok := c.Fun.(*ast.SelectorExpr)
	if !ok || !slices.Contains([]string{"Info", "Warn", "Error"}, f.Sel.Name) || !isLogger(f.X) {
		return
	}
	if at < 0 && !c.Ellipsis.IsValid() {
		t.Errorf("%s: a line is logged without an event", fset.Position(c.Pos()))
	}
}

// isLogger recognizes loggers by their variable or field names.
func isLogger(x ast.Expr) bool {
	switch x := x.(type) {
	case *ast.Ident:
		return slices.Contains([]string{"log", "logger"}, strings.ToLower(x.Name))
	case *ast.SelectorExpr:
		return slices.Contains([]string{"log", "logger"}, strings.ToLower(x.Sel.Name))
	}
	return false
}

// checkFields checks the value that follows "event" in args. It returns the index of "event", or -1.
func checkFields(t *testing.T, fset *token.FileSet, args []ast.Expr) int {
	i := slices.IndexFunc(args, func(a ast.Expr) bool {
		l, ok := a.(*ast.BasicLit)
		return ok && l.Value == `"event"`
	})
	if i < 0 || i+1 == len(args) {
		return -1
	}
	ast.Inspect(args[i+1], func(n ast.Node) bool {
		if l, ok := n.(*ast.BasicLit); ok {
			t.Errorf("%s: the event is %s instead of one of the constants", fset.Position(l.Pos()), l.Value)
		}
		return true
	})
	return i
}
