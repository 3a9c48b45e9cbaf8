package guide

import (
	_ "embed"
	"strings"
	"testing"
)

// Witness is for Options.Before: shell functions that use Kubernetes while its store is exchanged.
//
//go:embed witness.sh
var Witness string

// LogPauses logs what Witness has measured, given the output of Run.
func LogPauses(t *testing.T, output string) {
	t.Helper()
	for line := range strings.Lines(output) {
		if strings.HasPrefix(line, "pause ") {
			t.Log(strings.TrimSpace(line))
		}
	}
}
