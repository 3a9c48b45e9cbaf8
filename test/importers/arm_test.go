package importers

import (
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

type importerFunc func(path string) *types.Package

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path), nil }

// Compiling for 32-bit ARM would need a cross compiler for SQLite, so this test only checks the types.
func TestTypesOn32Bits(t *testing.T) {
	t.Setenv("GOOS", "linux")
	t.Setenv("GOARCH", "arm")
	t.Setenv("CGO_ENABLED", "1")
	m, positions := module{t, "../.."}, token.NewFileSet()
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	list := json.NewDecoder(strings.NewReader(m.run("list", "-deps", "-json=ImportPath,Dir,GoFiles,CgoFiles,ImportMap", "./pkg/...", "./cmd/...")))
	for list.More() { // dependencies come first
		var p struct {
			ImportPath, Dir   string
			GoFiles, CgoFiles []string
			ImportMap         map[string]string
		}
		if m.must(list.Decode(&p)); p.ImportPath == "unsafe" {
			continue
		}
		var files []*ast.File
		for _, name := range slices.Concat(p.GoFiles, p.CgoFiles) {
			file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			m.must(err)
			files = append(files, file)
		}
		own := strings.HasPrefix(p.ImportPath, netsy)
		config := types.Config{
			Sizes: types.SizesFor("gc", "arm"), FakeImportC: true, IgnoreFuncBodies: !own,
			Importer: importerFunc(func(path string) *types.Package { return checked[cmp.Or(p.ImportMap[path], path)] }),
			Error: func(err error) {
				if own {
					t.Error(err)
				}
			},
		}
		checked[p.ImportPath], _ = config.Check(p.ImportPath, positions, files, nil)
	}
}
