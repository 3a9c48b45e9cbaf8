package simulation

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// mutantVariable names the mutation that the binary of buildMutants runs with.
const mutantVariable = "NETSY_TEST_MUTANT"

// buildMutants compiles one test binary of this package that contains all the patches, because compiling takes longer
// than catching a mutant. Each patched function begins with a branch to its patched body. The compiler gets these files
// as an overlay, so the tree stays as it is.
func buildMutants(t *testing.T, patches []string) (bin string) {
	dir, replace := t.TempDir(), map[string]string{}
	for path, s := range mutate(t, patches) {
		replace[path] = filepath.Join(dir, fmt.Sprint(len(replace), ".go"))
		writeFile(t, replace[path], s.withBranches())
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "overlay.json"), string(overlay))
	bin = filepath.Join(dir, "mutants.test")
	command(t, ".", "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", filepath.Join(dir, "overlay.json"), "-o", bin)
	return bin
}

var patchedFile = regexp.MustCompile(`(?m)^\+\+\+ b/(\S+)`)

// mutate returns the files that the patches change, by path.
func mutate(t *testing.T, patches []string) map[string]*source {
	root, sources := moduleRoot(t), map[string]*source{}
	for _, patch := range patches {
		dir, files := t.TempDir(), patchedFile.FindAllStringSubmatch(readFile(t, patch), -1)
		for _, f := range files {
			writeFile(t, filepath.Join(dir, f[1]), readFile(t, filepath.Join(root, f[1])))
		}
		command(t, dir, "git", "init", "-q") // within another repository, git would skip the files
		command(t, dir, "git", "apply", "-C1", patch)
		for _, f := range files {
			path := filepath.Join(root, f[1])
			if sources[path] == nil {
				sources[path] = parseSource(t, path)
			}
			patched := parseSource(t, filepath.Join(dir, f[1]))
			if !slices.Equal(patched.between, sources[path].between) {
				t.Fatalf("%s changes more of %s than the bodies of functions", patch, f[1])
			}
			sources[path].addBranches(mutationName(patch), patched)
		}
	}
	return sources
}

// source is a Go file, cut at the braces of its functions.
type source struct {
	head      string   // up to the package's name
	between   []string // the text before each function's body, and after the last one
	functions []function
}

type function struct{ results, body, branches string }

func parseSource(t *testing.T, path string) *source {
	text := readFile(t, path)
	file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	cut := func(from, to token.Pos) string { return text[from-file.FileStart : to-file.FileStart] }
	at := file.Name.End()
	s := &source{head: cut(file.FileStart, at)}
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok && f.Body != nil {
			s.between = append(s.between, cut(at, f.Body.Lbrace+1))
			s.functions = append(s.functions, function{results: cut(f.Type.Params.End(), f.Type.End()), body: cut(f.Body.Lbrace+1, f.Body.Rbrace)})
			at = f.Body.Rbrace
		}
	}
	s.between = append(s.between, cut(at, file.FileEnd))
	return s
}

func (s *source) addBranches(mutation string, patched *source) {
	for i, f := range patched.functions {
		if f.body == s.functions[i].body {
			continue
		}
		call := fmt.Sprintf("return func() %s {%s}()", f.results, f.body)
		if f.results == "" {
			call = fmt.Sprintf("func() {%s}(); return", f.body)
		}
		s.functions[i].branches += fmt.Sprintf("if mutantos.Getenv(%q) == %q { %s }\n", mutantVariable, mutation, call)
	}
}

func (s *source) withBranches() string {
	var b strings.Builder
	b.WriteString(s.head + `; import mutantos "os"`)
	for i, f := range s.functions {
		b.WriteString(s.between[i] + f.branches + f.body)
	}
	return b.String() + s.between[len(s.functions)]
}

func readFile(t *testing.T, path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func writeFile(t *testing.T, path, text string) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
