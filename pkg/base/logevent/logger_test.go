package logevent

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/constant"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

// place has a String method, which encoding/json ignores.
type place struct{ revision int }

func (p place) String() string { return fmt.Sprintf("revision %d", p.revision) }

func TestBothFormatsSayTheSame(t *testing.T) {
	at := time.Date(2026, 11, 22, 15, 0, 0, 0, time.UTC)
	for _, tc := range []struct {
		value any
		json  any
		text  string
	}{
		{7, 7.0, "7"},
		{uint64(7), 7.0, "7"},
		{true, true, "true"},
		{nil, nil, "<nil>"},
		{"two words", "two words", `"two words"`},
		{1500 * time.Millisecond, "1.5s", "1.5s"},
		{at, "2026-11-22T15:00:00Z", "2026-11-22T15:00:00Z"},
		{place{3}, "revision 3", `"revision 3"`},
		{&place{3}, "revision 3", `"revision 3"`},
		{(*place)(nil), "<nil>", "<nil>"},
		{struct{ A int }{1}, "{1}", "{1}"},
		{errors.Join(io.EOF, errors.New("list:\r\n\n  first\n  second")), "EOF; list:; first; second", `"EOF; list:; first; second"`},
		{[]string{"a", "b"}, []any{"a", "b"}, `["a", "b"]`},
		{[]place{{1}, {2}}, []any{"revision 1", "revision 2"}, `["revision 1", "revision 2"]`},
		{[]int{1, 2}, []any{1.0, 2.0}, "[1, 2]"},
	} {
		for name, log := range map[string]func(hclog.Logger){
			"an argument": func(l hclog.Logger) { l.Info("m", "k", tc.value) },
			"With":        func(l hclog.Logger) { l.Named("n").With("k", tc.value).ResetNamed("x").Warn("m") },
		} {
			var text, asJSON bytes.Buffer
			log(NewLogger(&hclog.LoggerOptions{Output: &text}))
			log(NewLogger(&hclog.LoggerOptions{Output: &asJSON, JSONFormat: true}))
			if !strings.HasSuffix(text.String(), " k="+tc.text+"\n") || strings.Count(text.String(), "\n") != 1 {
				t.Errorf("%v by %s: the text is %q, want %s", tc.value, name, text.String(), tc.text)
			}
			var got map[string]any
			if err := json.Unmarshal(asJSON.Bytes(), &got); err != nil || fmt.Sprint(got["k"]) != fmt.Sprint(tc.json) || fmt.Sprintf("%T", got["k"]) != fmt.Sprintf("%T", tc.json) {
				t.Errorf("%v by %s: the JSON is %s, want %v (%v)", tc.value, name, asJSON.String(), tc.json, err)
			}
		}
	}
}

