package etcdflags

import (
	"strings"
	"testing"
)

// Programs such as envtest look for a flag at the beginning of a line of --help.
func TestHelpNamesEveryFlag(t *testing.T) {
	var b strings.Builder
	WriteHelp(&b)
	for _, s := range settings() {
		if !strings.Contains(b.String(), "\n  --"+s.name+"\n") {
			t.Errorf("--%s is missing", s.name)
		}
	}
}
