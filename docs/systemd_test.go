package docs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A target hides its units' failures, so a rolling restart would go on to the next machine.
func TestRestartsNameTheNode(t *testing.T) {
	const restart = "systemctl restart netsy.target"
	for _, pattern := range []string{"*.md", "*/*.md"} {
		names, _ := filepath.Glob(pattern)
		for _, name := range names {
			content, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			if text := string(content); strings.Count(text, restart) != strings.Count(text, restart+" netsy-node") {
				t.Errorf("%s has %q, want netsy-node after it", name, restart)
			}
		}
	}
}
