package docs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestRolesKnowNoFeatures checks what architecture.md says that a node, an elector and a compactor don't know.
func TestRolesKnowNoFeatures(t *testing.T) {
	role := regexp.MustCompile(`^pkg/(node|elector|compactor)/.*\.go$`)
	featurePackage := regexp.MustCompile(`/pkg/bucket/(standby|etcdfollower|backup|keyring)"$`)
	// Every role needs the packages registry and bucket, which also describe what the features store.
	featureName := regexp.MustCompile(`Cutover|Standby(Lineage|Prefix)|^Followed|^Follower(ID|ReportKey)$|^Handover|^Backup`)
	walk(t, os.DirFS(".."), func(name, text string) {
		if !role.MatchString(name) || strings.HasSuffix(name, "_test.go") {
			return
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, spec := range file.Imports {
			// When old data keys can go depends on the retention, so that rule is the compactor's own.
			isRetention := strings.HasPrefix(name, "pkg/compactor/") && strings.HasSuffix(spec.Path.Value, `/keyring"`)
			if featurePackage.MatchString(spec.Path.Value) && !isRetention {
				t.Errorf("%s imports %s, want pkg/server to pass a result or a hook in the options", name, spec.Path.Value)
			}
		}
		for node := range ast.Preorder(file) {
			if use, ok := node.(*ast.SelectorExpr); ok && featureName.MatchString(use.Sel.Name) {
				t.Errorf("%s uses %s, want pkg/server to pass a result or a hook in the options", name, use.Sel.Name)
			}
		}
	})
}
