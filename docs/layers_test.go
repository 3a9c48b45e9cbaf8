package docs

import (
	"go/parser"
	"go/token"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestLayers checks the code against the layer diagram in architecture.md: every package is in the diagram, everything
// in the diagram exists, and a package imports only from its own directory and from lower layers.
func TestLayers(t *testing.T) {
	layers := drawnLayers(t)
	seen := map[string]bool{}
	locate := func(dir string) (entry string, layer int) {
		for entry = dir; entry != "."; entry = path.Dir(entry) {
			if layer = slices.IndexFunc(layers, func(l []string) bool { return slices.Contains(l, entry) }); layer >= 0 {
				seen[entry] = true
				return entry, layer
			}
		}
		t.Fatalf("%s is in no layer of architecture.md", dir)
		return "", 0
	}
	product := regexp.MustCompile(`^(cmd|pkg)/.*\.go$`)
	walk(t, os.DirFS(".."), func(name, text string) {
		if !product.MatchString(name) || strings.HasSuffix(name, "_test.go") {
			return
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		own, ownLayer := locate(path.Dir(name))
		for _, spec := range file.Imports {
			imported, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), "github.com/netsy-io/netsy/")
			if !ours {
				continue
			}
			if entry, layer := locate(imported); entry != own && layer <= ownLayer {
				t.Errorf("%s imports %s, which is not in a lower layer", name, imported)
			}
		}
	})
	for _, entry := range slices.Concat(layers...) {
		if !seen[entry] {
			t.Errorf("architecture.md draws %s, which has no package", entry)
		}
	}
}

// drawnLayers returns the directories of each layer, highest layer first. A directory includes its subpackages.
func drawnLayers(t *testing.T) (layers [][]string) {
	page, err := os.ReadFile("internals/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Packages\n")
	directory := regexp.MustCompile(`\bcmd\b|\bpkg/[a-z]+`)
	for line := range strings.Lines(strings.Split(section, "```")[1]) {
		layers = append(layers, directory.FindAllString(line, -1))
	}
	return layers
}
