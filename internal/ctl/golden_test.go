package ctl

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite testdata, docs/netsyctl.md and docs/reference/netsyctl.txt")

// golden compares out with a golden file. replace holds old, new pairs for text that varies between runs.
func golden(t *testing.T, name, out string, replace ...string) {
	t.Helper()
	out = strings.NewReplacer(replace...).Replace(out)
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, []byte(out), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil || string(want) != out {
		t.Errorf("%s (%v): got\n%s\nwant\n%s", path, err, out, want)
	}
}