func TestLevels(t *testing.T) {
	var out bytes.Buffer
	l := NewLogger(&hclog.LoggerOptions{Output: &out, Level: hclog.Info, DisableTime: true})
	l.Trace("t")
	l.Debug("d")
	l.Info("two\nlines")
	l.Error("e")
	if got, want := out.String(), "[INFO]  two; lines\n[ERROR] e\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestOneTypeForEachField type-checks all of Netsy to ensure that each log field has the same JSON type in every event,
// as log indexers require.
func TestOneTypeForEachField(t *testing.T) {
	testutil.Heavy(t)
	type use struct {
		kind string
		at   token.Position
	}
	first := map[string]use{}
	fields := 0
	eachPackage(t, func(fset *token.FileSet, files []*ast.File, info *types.Info) {
		for _, f := range files {
			ast.Inspect(f, func(n ast.Node) bool {
				args := fieldsOf(n, info)
				for i := 0; i+1 < len(args); i += 2 {
					key := info.Types[args[i]].Value
					if key == nil || key.Kind() != constant.String {
						break
					}
					fields++
					now := use{kindOf(info.TypeOf(args[i+1])), fset.Position(args[i+1].Pos())}
					if was, seen := first[constant.StringVal(key)]; !seen {
						first[constant.StringVal(key)] = now
					} else if was.kind != now.kind {
						t.Errorf("%s is a %s at %s, and a %s at %s", key, was.kind, was.at, now.kind, now.at)
					}
				}
				return true
			})
		}
	})
	if fields < 300 || first["event"].kind != "string" {
		t.Errorf("only %d fields were found", fields)
	}
}

// fieldsOf returns the keys and values logged by an AST node: the arguments after the message in a call to a logger or
// a logging helper, or the values appended to such a list.
func fieldsOf(n ast.Node, info *types.Info) []ast.Expr {
	switch n := n.(type) {
	case *ast.CompositeLit:
		if s, ok := info.TypeOf(n).Underlying().(*types.Slice); ok && types.Identical(s.Elem(), types.Universe.Lookup("any").Type()) {
			return n.Elts
		}
	case *ast.CallExpr:
		if id, ok := n.Fun.(*ast.Ident); ok && id.Name == "append" && info.TypeOf(n).String() == "[]any" {
			return n.Args[1:]
		}
		sig, ok := info.TypeOf(n.Fun).(*types.Signature)
		if !ok || !sig.Variadic() {
			return nil
		}
		last := sig.Params().Len() - 1
		logs := sig.Params().At(last).Name() == "fields"
		if f, ok := n.Fun.(*ast.SelectorExpr); ok && info.TypeOf(f.X) != nil && info.TypeOf(f.X).String() == "github.com/hashicorp/go-hclog.Logger" {
			logs = true
		}
		if logs {
			return n.Args[last:]
		}
	}
	return nil
}

// kindOf returns the kind of value to which plainValue converts t.
func kindOf(t types.Type) string {
	for _, method := range []string{"Error", "String"} {
		if types.NewMethodSet(t).Lookup(nil, method) != nil {
			return "string"
		}
	}
	switch u := t.Underlying().(type) {
	case *types.Basic:
		switch {
		case u.Info()&types.IsBoolean != 0:
			return "boolean"
		case u.Info()&types.IsNumeric != 0:
			return "number"
		}
	case *types.Slice:
		return "list of " + kindOf(u.Elem())
	case *types.Interface:
		return "thing of any type"
	}
	return "string"
}

// eachPackage type-checks each of Netsy's packages, loading their imports from the build cache.
func eachPackage(t *testing.T, see func(*token.FileSet, []*ast.File, *types.Info)) {
	t.Helper()
	out, err := exec.Command("go", "list", "-export", "-deps", "-f",
		`{{.ImportPath}}|{{.Export}}|{{if not .DepOnly}}{{.Dir}}|{{join .GoFiles " "}}{{end}}`, "../../../pkg/...", "../../../cmd/...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	exports, sources := map[string]string{}, map[string][]string{}
	for line := range strings.Lines(string(out)) {
		f := strings.Split(strings.TrimSpace(line), "|")
		exports[f[0]] = f[1]
		if len(f) == 4 {
			for name := range strings.FieldsSeq(f[3]) {
				sources[f[0]] = append(sources[f[0]], filepath.Join(f[2], name))
			}
		}
	}
	fset := token.NewFileSet()
	imports := importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	for path, names := range sources {
		var files []*ast.File
		for _, name := range names {
			f, err := parser.ParseFile(fset, name, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, f)
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{}}
		if _, err := (&types.Config{Importer: imports}).Check(path, fset, files, info); err != nil {
			t.Fatal(err)
		}
		see(fset, files, info)
	}
}

// Names from the bucket reach messages and fields of every type.
func TestTextLogHasNoControlCharacters(t *testing.T) {
	const name = "a\x1b[2J\u009b\r\nforged"
	var out strings.Builder
	NewLogger(&hclog.LoggerOptions{Output: &out}).With("with", name).Info(name, "string", name, "error", errors.New(name), "list", []string{name})
	if line := strings.TrimSuffix(out.String(), "\n"); strings.ContainsFunc(line, unicode.IsControl) {
		t.Errorf("got %q, want one line without control characters", line)
	}
}
