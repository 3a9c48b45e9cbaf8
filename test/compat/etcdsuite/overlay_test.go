package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestRenameIn: functions are renamed by name, methods by type and name, tests by file too, and a name
// that isn't there any more is an error.
func TestRenameIn(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	for file, text := range map[string]string{
		"a.go":      "package a\n\nfunc New() {}\n\nfunc (c *T) Stop() {}\n\nfunc (c U) Stop() { New() }\n",
		"b_test.go": "package a\n\nfunc TestMain() {}\n\nfunc TestOne() {}\n\nfunc helper() {}\n\nfunc TestTwo() {}\n",
		"c_test.go": "package a\n\nfunc TestThree() {}\n",
	} {
		if err := os.WriteFile(filepath.Join(from, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	replace := map[string]string{}
	if err := (names{"New": false, "T.Stop": false, "b_test.go": false}).renameIn(from, to, replace); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{
		"a.go":      "package a\n\nfunc upstreamNew() {}\n\nfunc (c *T) upstreamStop() {}\n\nfunc (c U) Stop() { New() }\n",
		"b_test.go": "package a\n\nfunc TestMain() {}\n\nfunc upstreamTestOne() {}\n\nfunc helper() {}\n\nfunc upstreamTestTwo() {}\n",
	} {
		if got, err := os.ReadFile(replace[filepath.Join(from, file)]); err != nil || string(got) != want {
			t.Errorf("%s: %v, %q", file, err, got)
		}
	}
	if len(replace) != 2 {
		t.Errorf("replaced: %v", replace)
	}
	if err := (names{"TestGone": false}).renameIn(from, to, replace); err == nil || !strings.Contains(err.Error(), "TestGone") {
		t.Errorf("a test that is gone: %v", err)
	}
}
