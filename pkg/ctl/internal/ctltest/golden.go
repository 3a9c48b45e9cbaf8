package ctltest

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Update makes tests rewrite the files that they compare with.
var Update = flag.Bool("update", false, "rewrite testdata, docs/reference/netsyctl.md and docs/reference/netsyctl.txt")

// Golden compares out with a golden file. replace holds old, new pairs for text that varies between runs.
func Golden(t *testing.T, name, out string, replace ...string) {
	t.Helper()
	out = strings.NewReplacer(replace...).Replace(out)
	path := filepath.Join("testdata", name)
	if *Update {
		if err := os.WriteFile(path, []byte(out), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil || string(want) != out {
		t.Errorf("%s (error: %v): got\n%s\nwant\n%s", path, err, out, want)
	}
}
